import Foundation
import TestSupport
import Testing

@testable import CommandSupport

/// Answers to right and wrong input.
@Suite struct CheckTests {
  private let mnist = "\(Repository.root)/topologies/mnist.yaml"

  @Test func theOverviewFitsAScreen() throws {
    let output = try Program.run("check", mnist, "--set", "faults=null").output
    #expect(output.hasPrefix("tolerated nodes that attack or fail:\n  servers: 1 of 5\n  workers: 2 of 7\n"))
    #expect(output.count { $0 == "\n" } < 24)
    #expect(try Program.run("check", mnist, "--set", "training.aggregation=average").output.contains("workers: 0 of 7"))
  }

  @Test(arguments: [
    (["training.aggregation={rule: average, before: [{clip: 1e30}]}"], "0 of 7 may lie, since nothing is proven"),
    (["training.precision=null"], "guarded-mda, of updates that are rounded to int8 in large tensors"),
    (["faults=null", "servers={count: 1, byzantine: 0}"], "2 of 7 may lie; 0 may crash"),
    (["model={python: digits.py}", "data=null"], "these nodes have one: server-4"),
  ]) func theOverviewHasItsCaveats(assignments: [String], caveat: String) throws {
    let result = try Running(["check", mnist] + assignments.flatMap { ["--set", $0] }).wait()
    #expect(result.output.contains(caveat), "\(result.errors)")
  }

  @Test(arguments: ["lanch", "train"]) func anUnknownCommandGetsTheNearest(name: String) throws {
    let result = try Program.run(name, mnist)
    #expect(result.status == 64)
    #expect(result.errors == "byzsgd: there is no command '\(name)'; did you mean 'launch'?\n")
  }

  @Test func explainsAGoodTopology() throws {
    let result = try Program.run("check", "--all", mnist, "--set", "training.aggregation=mda")
    #expect(result.status == 0 && result.errors.isEmpty)
    for part in [
      "q_ps = 4", "q_w = 5", "models to workers: 1.18 MB", "worker-6: little-is-enough", "digest: ",
      "lambda = 1.33, 0.8: ", "kappa = 9.29, 4.33: ", "variance to norm < 0.24: ",
    ] {
      #expect(result.output.contains(part), "'\(part)' is not in:\n\(result.output)")
    }
  }

  /// The assumptions and messages of synchronous runs, and the guarantees for quorums of less than 2 f + 1.
  @Test func explainsSynchronousTopologies() throws {
    let filtered = try Program.run("check", "--all", mnist, "--set", "protocol=synchronous")
    for part in [
      "at one server's model that passes both filters",
      "Delta: 500 ms; medians and aggregates are safe",
      // 7 (1 + 4 / 10 + 1 / 5), as the paper's form has it.
      "models to workers: 3.56 MB",
    ] {
      #expect(filtered.output.contains(part), "'\(part)' is not in:\n\(filtered.output)")
    }
    let few = try Program.run(
      "check", "--all", mnist, "--set", "protocol=synchronous", "--set", "training={steps: 9}", "--set", "faults={}",
      "--set",
      "quorum={delta_ms: 80}", "--set", "workers={count: 5, byzantine: 2}")
    for part in [
      "Delta: 80 ms; safety depends on it",
      "for 3 and for 5 momentums, of which 0 and 2 may be Byzantine",
      "warning: n_w = 5 is below 3 f_w + 1 = 7: safety depends on Delta = 80 ms",
    ] {
      #expect(few.output.contains(part), "'\(part)' is not in:\n\(few.output)\(few.errors)")
    }
  }

  /// The examples that were installed with the program are found from everywhere, unless there is a file of the same
  /// name.
  @Test func findsInstalledExamples() throws {
    let directory = TemporaryDirectory()
    let program = "\(directory.path)/byzsgd"
    let here = "\(directory.path)/here"
    try FileManager.default.copyItem(atPath: Program.path, toPath: program)
    try FileManager.default.createSymbolicLink(
      atPath: "\(directory.path)/topologies", withDestinationPath: "\(Repository.root)/topologies")
    try directory.makeDirectory("here/topologies")
    func check() throws -> Program.Result {
      try Running(["--chdir", here, program, "check", "--all", "topologies/quadratic.yaml"], program: "/usr/bin/env")
        .wait()
    }
    let example = try check()
    #expect(example.status == 0 && example.output.contains("analytic: quadratic"), "\(example.errors)")
    try directory.write("no topology", to: "here/topologies/quadratic.yaml")
    #expect(try check().status == 64)
  }

