import ByzMetrics
import ByzNumerics
import ByzProtocol
import ByzSystem
import ByzTopology
import ByzWorkload
import Foundation
import Testing

@testable import ByzRecord
@testable import ByzReport

/// What the summary and the page say about a run that was harmed: one server, and four workers of which one may attack.
@Suite struct HarmTests {
  /// The summary and the page of 40 steps.
  ///
  /// - Parameters:
  ///   - evaluations: after steps 10, 20, 30 and 40.
  ///   - inputs: the momentums that arrive in a step, from worker-0 on.
  ///   - weights: those that the rule gives these momentums in a step.
  private func run(
    _ settings: [String] = [], evaluations: [Evaluation] = [], aggregate: Vector = Vector([1, 1, 1, 1]),
    inputs: (Int) -> [[Float]] = { _ in [[1, 1, 1, 1], [1, 1, 1, 2], [1, 1, 2, 1]] },
    weights: (Int) -> [Double] = { _ in [] }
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
    for step in 1...40 {
      let vectors = inputs(step).map { Vector($0) }
      let workers = vectors.indices.map { NodeID.worker($0) }
      let sample = AggregationSample(of: vectors, tolerating: 1, aggregate: aggregate, weights: weights(step))
      record.note(.updated(step: step, parameters: aggregate, contributors: workers, selected: workers, sample: sample))
      if step.isMultiple(of: 10), !evaluations.isEmpty { record.note(evaluations[step / 10 - 1], step: step) }
    }
    _ = try record.finish(.completed, reason: nil, traffic: TrafficCounters())
    let outcomes = Dictionary(uniqueKeysWithValues: topology.quorums.nodeIDs.map { ($0, NodeOutcome(.completed)) })
    let result = RunResult(outcomes, in: topology)
    let summary = SummaryBuilder(topology: topology, directory: directory, launchedAt: 0, result: result).build()
    try JSON.write(summary, to: directory.summary)
    return (summary, ReportPage([try fixture.history()]).page)
  }

  @Test(arguments: [(0.5, true), (0.85, false)]) func aFallenAccuracy(last: Double, warns: Bool) throws {
    let (summary, page) = try run(evaluations: [0.6, 0.9, 0.8, last].map { Evaluation(accuracy: $0, loss: 1) })
    let text = "far worse than the best: its accuracy is 0.5000, and was 0.9000 at step 20"
    #expect(summary.warnings.contains { $0.contains(text) } == warns)
    #expect(summary.warnings.contains { $0.contains("byzsgd export --best") } == warns)
    #expect(page.contains("far worse than the best") == warns)
  }

  @Test(arguments: [
    ("reversed", true), ("reversed + slow", true), ("silent", false), ("nan", false), ("reversed:from=1000", false),
  ])
  func onlyForgedVectorsExplainHarm(fault: String, isCause: Bool) throws {
    let evaluations = [1, 10, 1e4, 1.5e7].map { Evaluation(accuracy: nil, loss: $0) }
    let page = try run(["faults={worker-2: \(fault)}"], evaluations: evaluations).page
    #expect(page.contains("The model is useless: the loss rose from 1 to 15 million"))
    #expect(page.contains("the injected attack (\(fault) by worker-2)") == isCause)
    #expect(page.contains("learning rate") != isCause)
  }

  /// Twice a loss near 0 is noise.
  @Test(arguments: [(3.0, true), (0.05, false)]) func aRisenLoss(last: Double, warns: Bool) throws {
    let summary = try run(evaluations: [4, 0.01, 0.02, last].map { Evaluation(accuracy: nil, loss: $0) }).summary
    #expect(summary.warnings.contains { $0.contains("and was 0.01 at step 20") } == warns)
  }

  @Test(arguments: [("sign-flip", true), ("silent", false), ("nan", false), ("sign-flip + slow", false)])
  func aLateAttacker(fault: String, warns: Bool) throws {
    let summary = try run(
      ["faults={worker-3: \(fault)}"], inputs: { Array(repeating: [1, 1, 1, 1], count: $0 <= 4 ? 4 : 3) }
    ).summary
    #expect(summary.warnings.contains { $0.hasPrefix("the attack of worker-3 arrived in time in only 10 %") } == warns)
  }

  @Test func theSummaryHasTheMeanWeights() throws {
    let summary = try run(weights: { [1, 0.5, $0.isMultiple(of: 2) ? 0.5 : 0] }).summary
    #expect(summary.workers.map(\.weight) == [1, 0.5, 0.25, nil])
  }

  /// One worker with a coordinate of its own may be an attacker that wants a weaker rule.
  @Test(arguments: [(2, true), (1, false)]) func coordinatesOfSingleWorkers(workers: Int, warns: Bool) throws {
    let rows: [[Float]] = [[1, 0, 0, 1], [0, workers > 1 ? 1 : 0, 0, 1], [0, 0, 0, 1], [0, 0, 0, 1]]
    let warnings = try run(aggregate: Vector([0, 0, 0, 1]), inputs: { _ in rows }).summary.warnings
    #expect(warnings.contains { $0.contains("discarded 50 % of") } == warns)
    #expect(!warnings.joined().contains("aggregation: mda"))
  }
}
