import ByzNumerics
import ByzProtocol
import ByzReport
import ByzTopology
import Foundation
import TestSupport
import Testing

@testable import ByzHistory
@testable import ByzRunStore

/// What the records say about restarts.
@Suite struct RecoverySummaryTests {
  private let temporary = TemporaryDirectory()
  private var directory: RunDirectory { RunDirectory(path: temporary["run"]) }
  private let model = Vector([1])
  private let topology: Topology

  init() throws {
    topology = try Topology(
      yaml: """
        model: {analytic: quadratic, dimension: 1}
        training: {steps: 9}
        servers: {count: 5, byzantine: 1}
        workers: {count: 4, byzantine: 1}
        """, file: "test.yaml")
  }

  /// A new process of a server, which resumes from the first of `steps` and computes the others.
  @discardableResult private func run(_ index: Int, _ steps: ClosedRange<Int>, in other: Topology? = nil) throws
    -> NodeRecord
  {
    let record = try NodeRecord(of: .server(index), in: other ?? topology, directory: directory)
    record.note(.resumed(step: steps.lowerBound, parameters: model))
    for step in steps.dropFirst() {
      record.note(.updated(step: step, parameters: model, contributors: [], selected: []))
    }
    return record
  }

  @Test func repeatedStepsAreCountedOverAllProcesses() throws {
    for index in 0..<5 {
      for steps in [0...6, 2...2, 2...3, 2...9] { try run(index, steps) }
    }
    // Step 3, and then steps 3 to 6.
    #expect(try directory.summarize(topology).recovery?.repeatedSteps == 5)
  }

  @Test(arguments: [0, 1, 5]) func oneServerCanNeitherInventGenerationsNorBlameANode(count: Int) throws {
    for index in 0..<4 {
      let record = try run(index, 0...4)
      for number in 0..<count { record.note(generation: number + 1, claimants: [.worker(3)]) }
    }
    let liar = try run(4, 0...9)
    for number in 1...50 { liar.note(generation: number, claimants: [.worker(0)]) }
    let summary = try directory.summarize(topology)
    #expect(summary.recovery?.generations ?? 0 == count)
    #expect(summary.warnings.contains { $0.contains("most often by worker-3 (") } == (count == 5))
    let page = ReportPage([RunHistory(of: topology, in: directory).updated()]).page
    for text in [summary.text(directory: directory).unwrapped, page] {
      #expect(
        text.contains(
          "1 began at step 4; a restart was claimed by worker-3, worker-0 (only according to server-4)")
          == (count > 0))
    }
  }

  @Test func anotherTopologyChangesNoResultBeforeItsFirstStep() throws {
    _ = try run(0, 0...9).finish(.completed, reason: nil, traffic: TrafficCounters())
    let other = topology.with { $0.training.gatherEvery += 1 }
    _ = try run(0, 5...5, in: other).finish(.interrupted, reason: nil, traffic: TrafficCounters())
    #expect(directory.hasCompleted(.server(0), in: topology))
    try run(0, 5...6, in: other)
    #expect(!directory.hasCompleted(.server(0), in: topology))
  }

  @Test func theSummaryWarnsOfAnotherCertifiedModel() throws {
    let warning = OperatorWarning.otherCertificate(at: .server(1)).description
    let record = try run(0, 0...9)
    record.note(warnings: [warning])
    _ = try record.finish(.completed, reason: nil, traffic: TrafficCounters())
    let warnings = try directory.summarize(topology).warnings
    #expect(warnings.contains { $0.hasSuffix("server-0: \(warning)") })
  }
}
