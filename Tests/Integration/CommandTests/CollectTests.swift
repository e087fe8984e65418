import ByzHistory
import ByzRunStore
import ByzSystem
import Foundation
import TestSupport
import Testing

@testable import CommandSupport

/// `byzsgd collect` on the files of a real run.
@Suite(.slow, .serialized) struct CollectTests {
  let quadratic = "\(Repository.root)/topologies/quadratic.yaml"
  let directory = TemporaryDirectory()
  let options = ["--set", "training.steps=20", "--set", "faults={}"]

  private func host(_ index: Int) -> String { "\(directory.path)/host-\(index)" }

  private func collect(_ hosts: [String], _ arguments: String...) throws -> Program.Result {
    // Only this copy has the keys and the id that the launcher has made.
    let topology = directory["launched/topology.yaml"]
    return try Running(["collect", topology] + hosts + ["--run-directory", directory["whole"]] + arguments).wait()
  }

  /// Runs a topology, and distributes its files over three hosts. Node k of each role is on host k modulo 3.
  private func run() throws -> RunSummary {
    let whole = "\(directory.path)/launched"
    let result = try Running(["launch", quadratic, "--quiet", "--run-directory", whole] + options).wait()
    #expect(result.status == 0, "\(result.errors)")
    for name in try FileManager.default.contentsOfDirectory(atPath: "\(whole)/nodes") {
      let index = Int(name.split(separator: "-")[1]) ?? 0
      try FileManager.default.createDirectory(atPath: "\(host(index % 3))/nodes", withIntermediateDirectories: true)
      try FileManager.default.moveItem(atPath: "\(whole)/nodes/\(name)", toPath: "\(host(index % 3))/nodes/\(name)")
    }
    return try RunFiles(path: whole).summary()
  }

  @Test func theSummaryIsThatOfTheRun() throws {
    let launched = try run()
    let result = try collect((0..<3).map(host))
    #expect(result.status == 0 && result.output.hasPrefix("completed: 20 steps in "), "\(result.errors)")
    let collected = try RunFiles(path: "\(directory.path)/whole").summary()
    #expect(collected.loss == launched.loss && collected.modelSpread == launched.modelSpread)
    #expect(collected.seconds == launched.seconds && collected.messagesSent == launched.messagesSent)
    #expect(collected.topologyDigest == launched.topologyDigest && collected.lost.isEmpty)
    // A second time it would overwrite that.
    let again = try collect((0..<3).map(host))
    #expect(again.status == 64 && again.errors.contains("the directory is not empty"))
  }

  /// Without the comparison, only an honest site that the rule has left out might be named.
  @Test func archivesLackTheComparisonOfData() throws {
    let launched = directory["launched"]
    let archive = directory["all.tar"]
    let unpacked = directory["unpacked"]
    let job = ["\(Repository.root)/topologies/mnist.yaml", "--set", "training.steps=3", "--set", "faults={}"]
    try Running(["launch", "--quiet", "--run-directory", launched] + job).succeed()
    let warning = "cannot name a site whose data seem wrong"
    #expect(try !collect([launched]).errors.contains(warning))
    try FileManager.default.removeItem(atPath: directory["whole"])
    try Running(["collect", launched, "--pack", archive]).succeed()
    #expect(
      try ChildProcess.run(["tar", "--extract", "--file=\(archive)", "--one-top-level=\(unpacked)"]).errors == "")
    #expect(try collect([unpacked]).errors.contains(warning))
  }

  @Test func hostsThatDoNotAnswer() throws {
    _ = try run()
    // This host has the certificate, but only two of the three final models that an export needs.
    let result = try collect([host(0)], "--json")
    #expect(result.status == 1)
    let summary = try RunFiles(path: "\(directory.path)/whole").summary()
    #expect(summary.outcome == .failed && summary.lost.contains("server-1") && summary.lost.contains("worker-1"))
    #expect(
      result.output.contains("\"outcome\" : \"failed\"")
        && result.errors.contains("server-1: not in any of the directories"))
  }

  @Test func terminalsAreSafe() throws {
    _ = try run()
    let node = "\(host(0))/nodes/server-0"
    try FileManager.default.removeItem(atPath: "\(node)/summary.json")
    try Data("\u{1B}]0;gotcha\u{7}\u{1B}[2J\n".utf8).write(to: URL(filePath: "\(node)/log.txt"))
    try Data().write(to: URL(filePath: "\(node)/\u{1B}[2Jx"))
    let result = try collect((0..<3).map(host))
    #expect(result.status == 0 && result.errors.contains("server-0: no summary of its own; the last lines of its log:"))
    #expect(!(result.errors + result.output).contains("\u{1B}") && !result.errors.contains("\u{7}"))
    #expect(result.output.contains(#/server-0 +none +lost /#))
  }

  @Test func wrongUsage() throws {
    _ = try run()
    for (hosts, message) in [
      ([], "pass either the run directories of the hosts, or --kubernetes"),
      ([host(0), host(0)], "server-0 is in \(host(0)) and in \(host(0))"),
      (["/nowhere"], "/nowhere is not a run directory: its directory nodes cannot be read: No such file"),
      (["\(host(0))/nodes"], "is not a run directory"),
      ([quadratic], "is not a run directory"),
    ] {
      let result = try collect(hosts)
      #expect(result.status == 64, "\(result.errors)")
      #expect(result.output.isEmpty)
      #expect(result.errors.contains(message))
      #expect(!FileManager.default.fileExists(atPath: "\(directory.path)/whole"))
    }
    let other = try Running(["collect", "/nowhere/t.yaml", host(0)]).wait()
    #expect(other.status == 64)
    #expect(other.errors.contains("cannot read /nowhere/t.yaml"))
  }

  /// Nodes that ran another topology were not in this run, however they fared.
  @Test func anotherTopology() throws {
    _ = try run()
    let result = try collect((0..<3).map(host), "--set", "training.batch=3")
    #expect(result.status == 1 && result.errors.contains("skipped, it is of a run of another topology"))
  }

  @Test(arguments: [
    ("DIRECTORY", 64, "name the site that it comes from, as SITE=DIRECTORY"),
    ("gamma=DIRECTORY", 64, "there is no such site; the topology's sites are: alpha, beta"),
    ("alpha=DIRECTORY", 1, "skipped worker-0, since the site alpha has no such node"),
    ("beta=DIRECTORY", 1, "worker-0: no summary of its own"),
    ("DIRECTORY --trusted", 1, "the line of the log"),
  ])
  func severalSitesMustBeNamed(arguments: String, status: Int, message: String) throws {
    let topology = try directory.write(
      """
      model: {analytic: quadratic}
      servers: {nodes: [{id: server-0, site: alpha, address: "ipc://socket"}]}
      workers: {nodes: [{id: worker-0, site: beta}]}
      """, to: "topology.yaml")
    _ = try directory.write("the line of the log\n", to: "seed=1/nodes/worker-0/log.txt")
    let sources = arguments.split(separator: " ").map { String($0).replacing("DIRECTORY", with: directory["seed=1"]) }
    let result = try Running(["collect", topology, "--run-directory", directory["whole"]] + sources).wait()
    #expect(result.status == status)
    #expect(result.errors.contains(message))
  }
}
