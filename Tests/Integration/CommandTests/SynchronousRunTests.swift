import Foundation
import TestSupport
import Testing

@testable import CommandSupport

/// Synchronous runs in real processes.
@Suite(.slow, .serialized) struct SynchronousRunTests {
  let directory = TemporaryDirectory()
  var files: RunFiles { RunFiles(path: directory["run"]) }

  private func start(_ topology: String, _ settings: String...) throws -> Running {
    let path = topology.hasPrefix("/") ? topology : "\(Repository.root)/topologies/\(topology).yaml"
    return try Running(
      ["launch", path, "--run-directory", files.path, "--set", "protocol=synchronous"]
        + settings.flatMap { ["--set", $0] })
  }

  /// The main job under its faults, one model a step for each worker.
  @Test func theMainJobWithstandsItsFaults() throws {
    let result = try start("mnist", "training.steps=100", "training.gather_every=10").wait()
    #expect(result.status == 0, "\(result.errors)")
    let summary = try files.summary()
    #expect(summary.outcome == .completed && summary.steps == 100 && summary.lost.isEmpty)
    for server in summary.servers where server.honest { #expect((server.accuracy ?? 0) > 0.88, "\(server)") }
    let pulled = try #require(summary.pulled)
    let shares: Double = pulled.values.reduce(0, +)
    #expect(abs(shares - 1) < 1e-9)
    // 35 in an asynchronous run. Here 7, rejected ones, and a reference every tenth step.
    #expect(try #require(summary.modelsPerStep) < 18 && (summary.modelsPerStep ?? 0) >= 7)
    // Steps 0, 10, ..., 90 are references.
    #expect(try #require(pulled["median"]) >= 0.1)
    #expect(try #require(pulled["filtered"]) > 0.5)
    // Models times -100 are always rejected, and reported.
    for worker in summary.workers where worker.honest {
      let refused = try #require(worker.rejected?["server-4"]?["outliers"], "\(worker)")
      #expect(refused.models > 0)
      #expect(refused.maxExcess != nil)
    }
    let report = try files.report()
    #expect(report.contains("models sent per step"))
    #expect(report.contains(" rejected "))
    let metrics = try String(contentsOfFile: "\(files.path)/nodes/worker-0/metrics.jsonl", encoding: .utf8)
    #expect(metrics.contains("\"server\":\"server-4\",\"reason\":\"outliers\""))
  }

  private let minimal = """
    model: {analytic: quadratic}
    protocol: synchronous
    training: {steps: 200, learning_rate: 0.3}
    servers: {count: 3, byzantine: 1}
    workers: {count: 5, byzantine: 2}
    quorum: {start_grace_ms: 3000, linger_ms: 500, delta_ms: 300}
    """

  /// n = 2 f + 1 for both roles, with f Byzantine nodes each. No asynchronous run permits this.
  @Test func theFewestNodes() throws {
    let topology = try directory.write(
      minimal + "\nfaults: {server-1: reversed, worker-0: reversed, worker-3: reversed}\n", to: "least.yaml")
    let result = try start(topology).wait()
    #expect(result.status == 0, "\(result.errors)")
    let summary = try files.summary()
    #expect(summary.outcome == .completed && summary.steps == 200)
    // The initial loss is about 5.
    #expect(try #require(summary.loss) < 0.5)
    #expect(summary.warnings.count { $0.contains("safety depends on Delta = 300 ms") } == 2)
    let refused = try Program.run("check", topology, "--set", "protocol=paper")
    #expect(refused.status == 64 && refused.errors.contains("n_ps >= 3 f_ps + 2"))
  }

  /// Nodes wait for crashed nodes only in a few steps, for Delta each.
  @Test func theRunSurvivesCrashes() throws {
    let topology = try directory.write(
      minimal.replacing("delta_ms: 300", with: "delta_ms: 50")
        + "\nfaults: {server-1: \"crash:step=20\", worker-0: \"crash:step=30\", worker-3: \"crash:step=40\"}\n",
      to: "least.yaml")
    let result = try start(topology).wait()
    #expect(result.status == 0, "\(result.errors)")
    let summary = try files.summary()
    #expect(summary.outcome == .completed && Set(summary.lost) == ["server-1", "worker-0", "worker-3"])
    #expect(try #require(summary.loss) < 0.5)
  }

  /// All nodes are stopped for longer than Delta, which is 1 ms.
  @Test func allNodesAreStoppedForLongerThanDelta() throws {
    let running = try start(
      "quadratic", "faults={}", "training.steps=800", "training.evaluate_every=800",
      "quorum.delta_ms=1")
    let nodes = (0..<5).map { "server-\($0)" } + (0..<7).map { "worker-\($0)" }
    #expect(running.waitsForSteps())
    for round in 0..<3 {
      let processes = nodes.compactMap(files.process)
      #expect(processes.count == nodes.count)
      // One after the other, so that running nodes miss the stopped ones.
      for process in round % 2 == 0 ? processes : processes.reversed() { kill(process, SIGSTOP) }
      // This command takes longer than Delta.
      #expect(try Program.run("check", "\(Repository.root)/topologies/quadratic.yaml").status == 0)
      for process in processes { kill(process, SIGCONT) }
    }
    let result = try running.wait()
    #expect(result.status == 0, "\(result.errors)")
    let summary = try files.summary()
    #expect(summary.outcome == .completed && summary.steps == 800 && summary.lost.isEmpty)
  }

  @Test func swarmOfSynchronousScenarios() throws {
    let arguments = ["swarm", "2", "--kind", "synchronous", "--seed", "1", "--json", "--quiet"]
    let result = try Running(arguments, program: Program.benchPath).wait()
    #expect(result.status == 0, "\(result.output)\(result.errors)")
    #expect(result.output.contains("\"kind\" : \"synchronous\""))
    #expect(result.output.contains("\"scenarios\" : 2"))
  }
}
