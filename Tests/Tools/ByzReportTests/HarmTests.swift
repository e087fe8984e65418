import ByzMetrics
import ByzNumerics
import ByzProtocol
import ByzSystem
import ByzTopology
import Foundation
import Testing

@testable import ByzHistory
@testable import ByzReport
@testable import ByzRunStore

/// What the summary and the page say about a run that was harmed: one server, and four workers of which one may attack.
@Suite struct HarmTests {
  /// The summary and the page of 40 steps.
  ///
  /// - Parameters:
  ///   - inputs: the momentums that arrive in a step, from worker-0 on.
  ///   - weights: those that the rule gives these momentums in a step.
  private func run(
    _ settings: [String] = [], aggregate: Vector = Vector([1, 1, 1, 1]),
    inputs: (Int) -> [[Float]] = { _ in [[1, 1, 1, 1], [1, 1, 1, 2], [1, 1, 2, 1]] },
    weights: (Int) -> [Double] = { _ in [] }, demoted: (Int) -> [NodeID] = { _ in [] }
  ) throws -> (summary: RunSummary, page: String) {
    let yaml = """
      model: {analytic: quadratic, dimension: 4}
      training: {steps: 40, evaluate_every: 10, aggregation: trimmed-mean}
      servers: {count: 1}
      workers: {count: 4, byzantine: 1}
      """
    let fixture = try TemporaryRunDirectory(Topology(yaml: yaml, file: "harm.yaml", overriding: settings))
    let topology = fixture.topology
    let directory = fixture.directory
    let record = try NodeRecord(of: .server(0), in: topology, directory: directory)
    for step in 1...topology.training.steps {
      let vectors = inputs(step).map { Vector($0) }
      let workers = vectors.indices.map { NodeID.worker($0) }
      let sample = AggregationSample(of: vectors, tolerating: 1, aggregate: aggregate)
      let selected = Selection(workers, weights: weights(step), demoted: demoted(step))
      record.note(
        .updated(step: step, parameters: aggregate, contributors: workers, selected: selected, sample: sample))
    }
    _ = try record.finish(.completed, reason: nil, traffic: TrafficCounters())
    let outcomes = Dictionary(uniqueKeysWithValues: topology.quorums.nodeIDs.map { ($0, NodeOutcome(.completed)) })
    let result = RunResult(outcomes, finalModel: .complete, in: topology)
    let summary = SummaryBuilder(topology: topology, directory: directory, launchedAt: 0, result: result).build()
    try JSON.write(summary, to: directory.summary)
    return (summary, ReportPage([try fixture.history()]).page)
  }

  @Test(arguments: [("sign-flip", true), ("silent", false), ("nan", false), ("sign-flip + slow", false)])
  func aLateAttacker(fault: String, warns: Bool) throws {
    let summary = try run(
      ["faults={worker-3: \(fault)}"], inputs: { Array(repeating: [1, 1, 1, 1], count: $0 <= 4 ? 4 : 3) }
    ).summary
    #expect(summary.unexpectedFindings.contains(.lateAttacker(node: .worker(3), arrived: 0.1)) == warns)
  }

  @Test func theSummaryHasTheMeanWeights() throws {
    let summary = try run(weights: { [1, 0.5, $0.isMultiple(of: 2) ? 0.5 : 0] }).summary
    #expect(summary.workers.map(\.weight) == [1, 0.5, 0.25, nil])
  }

  @Test(arguments: [(4, false), (10, true)]) func aLostStandingIsAFindingIfItLasts(steps: Int, isNamed: Bool) throws {
    let (summary, page) = try run(weights: { _ in [1, 0.8, 1] }, demoted: { $0 <= steps ? [.worker(1)] : [] })
    #expect(summary.findings.contains { $0.sentence(in: nil).hasSuffix("its mean weight was 0.80") } == isNamed)
    #expect(page.contains("worker-1 lost its standing in 25 % of the steps") == isNamed)
  }

  @Test(arguments: [(2, false), (3, true)]) func aShortRunNeedsThreeSuchSteps(steps: Int, isNamed: Bool) throws {
    let (summary, _) = try run(
      ["training.steps=8"], weights: { _ in [1, 0.8, 1] }, demoted: { $0 <= steps ? [.worker(1)] : [] })
    #expect(summary.findings.contains { $0.sentence(in: nil).contains("lost its standing") } == isNamed)
  }

  /// One worker with a coordinate of its own may be an attacker that wants a weaker rule.
  @Test(arguments: [(2, true), (1, false)]) func coordinatesOfSingleWorkers(workers: Int, warns: Bool) throws {
    let rows: [[Float]] = [[1, 0, 0, 1], [0, workers > 1 ? 1 : 0, 0, 1], [0, 0, 0, 1], [0, 0, 0, 1]]
    let (summary, page) = try run(aggregate: Vector([0, 0, 0, 1]), inputs: { _ in rows })
    #expect(summary.findingLines(in: nil).contains { $0.contains("discarded 50 % of") } == warns)
    #expect(page.contains("discarded 50 % of") == warns)
  }
}
