import ByzRecord
import Foundation
import TestSupport
import Testing

@testable import CommandSupport

/// `byzsgd collect` on the files of a real run.
@Suite(.serialized) struct CollectTests {
  let quadratic = "\(Repository.root)/topologies/quadratic.yaml"
  let directory = TemporaryDirectory()
  let options = ["--set", "training.steps=20", "--set", "faults={}"]

  private func host(_ index: Int) -> String { "\(directory.path)/host-\(index)" }

  private func collect(_ hosts: [String], _ arguments: String...) throws -> Program.Result {
    try Running(["collect", quadratic] + hosts + options + ["--run-directory", "\(directory.path)/whole"] + arguments)
      .wait()
  }

  /// Runs a topology, and distributes its files over three hosts. Node k of each role is on host k modulo 3.
  private func run(_ arguments: String...) throws -> RunSummary {
    let whole = "\(directory.path)/launched"
    let result = try Running(["launch", quadratic, "--quiet", "--run-directory", whole] + options + arguments).wait()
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

  @Test func aHostThatDoesNotAnswer() throws {
    _ = try run()
    // Two servers and a few workers are on each, of which one and two may be Byzantine.
    let result = try collect([host(0), host(2)], "--json")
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
    #expect(result.status == 1 && result.errors.contains("it is invalid: it is of a run of another topology"))
  }

  /// A partner passes on all directories, with another model in place of the last one of most servers.
  @Test func forgedModelsAreNotExported() throws {
    _ = try run("--set", "quorum.signatures=true", "--set", "checkpoint.every=10")
    let command = ["collect", "\(directory.path)/launched/topology.yaml"] + (0..<3).map(host) + ["--run-directory"]
    let genuine = try Running(command + ["\(directory.path)/genuine"]).wait()
    #expect(genuine.status == 0)
    #expect(genuine.errors == "")
    for index in 0..<4 {
      let file = URL(filePath: "\(host(index % 3))/nodes/server-\(index)/checkpoint-20.safetensors")
      try (Data(contentsOf: file).dropLast(4) + Data(count: 4)).write(to: file)
    }
    let forged = try Running(command + ["\(directory.path)/forged"]).wait()
    #expect(forged.errors.contains("checkpoint-20.safetensors: skipped, it is not the file that server-0 has signed"))
    let export = try Program.run("export", "\(directory.path)/forged", "\(directory.path)/model.safetensors")
    #expect(export.errors.contains("warning: this is the model of step 10 of 20"))
  }
}
