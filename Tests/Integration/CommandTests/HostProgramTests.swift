import Foundation
import TestSupport
import Testing

@testable import CommandSupport

/// What runs on other hosts is what runs here.
@Suite(.slow, .serialized) struct HostProgramTests {
  private let hosts: Hosts
  private var directory: TemporaryDirectory { hosts.directory }
  private let python = Python.interpreter

  /// A program of five files, which needs the installed module `rarity`, a vocabulary, data and a variable.
  init() throws {
    hosts = try Hosts(bare: true)
    let files = [
      "main.py": """
      import byzsgd, numpy as np, os, model, rarity
      from text import words
      goal = None
      for task in byzsgd.tasks(model.start(len(words.read()))):
          node = task.worker or task.server
          if goal is None: goal = np.loadtxt(f"{node.path}/goal.csv") * float(os.environ["GOAL_SCALE"])
          if task.gradient: task.gradient["w"][...] = task.parameters["w"] - goal
          task.answer(loss=abs(task.parameters["w"].sum() - 18))
      """,
      // Hosts used to get the program under this name.
      "model.py": "import numpy as np\ndef start(size): return {'w': np.zeros(size)}",
      "text/__init__.py": "", "text/clean.py": "def clean(word): return word.strip()",
      "text/words.py": """
      import pathlib
      from .clean import clean
      def read(): return [clean(word) for word in (pathlib.Path(__file__).parent.parent / "words.txt").open()]
      """,
      "words.txt": "a\nb\nc\n",
    ]
    for (name, text) in files { try directory.write(text, to: "program/\(name)") }
    try directory.write("1\n2\n3\n", to: "data/goal.csv")
    try directory.write("private", to: "diary.txt")
    try directory.write("", to: ".installed/rarity.py")
  }

  /// Makes a virtual environment at `path` in the home directory of `host`.
  private func makeEnvironment(_ path: String, on host: String) throws {
    let script = """
      import glob, sys, venv
      venv.create(sys.argv[1], system_site_packages=True, symlinks=True)
      open(glob.glob(sys.argv[1] + "/lib/*/site-packages")[0] + "/rarity.py", "w")
      """
    let result = try Running(["-c", script, "\(directory.path)/\(host)/\(path)"], program: python)
      .wait()
    #expect(result.status == 0, "\(result.errors)")
  }

  private func launch(_ options: String...) throws -> Program.Result {
    let fields = [
      "model={python: program/main.py}", "faults={}", "launch.environment=[GOAL_SCALE]",
      "data={path: data}", "launch.files=[words.txt, table.csv]",
      "training={steps: 40, learning_rate: 0.5, momentum: {at: none}}", "quorum.linger_ms=60000",
    ]
    return try Running(
      ["GOAL_SCALE=3", "PYTHONPATH=\(directory.path)/.installed", Program.path] + hosts.launchArguments
        + fields.flatMap { ["--set", $0] } + ["--no-sandbox"] + options, program: "/usr/bin/env"
    ).wait()
  }

