import ByzMetrics
import ByzNumerics
import ByzProtocol
import ByzTopology
import TestSupport
import Testing

@testable import ByzHistory
@testable import ByzRunStore

/// A site with one server and one worker of four each. Its server ends after the second of 30 steps.
@Suite struct SiteWithLostServerTests {
  private let temporary = TemporaryDirectory()
  private var directory: RunDirectory { RunDirectory(path: temporary["run"]) }
  private let topology: Topology

  init() throws {
    let servers = (0..<4).map { "{id: server-\($0), site: s\($0), address: \"tcp://127.0.0.1:700\($0)\"}" }
    let workers = (0..<4).map { "{id: worker-\($0), site: s\($0)}" }
    topology = try Topology(
      yaml: """
        model: {analytic: quadratic, dimension: 1}
        training: {steps: 30}
        security: none
        protocol: paper
        servers: {byzantine: 0, nodes: [\(servers.joined(separator: ", "))]}
        workers: {byzantine: 1, nodes: [\(workers.joined(separator: ", "))]}
        quorum: {servers: 3}
        """, file: "test.yaml")
  }

  private func summarize(server outcome: Outcome, worker workerOutcome: Outcome, momentums: Int) throws -> RunSummary {
    try directory.mark(asOfSite: "s0")
    let server = try NodeRecord(of: .server(0), in: topology, directory: directory)
    for step in 1...2 {
      server.note(.updated(step: step, parameters: Vector([1]), contributors: [.worker(0)], selected: [.worker(0)]))
    }
    try server.finish(outcome, reason: "its reason", traffic: TrafficCounters())
    let worker = try NodeRecord(of: .worker(0), in: topology, directory: directory)
    for step in 0..<momentums { worker.note(.estimated(step: step, loss: 1, contributors: [.server(1)])) }
    try worker.finish(workerOutcome, reason: nil, traffic: TrafficCounters())
    return try directory.summarize(topology)
  }

  @Test func aCompletedRunHasAllItsSteps() throws {
    let summary = try summarize(server: .failed, worker: .completed, momentums: 30)
    #expect(summary.outcome == .completed)
    #expect(summary.steps == 30)
    #expect(summary.seconds != nil)
    #expect(summary.lost == ["server-0"])
  }

  @Test(arguments: [Outcome.failed, .interrupted]) func theWorkerShowsHowFarTheRunHasCome(server: Outcome) throws {
    let summary = try summarize(server: server, worker: .interrupted, momentums: 20)
    #expect(summary.outcome == .interrupted)
    #expect(summary.steps == 20)
    #expect(RunHistory(of: topology, in: directory).updated().step == 20)
  }

  @Test func aMomentumIsNotYetAStep() throws {
    #expect(try summarize(server: .interrupted, worker: .interrupted, momentums: 3).steps == 2)
  }
}