  @Test func explainsATopologyWithoutData() throws {
    let result = try Program.run("check", "--all", "\(Repository.root)/topologies/quadratic.yaml")
    #expect(result.status == 0 && result.errors.isEmpty)
    for part in ["model: {analytic: quadratic, dimension: 10, noise: 1.0}\ntraining:", "d = 10, a vector of 40 B"] {
      #expect(result.output.contains(part), "'\(part)' is not in:\n\(result.output)")
    }
  }

  @Test(arguments: [
    (
      "--set servers.count=3",
      "--set servers.count=3: servers.count: n_ps >= 3 f_ps + 1 does not hold: 3 servers of which 1 may be Byzantine "
        + "need at least 4 servers"
    ),
    ("--set training.stepz=3", "--set training.stepz=3: training.stepz: unknown key; did you mean 'steps'?"),
    ("--fault worker-7=reversed", "faults.worker-7: there is no worker-7; there are worker-0 to worker-6"),
    ("--fault worker-1=revesred", "there is no fault 'revesred'"),
    ("--set security=curve", "security"),
    ("--set training.aggregation=mean", "training.aggregation"),
  ])
  func refusesABadTopology(option: String, message: String) throws {
    let words = option.split(separator: " ", maxSplits: 1).map(String.init)
    for command in ["check", "launch"] {
      let result = try Program.run(command, mnist, words[0], words[1])
      #expect(result.status == 64)
      #expect(result.output.isEmpty)
      #expect(result.errors.contains(message), "\(result.errors)")
    }
  }

  @Test(arguments: [
    (["data.path=/nowhere"], "there is no directory /nowhere"), (["initial_model=/nowhere"], "initial_model"),
    (["model={python: /nowhere.py}", "data=null", "faults=null"], "/nowhere.py"),
    (["model={analytic: quadratic, dimension: 1e9}", "data=null", "workers.count=1000"], " TB "),
  ])
  func allCommandsRefuseWhatTheHostLacks(assignments: [String], message: String) throws {
    let directory = TemporaryDirectory()
    for command in ["check", "launch", "simulate"] {
      let options =
        assignments.flatMap { ["--set", $0] } + (command == "check" ? [] : ["--run-directory", directory.path])
      let result = try Running([command, mnist] + options).wait()
      #expect(result.status == 64 && result.errors.contains(message), "\(command): \(result.errors)")
    }
  }

