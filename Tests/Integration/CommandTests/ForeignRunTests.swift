import ByzText
import Foundation
import TestSupport
import Testing

@testable import CommandSupport

/// Commands and notebooks that read an untrusted run directory.
@Suite(.slow, .timeLimit(.minutes(10))) struct ForeignRunTests {
  private let temporary = TemporaryDirectory()
  private var run: String { temporary["run"] }

  private func train() throws {
    let result = try Program.run(
      "launch", "\(Repository.root)/topologies/quadratic.yaml", "--set", "training.steps=40", "--run-directory", run,
      "--quiet")
    try #require(result.status == 0, "\(result.errors)")
  }

  private func replace(_ path: String, _ create: (String) -> Int32) throws {
    try FileManager.default.removeItem(atPath: "\(run)/\(path)")
    try #require(create("\(run)/\(path)") == 0)
  }

  @Test func commandsReadOnlyFiles() throws {
    try train()
    let precious = try temporary.write("precious\n", to: "precious")
    try replace("nodes/server-0/metrics.jsonl") { symlink("/dev/zero", $0) }
    try replace("nodes/server-1/metrics.jsonl") { mkfifo($0, 0o644) }
    try replace("nodes/worker-0/log.txt") { symlink(precious, $0) }
    let report = try Program.run("report", run, "--output", "\(temporary.path)/report.html")
    #expect(report.status == 0)
    #expect(report.errors.contains("server-0/metrics.jsonl was not read completely: it is a link"))
    let export = try Program.run("export", run, "\(temporary.path)/model.safetensors")
    #expect(export.status == 0, "\(export.errors)")
    let resumed = try Program.run("resume", run, "--set", "training.steps=50", "--quiet")
    #expect(resumed.status == 1, "\(resumed)")
    #expect(resumed.errors.contains("worker-0/log.txt: it is a link"), "\(resumed)")
    #expect(try String(contentsOfFile: precious, encoding: .utf8) == "precious\n")
    try replace("topology.yaml") { mkfifo($0, 0o644) }
    for arguments in [
      ["report", run], ["report", "--page", run], ["export", run, "x.safetensors"], ["evaluate", run], ["resume", run],
    ] {
      let result = try Running(arguments).wait()
      #expect(result.status == 64, "\(arguments): \(result)")
      #expect(result.errors.contains("topology.yaml: it is not a file"), "\(arguments): \(result)")
    }
  }

  // MARK: - Python

  /// Runs Python with this package.
  private func python(_ text: String) throws -> Program.Result {
    let path = try temporary.write(
      """
      import os, sys
      sys.path.append("\(Repository.root)/Sources/Python")
      \(text)
      """, to: "program.py")
    return try Running(
      [path], program: Python.interpreter
    ).wait()
  }

  @Test func notebooksReadOnlyFiles() throws {
    for node in ["server-0", "server-1", "server-2", "server-²", "worker-0"] {
      try temporary.makeDirectory("run/nodes/\(node)")
    }
    try temporary.write(
      "[[[\n\(String(repeating: "[", count: 100_000))\n{\"step\": 1}\n", to: "run/nodes/server-0/metrics.jsonl")
    try #require(symlink("/dev/zero", "\(run)/nodes/server-1/metrics.jsonl") == 0)
    try #require(mkfifo("\(run)/nodes/server-2/metrics.jsonl", 0o644) == 0)
    try #require(symlink("server-0", "\(run)/nodes/server-3") == 0)
    try #require(symlink("/dev/zero", "\(run)/summary.json") == 0)
    let result = try python(
      """
      import byzsgd
      run = byzsgd.Run("\(run)")
      print(run.nodes, run.lines("server-0"), run.lines("worker-0"))
      for read in [lambda: run.lines("server-1"), lambda: run.lines("server-2"), lambda: run.lines("server-3"), \
      lambda: run.summary]:
          try:
              print(read())
          except OSError as error:
              print(str(error).replace("\(run)/", ""))
      """)
    #expect(
      result.output == """
        ['server-0', 'server-1', 'server-2', 'worker-0'] [{'node': 'server-0', 'step': 1}] []
        cannot read nodes/server-1/metrics.jsonl: part of the path is a link or not a directory
        cannot read nodes/server-2/metrics.jsonl: it is not a file
        cannot read nodes/server-3/metrics.jsonl: part of the path is a link or not a directory
        cannot read summary.json: part of the path is a link or not a directory

        """, "\(result.errors)")
  }

  /// Each step appears once, although the node repeated some after it was resumed. So a table can have steps as rows
  /// and nodes as columns.
  @Test func notebooksGetNoRepeatedSteps() throws {
    try temporary.write(
      """
      {"seconds":1.0,"step":20,"workers":[],"selected":[]}
      {"seconds":1.5,"evaluated":20,"accuracy":0.5,"loss":1.0}
      {"seconds":2.0,"step":40,"workers":[],"selected":[]}
      {"seconds":2.5,"evaluated":40,"accuracy":0.6,"loss":0.5}
      {"seconds":3.0,"step":60,"workers":[],"selected":[]}
      {"seconds":0.0,"continued":200.0}
      {"seconds":0.0,"resumed":20}
      {"seconds":0.5,"evaluated":20,"accuracy":0.5,"loss":1.0}
      {"seconds":1.0,"step":40,"workers":[],"selected":[]}
      {"seconds":1.5,"evaluated":40,"accuracy":0.7,"loss":0.25,"metrics":{"f1":0.75}}

      """, to: "run/nodes/server-0/metrics.jsonl")
    let result = try python(
      """
      import byzsgd
      run = byzsgd.Run("\(run)")
      print([(line["node"], line["step"], line["accuracy"], line.get("f1")) for line in run.evaluations()])
      print([(line["step"], line["seconds"]) for line in run.steps()])
      """)
    #expect(
      result.output == """
        [('server-0', 20, 0.5, None), ('server-0', 40, 0.7, 0.75)]
        [(20, 1.0), (40, 1.0)]

        """, "\(result.errors)")
  }

  /// A damaged state is rejected, and so is one that cannot be saved.
  @Test func invalidStates() throws {
    let result = try python(
      """
      import io, json, random, torch
      from byzsgd._model import safetensors as _safetensors

      path = "\(temporary.path)/state"
      state = {0: {"a": torch.tensor(3.0), "b": torch.arange(6).reshape(2, 3).t().bfloat16(), "c": [None, (1, "x")],
                   "d": torch.tensor([True, False]), "h": torch.tensor([1 + 2j]), "e": torch.empty(0, 3), "f": \
      float("inf"), "g": torch.ones(2).half()}}
      with open(path, "wb") as file:
          _safetensors.write_state(file, state, 1 << 20)
      with open(path, "rb") as file:
          print(repr(_safetensors.read_state(file)) == repr(state))
          file.seek(0)
          whole = file.read()
      random.seed(1)
      for _ in range(5_000):
          index = random.randrange(len(whole))
          changed = random.choice([
              whole[:index], whole[:index] + whole[index + 1:], whole[:index] + bytes([random.randrange(256)]) + \
      whole[index + 1:]])
          with open(path, "wb") as file:
              file.write(changed)
          with open(path, "rb") as file:
              try:
                  _safetensors.read_state(file)
              except _safetensors.Malformed:
                  pass

      for value in [object(), torch.zeros(2).to_sparse(), torch.zeros(1 << 20)]:
          try:
              _safetensors.write_state(io.BytesIO(), {0: value}, 1 << 20)
          except _safetensors.NotKept as error:
              print(error)
      """)
    #expect(
      result.output == """
        True
        an object of type object cannot be saved
        a tensor of type torch.float32 and layout torch.sparse_coo cannot be saved
        4194304 bytes are more than the maximum of 1048576

        """, "\(result.errors)")
  }
}
