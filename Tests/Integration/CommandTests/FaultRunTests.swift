import Foundation
import TestSupport
import Testing

@testable import CommandSupport

/// Faults in real processes, on a problem that needs no data: 5 servers and 7 workers, of which 1 and 2 may be
/// Byzantine. `InjectedFailureTests` has each failure.
@Suite(.slow, .serialized) struct FaultRunTests {
  let directory = TemporaryDirectory()
  var files: RunFiles { RunFiles(path: directory["run"]) }

  private func launch(steps: Int, _ faults: [String: String], _ options: String...) throws -> Program.Result {
    let settings = [
      "faults={}", "training.steps=\(steps)", "quorum.start_grace_ms=2000", "quorum.linger_ms=500",
    ]
    return try Running(
      ["launch", "\(Repository.root)/topologies/quadratic.yaml", "--run-directory", files.path, "--quiet"]
        + settings.flatMap { ["--set", $0] } + faults.flatMap { ["--fault", "\($0.key)=\($0.value)"] } + options
    ).wait()
  }

  @Test func accomplicesKnowHonestMomentums() throws {
    let result = try launch(
      steps: 100,
      ["server-4": "random", "worker-5": "fall-of-empires", "worker-6": "little-is-enough:search=1"])
    #expect(result.status == 0, "\(result.errors)")
    let summary = try files.summary()
    for worker in summary.workers[5...6] {
      let forged = try #require(worker.forged)
      #expect(forged.overheard > 0, "\(forged)")
      #expect(try #require(worker.arrived) > 0, "\(worker)")
    }
    #expect(summary.workers[..<5].allSatisfy { $0.forged == nil && ($0.arrived ?? 0) > 0 })
    #expect(summary.servers.allSatisfy { ($0.arrived ?? 0) > 0 })
    #expect(result.output.contains(#/worker-5 +fall-of-empires /#))
    #expect(try files.report().contains(", forged from honest momentums"))
    // Honest nodes drop only messages that came too late or twice.
    #expect(
      summary.messagesDropped.values.allSatisfy { Set($0.keys).isSubset(of: ["late", "duplicate", "superseded"]) })
  }

  @Test func withoutAByzantineServerTheyEstimate() throws {
    let result = try launch(steps: 40, ["worker-5": "fall-of-empires", "worker-6": "mimic"])
    #expect(result.status == 0, "\(result.errors)")
    let summary = try files.summary()
    for worker in summary.workers[5...6] {
      let forged = try #require(worker.forged)
      #expect(forged.overheard == 0 && forged.estimated > 0, "\(forged)")
    }
    #expect(try files.report().contains(", forged from estimates"))
  }

  @Test(arguments: ["corrupt:share=0.2,bytes=3", "flood:copies=50", "greedy", "silent", "arbitrary"])
  func attacksWithinTheBoundsNeverStopARun(fault: String) throws {
    let result = try launch(steps: 60, ["server-4": fault, "worker-5": fault, "worker-6": fault])
    #expect(result.status == 0, "\(result.errors)")
    let summary = try files.summary()
    #expect(summary.outcome == .completed && summary.steps == 60)
    // By chance, a worker may be late on a busy host, or get little weight in a model with so few parameters.
    #expect(summary.unexpectedFindings.allSatisfy { $0.node?.role == .worker })
    #expect(summary.warnings == [])
    // The initial loss is about 5.
    #expect((summary.loss ?? 9) < 0.1)
  }

  private static func all(_ fault: String) -> [String: String] {
    ["server-4": fault, "worker-5": fault, "worker-6": fault]
  }

  /// The grace period is a share of the time of a step, far less than 300 ms. Where servers agree on inputs, one
  /// whose votes are always late makes it longer.
  @Test func nodesThatAreAlwaysLateDelayNoStep() throws {
    let result = try launch(steps: 40, Self.all("slow:ms=300"), "--set", "protocol=paper")
    #expect(result.status == 0, "\(result.errors)")
    let summary = try files.summary()
    for node in summary.servers + summary.workers {
      let arrived = try #require(node.arrived)
      #expect(node.fault == nil ? arrived > 0.5 : arrived < 0.5, "\(summary.servers) \(summary.workers)")
    }
  }

  /// Compares what honest nodes send with a run without greedy nodes.
  @Test func repeatedRequestsGetFewMoreVectors() throws {
    func vectors(_ faults: [String: String]) throws -> Int {
      let result = try launch(steps: 100, faults)
      #expect(result.status == 0, "\(result.errors)")
      let sent = try files.summary().messagesSent
      try FileManager.default.removeItem(atPath: files.path)
      return ["model", "momentum", "gatherModel"].reduce(0) { $0 + (sent[$1] ?? 0) }
    }
    let usual = try vectors([:])
    let greedy = try vectors(Self.all("greedy"))
    #expect(greedy < 3 * usual, "\(greedy) vectors instead of \(usual)")
  }

  @Test func faultsBeyondTheBoundsRunAndAreReported() throws {
    let result = try launch(steps: 30, ["worker-4": "zero", "worker-5": "zero", "worker-6": "zero"])
    let warning =
      "3 workers attack, but workers.byzantine is 2: this run exceeds the bounds, and nothing is guaranteed"
    #expect(result.status == 0 && result.errors.contains("warning: \(warning)"), "\(result.errors)")
    // On a busy host there may be a warning about a late honest worker, too.
    #expect(try files.summary().warnings.contains(warning))
    #expect(result.output.contains("warning: \(warning)"))
  }
}
