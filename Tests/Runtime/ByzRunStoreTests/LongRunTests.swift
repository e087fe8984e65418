import ByzMetrics
import ByzModels
import ByzNumerics
import ByzProtocol
import ByzSystem
import ByzTopology
import Foundation
import TestSupport
import Testing

@testable import ByzHistory
@testable import ByzRunStore

/// The files of long runs, and the metrics from them.
@Suite struct LongRunTests {
  private let temporary = TemporaryDirectory()
  private var directory: RunDirectory { RunDirectory(path: temporary["run"]) }

  private func topology(steps: Int) throws -> Topology {
    try Topology(
      yaml: """
        model: {analytic: quadratic, dimension: 1}
        training: {steps: \(steps), evaluate_every: 1}
        servers: {count: 1}
        workers: {count: 2}
        """, file: "test.yaml")
  }

  /// worker-1 is used in even steps only, which a sample of every second step would take for all.
  private func run(_ steps: ClosedRange<Int>, in record: NodeRecord) {
    let workers = [NodeID.worker(0), .worker(1)]
    for step in steps {
      let selected = step.isMultiple(of: 2) ? workers : [.worker(0)]
      record.note(.updated(step: step, parameters: Vector([1]), contributors: workers, selected: Selection(selected)))
      record.note(Evaluation(accuracy: step == 5_001 ? 0.9 : 0.5, loss: 1), step: step)
    }
  }

  private func steps(_ topic: MetricsLine.Topic, in path: String) -> [Int] {
    var reader = TailReader(path: path)
    var steps = [Int]()
    reader.read { if let found = MetricsLine.step(of: $0), found.topic == topic { steps.append(found.step) } }
    return steps
  }

  @Test func theNumberOfKeptStepsIsBounded() {
    for last in [1, 4_095, 4_096, 4_097, 8_192, 100_001] {
      #expect(Thinning.count(upTo: last) == (1...last).count(where: Thinning.keeps))
    }
    #expect(Thinning.count(upTo: 1_000_000_000) == 40_678)
  }

  @Test(arguments: [500, 2_000, 20_002]) func sharesAreExact(steps last: Int) throws {
    let topology = try topology(steps: last)
    let record = try NodeRecord(of: .server(0), in: topology, directory: directory)
    run(1...last, in: record)
    let history = RunHistory(of: topology, in: directory).updated()
    #expect(history.momentumShares.map(\.?.used) == [1, 0.5] && history.momentumShares[1]?.steps == last)
    let kept = (1...last).filter { Thinning.keeps($0) || $0 == last }
    for topic in [MetricsLine.Topic.step, .evaluated] {
      #expect(steps(topic, in: directory.metrics(of: .server(0))) == kept)
    }
    #expect(steps(.step, in: directory.recent(of: .server(0))) == (last > 4_096 ? Array(4_097...last) : []))
    #expect(history.evaluations(\.accuracy).count >= min(last, 512))
  }

  /// The first process is killed after step 9,003, and the second one continues from step 9,000.
  @Test func aResumedRunIsFollowed() throws {
    let topology = try topology(steps: 20_000)
    var history = RunHistory(of: topology, in: directory)
    run(1...9_003, in: try NodeRecord(of: .server(0), in: topology, directory: directory))
    history.update()
    #expect(history.step == 9_003)
    let record = try NodeRecord(of: .server(0), in: topology, directory: directory, isContinued: true)
    record.note(.resumed(step: 9_000, parameters: Vector([1])))
    history.update()
    #expect(history.step == 9_000 && !directory.hasCompletedStep(.server(0)))
    run(9_001...9_001, in: record)
    #expect(directory.hasCompletedStep(.server(0)))
    run(9_002...9_102, in: record)
    _ = try record.finish(.interrupted, reason: nil, traffic: TrafficCounters())
    let summary = build(topology, in: directory, launchedAt: 0)
    #expect(summary.workers.map(\.selected) == [1, 0.5] && summary.bestAccuracy == 0.9)
    #expect(history.updated().momentumShares[0]?.steps == 9_102)
  }

  @Test func aWorkersLinesAreThinned() throws {
    let topology = try topology(steps: 1_000_000)
    let record = try NodeRecord(of: .worker(0), in: topology, directory: directory)
    // Every 128th step is kept here, and every eighth gather.
    for step in 300_000..<303_001 {
      record.note(.nonFinite(step: step))
      record.note(.counted(step: step, [:]))
      record.note(
        .estimated(
          step: step, loss: 1, contributors: step.isMultiple(of: 4) ? [] : [.server(0)],
          distances: step.isMultiple(of: 10) ? [0.5] : []), traffic: { TrafficCounters() })
      record.note(validation: Evaluation(accuracy: 1, loss: 1), step: step + 1)
    }
    _ = try record.finish(.interrupted, reason: nil, traffic: TrafficCounters())
    let text = try String(contentsOfFile: directory.metrics(of: .worker(0)), encoding: .utf8)
    let counts = ["nonfinite", "counted", "sent", "loss", "distances"].map {
      text.ranges(of: "\"\($0)\"").count
    }
    #expect(counts == [3, 3, 25, 62, 38])
    #expect(steps(.evaluated, in: directory.validation(of: .worker(0))).count == 25)
    #expect(directory.lastValidation(of: .worker(0), in: topology)?.step == 303_001)
    #expect(
      RunHistory(of: topology, in: directory).updated().modelShares(of: .worker(0)) == ["server-0": 2_250.0 / 3_001])
  }

  @Test func filesStayWithinTheirBounds() throws {
    try directory.makeDirectory(of: .server(0))
    let full = directory.metrics(of: .server(0))
    let trimmed = directory.recent(of: .server(0))
    let logs = [
      try MetricsLog(path: full, bound: .limit(2_000)), try MetricsLog(path: trimmed, bound: .trimmed(above: 2_000)),
    ]
    var follower = MetricsFollower(TailReader(path: full), recent: TailReader(path: trimmed))
    for step in 1...500 {
      for log in logs { log.write(.adopted(step: step, servers: [])) }
      follower.update()
      #expect(try follower.step == step && UntrustedFile(full).size <= 2_000 && UntrustedFile(trimmed).size <= 2_000)
    }
    #expect(logs[0].missingLines == 500 - steps(.step, in: full).count && logs[1].missingLines == 0)
  }

  @Test(arguments: [
    #""steps":2,"arrived":[3,0],"used":[0,0]"#, #""steps":2,"arrived":[1,0],"used":[2,0]"#, #""steps":-1,"arrived":[]"#,
    #""steps":9223372036854775807,"arrived":[0,0]"#, #""steps":2,"arrived":[-1,0],"used":[-1,0]"#,
  ]) func impossibleCountsAreSkipped(counts: String) throws {
    try directory.makeDirectory(of: .server(0))
    try "{\"seconds\":1,\"omitted\":5,\(counts)}\n".write(
      toFile: directory.metrics(of: .server(0)), atomically: true, encoding: .utf8)
    #expect(RunHistory(of: try topology(steps: 9), in: directory).updated().nodes[.server(0)]?.tallies.values == [:])
  }
}