  @Test func namesFileAndLineOfAnUnknownKey() throws {
    let directory = TemporaryDirectory()
    let text = try String(contentsOfFile: mnist, encoding: .utf8).replacingOccurrences(
      of: "batch: 32", with: "bach: 32")
    let line =
      (text.split(separator: "\n", omittingEmptySubsequences: false).firstIndex { $0.contains("bach") } ?? 0) + 1
    let path = try directory.write(text, to: "wrong.yaml")
    let result = try Program.run("check", path)
    #expect(result.status == 64)
    #expect(
      result.errors.contains("\(path):\(line): training.bach: unknown key; did you mean 'batch'?"), "\(result.errors)")
  }

  @Test func namesAMissingFile() throws {
    let result = try Program.run("launch", "/nowhere/topology.yaml")
    #expect(result.status == 64)
    #expect(result.errors == "byzsgd: cannot read /nowhere/topology.yaml: no such file\n")
  }

  @Test func refusesToRunANodeWithoutAddressesOrName() throws {
    let noAddress = try Program.run("node", "server-0", mnist)
    #expect(noAddress.status == 64 && noAddress.errors.contains("has no address for server-0, server-1"))
    let noNode = try Program.run("node", "server-9", mnist)
    #expect(noNode.status == 64 && noNode.errors.contains("there is no node 'server-9'"))
  }

  @Test func refusesToOverwriteARun() throws {
    let directory = TemporaryDirectory()
    try directory.write("precious", to: "summary.json")
    let result = try Program.run("launch", mnist, "--run-directory", directory.path)
    #expect(result.status == 64 && result.errors.contains("the directory is not empty"))
  }

  @Test func saysWhereARunCannotBeWritten() throws {
    let directory = TemporaryDirectory()
    let file = try directory.write("no directory", to: "file")
    let result = try Program.run("launch", mnist, "--run-directory", "\(file)/run")
    #expect(result.status == 64)
    let message = "cannot write the run directory \(file)/run: Not a directory"
    #expect(result.errors.contains(message), "\(result.errors)")
  }

  @Test func wrongUsageEndsWith64() throws {
    for arguments in [["launch"], ["launch", mnist, "--nonsense"], ["nonsense"]] {
      #expect(try Running(arguments).wait().status == 64, "\(arguments)")
    }
  }

  @Test func manySitesFitAScreen() throws {
    let directory = TemporaryDirectory()
    let path = "\(directory.path)/t.yaml"
    let hosts = (0..<20).flatMap { ["--host", "site\($0)"] }
    let options = ["--servers", "5", "--workers-of", "site9=15", "--data", "\(Repository.root)/Datasets/mnist"]
    try #require(try Running(["init", "--output", path] + options + hosts).wait().status == 0)
    let output = try Program.run("check", path).output
    #expect(output.contains("site9: 0 servers and 15 workers; NOT tolerated"))
    #expect(output.contains("warning: NOT tolerated if Byzantine: site9;"))
    #expect(output.contains("each of 19 sites: tolerated"))
    #expect(output.split(separator: "\n").count <= 24)
  }

  @Test func listsTheFaults() throws {
    let result = try Program.run("faults", "--all")
    #expect(result.status == 0)
    #expect(result.output.hasPrefix("Simple attacks:\n  reversed  "))
    #expect(result.output.split(separator: "\n").filter { $0.count > 80 } == [])
    let some = try Program.run("faults", "mimic", "reversed")
    #expect(some.output.hasPrefix("mimic\n  A worker copies "))
    #expect(some.output.contains("\n\nreversed\n  A server or worker "))
    #expect(some.output.contains("scale (default: 100; "))
    #expect(some.output.split(separator: "\n").filter { $0.count > 80 } == [])
    let unknown = try Program.run("faults", "mimick")
    #expect(
      unknown.status == 64 && unknown.errors.contains("there is no fault 'mimick'; did you mean 'mimic'?"))
  }

  @Test func theShortListOfFaultsSaysHowManyItOmits() throws {
    let short = try Program.run("faults").output.split(separator: "\n")
    let all = try Program.run("faults", "--all").output.split(separator: "\n")
    let omitted = all.filter { $0.hasPrefix("  ") && !short.contains($0) }
    #expect(omitted.contains { $0.hasPrefix("  buried-equivocation ") })
    #expect(short.last == "To list \(omitted.count) more:    byzsgd faults --all")
    #expect(!short.contains("Attacks on recovery after restarts:"))
  }

  /// After a deliberate change: `byzsgd faults --markdown > Documentation/reference/faults.md`, and the same with
  /// `check --schema markdown`.
  @Test(arguments: [(["faults", "--markdown"], "faults.md"), (["check", "--schema", "markdown"], "topology.md")])
  func pagesAreUpToDate(command: [String], page: String) throws {
    let document = try String(contentsOfFile: "\(Repository.root)/Documentation/reference/\(page)", encoding: .utf8)
    let result = try Running(command).wait()
    #expect(result.output == document)
  }

  /// A node of a site may have its data on another host, so only that node checks them.
  @Test func dataOfAnotherHostAreNotChecked() throws {
    let directory = TemporaryDirectory()
    let topology = try directory.write(
      """
      model: {architecture: logistic}
      data: {dataset: mnist, path: \(Repository.root)/Datasets/mnist}
      servers: {nodes: [{id: server-0, address: "ipc://server-0"}]}
      workers: {nodes: [{id: worker-0, data: /nowhere}, {id: worker-1}, {id: worker-2}]}
      """, to: "t.yaml")
    #expect(try Program.run("check", topology).status == 64)
    let remote = "servers.nodes=[{id: server-0, address: 'tcp://192.0.2.1:7000'}]"
    #expect(try Program.run("check", topology, "--set", remote).status == 0)
    for arguments in [
      ["node", "worker-0", topology, "--run-directory", "\(directory.path)/run"], ["launch", topology],
    ] {
      let result = try Running(arguments).wait()
      // A node's data may not be mounted yet.
      #expect(result.status == (arguments[0] == "node" ? 75 : 64))
      #expect(result.errors.contains("no directory /nowhere"), "\(result.errors)")
    }
  }
}
