import ByzNumerics
import ByzRunStore
import Foundation
import TestSupport
import Testing

@testable import CommandSupport

/// Nodes that are killed, stopped and restarted during a run.
@Suite(.slow, .serialized) struct RestartTests {
  private let directory = TemporaryDirectory()
  private var files: RunFiles { RunFiles(path: directory["run"]) }
  private let servers = (0..<5).map { "server-\($0)" }
  private let workers = (0..<7).map { "worker-\($0)" }

  private func launch(steps: Int, in path: String, _ options: String...) throws -> Running {
    try Running(
      [
        "launch", "\(Repository.root)/topologies/quadratic.yaml", "--set", "faults={}", "--set",
        "training.steps=\(steps)", "--run-directory", path,
      ] + options)
  }

  /// Starts a run without automatic restarts, and waits for its first steps.
  private func start(steps: Int) throws -> Running {
    let run = try launch(steps: steps, in: files.path, "--no-restart")
    #expect(run.waitsForSteps())
    return run
  }

  /// Restarts `node` by hand, and waits until it has completed a step. It is ended after ten minutes: if the
  /// other nodes have finished, it would wait forever.
  private func restart(_ node: String) throws -> Running {
    let running = try Running(
      ["600", Program.path, "node", node, "\(files.path)/topology.yaml", "--run-directory", files.path],
      program: "/usr/bin/timeout")
    try #require(running.waits(for: ", its first"), "\(node)")
    return running
  }

  /// The end of its terminal does not end a run that was started with nohup.
  @Test func nohupProtectsARun() throws {
    // The delay makes the run outlast its first line of progress, on any processor.
    let topology = try directory.write(
      """
      model: {analytic: quadratic}
      training: {steps: 200}
      servers: {count: 1}
      workers: {count: 1}
      faults: {worker-0: "slow:ms=20"}
      """, to: "topology.yaml")
    let run = try Running(
      ["-c", "trap '' HUP; exec \"$0\" \"$@\"", Program.path, "launch", topology, "--run-directory", files.path],
      program: "/bin/sh")
    #expect(run.waitsForSteps())
    kill(run.process.processIdentifier, SIGHUP)
    let result = try run.wait()
    #expect(try result.status == 0 && files.summary().steps == 200, "\(result)")
  }

  /// A service is restarted with its host, even after the run. Its result must be kept.
  @Test func restartingACompletedNodeKeepsItsResult() throws {
    #expect(try launch(steps: 5, in: files.path).wait().status == 0)
    let node = try Program.run(
      "node", "server-1", "\(files.path)/topology.yaml", "--run-directory", files.path, "--keys", "\(files.path)/keys",
      "--resume")
    #expect(node.status == 0 && node.output.hasPrefix("server-1 has completed the run in "), "\(node)")
    #expect(try files.summary(of: "server-1").step == 5)
  }

  private func signal(_ node: String, _ number: Int32) throws {
    kill(try #require(files.process(of: node), "\(node)"), number)
  }

  /// Checks that `run` completed with all nodes and their restarts, and that `collect` gives the same result.
  private func expectWhole(_ run: Running, _ again: [Running], restarts: [String: Int]) throws {
    let result = try run.wait()
    #expect(result.status == 0, "\(result.errors)")
    for node in again { #expect(try node.wait().errors.contains(", its first")) }
    let summary = try files.summary()
    #expect(summary.outcome == .completed && summary.lost.isEmpty, "\(result.errors)")
    for server in summary.servers {
      #expect(server.restarts == restarts[server.id] ?? 0 && server.step == summary.steps, "\(server)")
      #expect(try server.arrived != nil && files.summary(of: server.id).loss != nil, "\(server)")
    }
    for worker in summary.workers {
      #expect(worker.restarts == restarts[worker.id] ?? 0 && worker.step == summary.steps, "\(worker)")
      #expect(worker.selected != nil && worker.arrived != nil, "\(worker)")
    }
    let collected = RunFiles(path: "\(directory.path)/collected")
    let collection = try Program.run(
      "collect", "\(files.path)/topology.yaml", files.path, "--run-directory", collected.path)
    #expect(try collection.status == 0 && collected.summary().lost == summary.lost, "\(collection.errors)")
  }

  /// Every node is killed, and restarted by hand.
  @Test func everyNodeIsKilledAndRestarted() throws {
    let run = try start(steps: 2_000)
    var again: [Running] = []
    for node in servers + workers {
      try signal(node, SIGKILL)
      again.append(try restart(node))
    }
    try expectWhole(run, again, restarts: Dictionary(uniqueKeysWithValues: (servers + workers).map { ($0, 1) }))
  }

  /// The launcher restarts every node. As many nodes are killed together as may be Byzantine.
  @Test func theLauncherRestartsEveryNode() throws {
    // A shorter run could end before the last restart.
    let run = try launch(steps: 1_000_000, in: files.path)
    #expect(run.waitsForSteps())
    for (index, server) in servers.enumerated() {
      let dying = [server] + workers.dropFirst(2 * index).prefix(2)
      for node in dying { try signal(node, SIGKILL) }
      for node in dying {
        let isRunning = eventually(in: files.nodeDirectory(of: node)) {
          files.log(of: node).ranges(of: ", its first").count == 2
        }
        #expect(isRunning, "\(node)")
      }
    }
    run.process.interrupt()
    #expect(try run.wait().status == 130)
    let summary = try files.summary()
    #expect(summary.lost.isEmpty && (summary.servers + summary.workers).allSatisfy { $0.restarts == 1 }, "\(summary)")
  }

  /// Up to one server and two workers at a time, as many as may fail, are killed or stopped for a while.
  @Test func randomFailures() throws {
    let seed = testSeed
    var generator = SeededGenerator(seed: seed)
    let run = try start(steps: 1_500)
    var restarts: [String: Int] = [:]
    var again: [Running] = []
    for _ in 0..<6 {
      let failing =
        generator.permutation(of: servers.count).prefix(generator.index(below: 2)).map { servers[$0] }
        + generator.permutation(of: workers.count).prefix(generator.index(below: 3)).map { workers[$0] }
      let killed = failing.filter { _ in generator.index(below: 3) > 0 }
      for node in failing { try signal(node, killed.contains(node) ? SIGKILL : SIGSTOP) }
      for node in killed {
        again.append(try restart(node))
        restarts[node, default: 0] += 1
      }
      for node in failing where !killed.contains(node) { try signal(node, SIGCONT) }
    }
    try expectWhole(run, again, restarts: restarts)
  }

  @Test func aSecondProcessOfANodeIsRejected() throws {
    let run = try launch(steps: 1_000_000, in: files.path)
    #expect(run.waitsForSteps())
    let process = try #require(files.process(of: "server-2"))
    let second = try Program.run("node", "server-2", "\(files.path)/topology.yaml", "--run-directory", files.path)
    #expect(second.status == 75)
    #expect(second.errors.contains("is in use by process \(process). "), "\(second.errors)")
    let elsewhere = [
      "node", "server-2", "\(files.path)/topology.yaml", "--run-directory", files.path, "--signing-records", files.path,
    ]
    #expect(try Running(elsewhere).wait().errors.contains("server-2.signed are missing"))
    // With another signing record, the lock in the run directory remains.
    mkdir("\(files.path)/server-2.signed", 0o700)
    let third = try Running(elsewhere).wait()
    #expect(third.status == 75)
    #expect(third.errors.contains("server-2 already runs in \(files.path) as process \(process): "), "\(third.errors)")
    run.process.interrupt()
    #expect(try run.wait().status == 130)
    #expect(try files.summary().lost.isEmpty)
  }
}
