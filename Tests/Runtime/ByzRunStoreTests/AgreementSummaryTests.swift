import ByzNumerics
import ByzProtocol
import ByzReport
import ByzTopology
import TestSupport
import Testing

@testable import ByzHistory
@testable import ByzRunStore

/// What the records say about the servers' agreement on inputs.
@Suite struct AgreementSummaryTests {
  private let temporary = TemporaryDirectory()
  private var directory: RunDirectory { RunDirectory(path: temporary["run"]) }

  private static let text = """
    model: {analytic: quadratic, dimension: 1}
    training: {steps: 10}
    servers: {count: 5, byzantine: 1}
    workers: {count: 4, byzantine: 1}
    """

  /// Server-0 has another model in the first `unequal` steps.
  private func summarize(unequal: Int, reports: (_ server: Int) -> [InputReport]) throws -> RunSummary {
    let topology = try Topology(yaml: Self.text, file: "test.yaml")
    for server in 0..<5 {
      let record = try NodeRecord(of: .server(server), in: topology, directory: directory)
      for step in 1...10 {
        let model = Vector([server == 0 && step <= unequal ? 2 : 1])
        record.note(.updated(step: step, parameters: model, contributors: [], selected: []))
      }
      for report in reports(server) { record.note(.inputs(step: 4, report)) }
      _ = try record.finish(.completed, reason: nil, traffic: TrafficCounters())
    }
    return try directory.summarize(topology)
  }

  private func lateVotes(_ count: Int) -> [InputReport] {
    (0..<count).flatMap { _ in [InputReport.missedDeadline(.server(2)), .lateVote(.server(2), milliseconds: 730)] }
  }

  @Test(arguments: [true, false]) func oneAbsenceIsNoReasonForAnotherDelta(isRecorded: Bool) throws {
    try directory.makeDirectory(of: .server(2))
    for kind in [StatusEvent.Kind.started, .paused, .continued] where isRecorded {
      directory.record(StatusEvent(kind), of: .server(2))
    }
    let missed = [InputReport](repeating: .missedDeadline(.server(2)), count: 4)
    let summary = try summarize(unequal: 3) { [.gaveUp] + ($0 == 2 ? [] : missed + lateVotes(isRecorded ? 18 : 1)) }
    #expect(!summary.warnings.contains { $0.contains("delta_ms") })
  }

  @Test func failuresAreCountedAndADeltaIsAdvised() throws {
    let summary = try summarize(unequal: 3) { server in
      [.gaveUp, .clearedMemory] + (server == 2 ? [] : lateVotes(5))
    }
    let expected = [
      "the honest servers held the same model in 7 of 10 steps", "they gave up 1 of their agreements on inputs",
      "5 of the votes of server-2 came too late, after up to 730 ms",
      "the servers' rules remembered different things, so they cleared their memories at step 5",
    ]
    #expect(summary.agreement?.sentences(after: 10) == Array(expected[..<2]))
    #expect(summary.agreement?.counterSentences == Array(expected[2...]))
    #expect(summary.warnings.contains { $0.contains("quorum.delta_ms: 1500 would do") })
    #expect(summary.text(directory: directory).contains(expected[0]))
    let topology = try Topology(yaml: Self.text, file: "test.yaml")
    #expect(ReportPage([RunHistory(of: topology, in: directory).updated()]).page.contains(expected[2]))
  }

  @Test func aServerThatFallsBehindIsNamed() throws {
    let topology = try Topology(yaml: Self.text, file: "test.yaml")
    let record = try NodeRecord(of: .server(3), in: topology, directory: directory)
    for step in [4, 10] { record.note(.adopted(step: step, parameters: Vector([1]), contributors: [])) }
    _ = try record.finish(.completed, reason: nil, traffic: TrafficCounters())
    #expect(try directory.summarize(topology).agreement?.adoptions == ["server-3": 2])
  }

  @Test func oneServerCanBlameOnlyItself() throws {
    let lies: [InputReport] = [
      .gaveUp, .clearedMemory, .missedDeadline(.server(2)), .lateVote(.server(2), milliseconds: 9),
    ]
    let summary = try summarize(unequal: 0) { $0 == 4 ? lies : [] }
    let expected = [
      "the honest servers held the same model in all 10 steps",
      "server-4 (once) gave up more agreements than most servers",
    ]
    #expect(summary.agreement?.sentences(after: 10) == expected)
    #expect(summary.agreement?.counterSentences == [])
    #expect(!summary.warnings.contains { $0.contains("delta_ms") })
  }

  @Test func theNodesForWhichTwoServersHaveWaitedAreNamed() throws {
    let summary = try summarize(unequal: 0) { server in
      if server == 4 { return [.waited(for: .worker(0), milliseconds: 90_000)] }
      let brief = InputReport.waited(for: .worker(1), milliseconds: 300)
      return server < 2 ? [brief, .waited(for: .worker(3), milliseconds: 40_000)] : []
    }
    try directory.write(Topology(yaml: Self.text, file: "test.yaml"))
    #expect(summary.waited == ["worker-1": 0.3, "worker-3": 40])
    #expect(summary.text(directory: directory).contains("\nthe run waited 40.0 s for worker-3\n"))
  }

  @Test func differentFinalModelsAreNotTheSameModelInAllSteps() throws {
    _ = try summarize(unequal: 0) { _ in [] }
    let topology = try Topology(yaml: Self.text, file: "test.yaml")
    let servers = topology.quorums.serverIDs.compactMap { directory.readSummary(of: $0, in: topology) }
    let history = RunHistory(of: topology, in: directory).updated()
    #expect(AgreementSummary(of: history, servers: servers, workers: [], modelSpread: 0.01)?.equalSteps == 9)
  }
}