  @Test func aProgramOfFiveFilesRunsWithEachHostsPython() throws {
    defer { hosts.cleanUp() }
    try makeEnvironment("miniconda3/envs/text", on: "alpha")
    try makeEnvironment("work/.venv", on: "beta")
    try makeEnvironment("odd place", on: "gamma")
    let pythons = "alpha: ~/miniconda3/envs/text/bin/python3, beta: ~/work/.venv/bin/python3"
    let result = try launch("--set", "launch.python={\(pythons), gamma: '~/odd place/bin/python'}")
    #expect(result.status == 0, "\(result.errors)")
    // 18 is the sum of the data, times the variable.
    #expect(try hosts.files.summary().lost.isEmpty && hosts.files.summary().loss ?? 1 < 0.1)
    for text in [
      "the hosts get 6 files", "/text/clean.py\n", "/words.txt\n", "the values of GOAL_SCALE\n",
      "alpha/miniconda3/envs/text/bin/python3  ready\n", "beta/work/.venv/bin/python3 ", "gamma/odd place/bin/python ",
    ] { #expect(result.errors.contains(text), "\(result.errors)") }
    let sent = try FileManager.default.subpathsOfDirectory(atPath: hosts.remoteDirectory("beta"))
    #expect(
      sent.contains { $0.hasSuffix("/words.txt") } && !sent.contains { $0.contains("diary") || $0.contains("order") })

    // A run directory from another person must not choose what leaves this host.
    let topology = "\(hosts.files.path)/topology.yaml"
    let text = try String(contentsOfFile: topology, encoding: .utf8)
    let resume = [
      "GOAL_SCALE=3", Program.path, "resume", hosts.files.path, "--dry-run", "--set", "training.steps=50",
      "--no-sandbox", "--code",
    ]
    for (old, new, status) in [("alpha", "alpha", Int32(0)), ("GOAL_SCALE", "PATH", 64), ("beta", "other", 64)] {
      try text.replacing(old, with: new).write(toFile: topology, atomically: true, encoding: .utf8)
      let resumed = try Running(resume + ["\(directory.path)/program/main.py"], program: "/usr/bin/env").wait()
      #expect(
        resumed.status == status && resumed.errors.contains("decides what the hosts get") == (status != 0), "\(resumed)"
      )
    }
  }

  @Test func whatHostsLackIsShownInOneTableBeforeAnythingStarts() throws {
    try makeEnvironment(".venv", on: "alpha")
    let result = try launch(
      "--set", "workers.nodes.3.data=/absent", "--set",
      "launch.python={alpha: ~/.venv/bin/python3, gamma: /absent/python3}")
    #expect(result.status == 64 && result.errors.contains("no node was started"), "\(result.errors)")
    let rows = result.errors.split(separator: "\n")
    for (host, text) in [
      ("alpha", "/absent/goal.csv"), ("beta", "lacks the module rarity"),
      ("gamma", "launch.python: /absent/python3 is missing"),
    ] { #expect(rows.contains { $0.hasPrefix("  \(host) ") && $0.contains(text) }, "\(result.errors)") }
    #expect(!result.errors.contains("pip install") && !FileManager.default.fileExists(atPath: hosts.files.path))
    for name in Hosts.names {
      #expect(try FileManager.default.contentsOfDirectory(atPath: "\(directory.path)/\(name)/byzsgd-runs").isEmpty)
    }
  }

  @Test func aProgramBesideTheTopologyIsSentWithoutItsModules() throws {
    try directory.write("import plugin", to: "alone.py")
    try directory.write("", to: "plugin.py")
    let result = try launch("--set", "model={python: alone.py, tensors: {w: [3]}}")
    #expect(result.status == 64)
    #expect(
      result.errors.contains("if plugin.py is yours, move it and the program into a directory"), "\(result.errors)")
  }

  @Test func nothingIsSentAfterWrongSettingsOrInADryRun() throws {
    try Data(count: 1_500_000).write(to: URL(filePath: "\(directory.path)/program/table.csv"))
    for (field, message) in [
      ("launch.max_megabytes=1", "exceed launch.max_megabytes"),
      ("launch.files=[words.txt]", "would be sent with the program: table.csv"),
      ("launch.environment=[NOT_SET_HERE]", "NOT_SET_HERE is not set here"),
      ("launch.environment=[BYZSGD_REPRODUCIBLE]", "each host has its own BYZSGD_REPRODUCIBLE"),
      ("launch.environment=[A=b]", "without a value"), ("launch.python=/bin/sh", "must be the path of Python"),
      ("launch.python={delta: python3}", "'delta' is not alpha, beta or gamma"),
    ] {
      let result = try launch("--set", field)
      #expect(result.status == 64 && result.errors.contains(message), "\(result.errors)")
    }
    let result = try launch("--dry-run")
    #expect(
      result.status == 0 && result.output.contains("/words.txt\n") && !result.output.contains("goal"), "\(result)")
    #expect(!FileManager.default.fileExists(atPath: "\(directory.path)/alpha"))
  }
}
