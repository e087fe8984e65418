import ByzNumerics
import ByzProtocol
import ByzTopology
import ByzTransport
import Foundation
import TestSupport
import Testing

@testable import ByzHistory
@testable import ByzReport
@testable import ByzRunStore

/// Pulled and rejected models in the summaries of a synchronous run.
@Suite struct SynchronousSummaryTests {
  private let temporary = TemporaryDirectory()
  private var directory: RunDirectory { RunDirectory(path: temporary["run"]) }

  private func topology(_ mode: String = "synchronous", steps: Int = 4) throws -> Topology {
    try Topology(
      yaml: """
        model: {analytic: quadratic, dimension: 1}
        protocol: \(mode)
        training: {steps: \(steps)}
        servers: {count: 5, byzantine: 1}
        workers: {count: 7, byzantine: 2}
        faults: {server-4: reversed, worker-6: random}
        """, file: "test.yaml")
  }

  /// The summary of `id` after these reports and so many sent models.
  private func summary(
    _ id: NodeID, in topology: Topology, _ reports: [Report], modelsSent: Int = 0
  ) throws -> NodeSummary {
    let record = try NodeRecord(of: id, in: topology, directory: directory)
    for report in reports { record.note(report) }
    var traffic = TrafficCounters()
    for _ in 0..<modelsSent { traffic.countSent(.vector(.model, step: 0, Vector([1]))) }
    // Messages that are no models of a step.
    for _ in 0..<7 { traffic.countSent(.vector(.gatherModel, step: 0, Vector([1]))) }
    traffic.countSent(.request(.model, step: 0))
    return try record.finish(.completed, reason: nil, traffic: traffic)
  }

  private func estimate(_ step: Int, _ source: ModelSource) -> Report {
    .estimated(step: step, loss: 1, contributors: [.server(0)], source: source)
  }

  private func rejections(_ models: Int, mean: Double? = nil, largest: Double? = nil) -> NodeSummary.Rejections {
    var rejections = NodeSummary.Rejections()
    rejections.models = models
    rejections.meanExcess = mean
    rejections.maxExcess = largest
    return rejections
  }

  /// A worker completes four steps. The Lipschitz filter rejects models of server-4 at 3 / 2 and 5 / 2 of its bound,
  /// the outliers filter one at 8 / 2.
  private var reports: [Report] {
    [
      .estimated(step: 0, loss: 1, contributors: [.server(0), .server(1), .server(2), .server(3)]),
      .rejected(step: 1, server: .server(4), .lipschitz(value: 3, bound: 2)),
      .rejected(step: 1, server: .server(1), .absent),
      estimate(1, .filtered),
      .rejected(step: 2, server: .server(4), .lipschitz(value: 5, bound: 2)),
      .rejected(step: 2, server: .server(1), .absent),
      estimate(2, .filtered),
      .rejected(step: 3, server: .server(4), .outliers(value: 8, bound: 2)),
      estimate(3, .confirmed),
    ]
  }

  /// A node may repeat steps after all nodes were stopped. Without this, it would count more steps than the run has,
  /// and its summary would be invalid.
  @Test func aRepeatedStepCountsOnce() throws {
    let topology = try topology()
    let all =
      (0..<4).flatMap { [Report.forged(step: $0, samples: 1, areOverheard: true), .nonFinite(step: $0)] } + reports
    let once = try summary(.worker(6), in: topology, all)
    let twice = try summary(.worker(6), in: topology, all + all)
    #expect(once.forged?.overheard == 4)
    #expect(twice.forged?.overheard == 4)
    #expect(try directory.summarize(topology).workers[6].nonfinite == 4)
    #expect(twice.pulled == once.pulled && twice.rejected == once.rejected)
    #expect(twice.objection(of: .worker(6), in: topology) == nil)
  }

  @Test func workersCountPulledAndRejectedModels() throws {
    let topology = try topology()
    let summary = try summary(.worker(0), in: topology, reports)
    #expect(summary.step == 4 && summary.pulled == ["median": 1, "filtered": 2, "confirmed": 1])
    let expected = [
      "server-1": ["absent": rejections(2)],
      "server-4": [
        "lipschitz": rejections(2, mean: 2, largest: 2.5), "outliers": rejections(1, mean: 4, largest: 4),
      ],
    ]
    #expect(summary.rejected == expected)
    #expect(summary.objection(of: .worker(0), in: topology) == nil)
    let read = try #require(directory.readSummary(of: .worker(0), in: topology))
    #expect(read.pulled == summary.pulled && read.rejected == expected)
  }

  @Test func withoutRejectionsTheyAreEmpty() throws {
    let summary = try summary(.worker(0), in: topology(), (0..<4).map { estimate($0, .median) })
    #expect(summary.pulled == ["median": 4, "filtered": 0, "confirmed": 0] && summary.rejected == [:])
  }

  /// Servers do not pull models, and asynchronous workers neither.
  @Test func otherNodesHaveNoSuchCounts() throws {
    let updates = (0..<4).map { step in
      Report.updated(step: step + 1, parameters: Vector([1]), contributors: [.worker(0)], selected: [.worker(0)])
    }
    let server = try summary(.server(0), in: topology(), updates)
    #expect(server.pulled == nil && server.rejected == nil)
    let worker = try summary(.worker(0), in: topology("paper"), reports)
    #expect(worker.pulled == nil && worker.rejected == nil && worker.step == 4)
  }

  @Test func aRejectionCompletesNoStep() throws {
    let record = try NodeRecord(of: .worker(0), in: topology(), directory: directory)
    let refusal = Report.rejected(step: 2, server: .server(1), .absent)
    var looks = 0
    record.note(refusal) {
      looks += 1
      return CPUTime()
    }
    // A rejected model completes no step, and has no time.
    #expect(record.step == 0 && looks == 0)
    let before = try record.finish(.interrupted, reason: nil, traffic: TrafficCounters())
    #expect(before.step == 0 && before.firstStepAt == nil && before.lastStepAt == nil)
    #expect(before.rejected == ["server-1": ["absent": rejections(1)]])
    record.note(estimate(0, .median))
    record.note(.rejected(step: 3, server: .server(1), .absent))
    #expect(record.step == 1)
    let after = try record.finish(.interrupted, reason: nil, traffic: TrafficCounters())
    #expect(after.step == 1 && after.firstStepAt != nil)
    #expect(after.rejected == ["server-1": ["absent": rejections(2)]])
  }

  /// A bound of zero and an infinite value give no ratio. They are not included in the mean.
  @Test func meansOmitMissingExcesses() {
    var counted = NodeSummary.Rejections()
    counted.add(.outliers(value: 1, bound: 0))
    counted.add(.outliers(value: .infinity, bound: 1))
    #expect(counted.models == 2 && counted.meanExcess == nil && counted.maxExcess == nil)
    counted.add(.outliers(value: 4, bound: 1))
    counted.add(.outliers(value: 6, bound: 1))
    #expect(counted.models == 4 && counted.meanExcess == 5 && counted.maxExcess == 6)
  }

  /// Forty steps; servers send 40, 41, 39, 40, and the faulty one 80 models. Workers 0 to 2 take a median in 10 steps
  /// and filtered models in 30, workers 3 to 5 a median and confirmed models in 20 each, the faulty one only confirmed
  /// ones.
  @Test func theSummaryHasTheSourcesOfModels() throws {
    let topology = try topology(steps: 40)
    for (server, models) in [40, 41, 39, 40, 80].enumerated() {
      let updates = (0..<40).map { step in
        Report.updated(step: step + 1, parameters: Vector([1]), contributors: [.worker(0)], selected: [.worker(0)])
      }
      _ = try summary(.server(server), in: topology, updates, modelsSent: models)
    }
    let lipschitz = (0..<20).map { Report.rejected(step: $0, server: .server(4), .lipschitz(value: 3.6, bound: 2)) }
    // 2 and 4 times the bound.
    let outliers = (20..<30).map { step in
      Report.rejected(step: step, server: .server(4), .outliers(value: step % 2 == 0 ? 2 : 4, bound: 1))
    }
    let refused: [Int: [Report]] = [
      1: [.rejected(step: 7, server: .server(3), .absent)],
      2: lipschitz + outliers + [.rejected(step: 30, server: .server(4), .absent)],
    ]
    for worker in 0..<7 {
      let estimates = (0..<40).map { step in
        let source: ModelSource =
          switch worker {
          case 0..<3: step < 10 ? .median : .filtered
          case 3..<6: step < 20 ? .median : .confirmed
          default: .confirmed
          }
        return estimate(step, source)
      }
      _ = try summary(.worker(worker), in: topology, (refused[worker] ?? []) + estimates)
    }
    let run = build(topology, in: directory, launchedAt: 0)
    // (40 + 41 + 39 + 40 + 80) / 40
    #expect(run.steps == 40 && run.modelsPerStep == 6)
    // Honest workers have 6 * 40 steps: 3 * 10 + 3 * 20, 3 * 30, and 3 * 20.
    #expect(run.pulled == ["median": 0.375, "filtered": 0.375, "confirmed": 0.25])
    #expect(run.workers[6].pulled == ["median": 0, "filtered": 0, "confirmed": 40])
    #expect(run.workers[2].rejected?["server-4"]?["lipschitz"]?.models == 20 && run.workers[0].rejected == [:])
    let expected: [String] = [
      "6.00 models sent per step; honest workers used 25.0 % confirmed, 37.5 % filtered and 37.5 % median models",
      "worker-1 rejected 1 model of server-3: 1 late",
      "worker-2 rejected 31 models of server-4: 1 late, "
        + "20 Lipschitz (1.8 times the bound on average), 10 outliers (3 times the bound on average)",
    ]
    #expect(run.counterLines == expected)
  }

  // MARK: Invalid summaries

  @Test(
    arguments: [
      ([:], true), (["median": 40], true), (["median": 1, "filtered": 39, "confirmed": 0], true),
      (["median": 41], false), (["filtered": -1], false), (["confirmed": .max], false), (["guessed": 1], false),
      (["": 0], false), (["Median": 1], false),
    ] as [([String: Int], Bool)])
  func impossiblePulls(pulled: [String: Int], isPossible: Bool) throws {
    let topology = try topology(steps: 40)
    var summary = try summary(.worker(0), in: topology, (0..<40).map { estimate($0, .median) })
    #expect(summary.objection(of: .worker(0), in: topology) == nil)
    summary.pulled = pulled
    #expect(summary.objection(of: .worker(0), in: topology) == (isPossible ? nil : "its pulls"))
  }

  /// What is wrong with a worker's summary that contains these rejections besides valid ones.
  private func objection(_ server: String, _ reason: String, _ rejections: NodeSummary.Rejections) throws -> String? {
    let topology = try topology(steps: 40)
    var summary = try summary(.worker(0), in: topology, (0..<40).map { estimate($0, .median) })
    summary.rejected = ["server-1": ["absent": self.rejections(1)]]
    #expect(summary.objection(of: .worker(0), in: topology) == nil)
    summary.rejected?[server] = [reason: rejections]
    return summary.objection(of: .worker(0), in: topology)
  }

  @Test(
    arguments: [
      ("server-4", "lipschitz", 40, true), ("server-0", "absent", 0, true), ("server-5", "absent", 1, false),
      ("server-04", "absent", 1, false), ("", "absent", 1, false), ("server-4", "", 1, false),
      ("server-4", "\u{1B}[2J", 1, false), ("server-4", "absent", -1, false), ("server-4", "absent", .max, false),
    ] as [(String, String, Int, Bool)])
  func impossibleRejections(server: String, reason: String, models: Int, isPossible: Bool) throws {
    #expect(try objection(server, reason, rejections(models)) == (isPossible ? nil : "its rejections"))
  }

  @Test(
    arguments: [
      (0, true), (0.5, true), (1e6, true), (-0.5, false), (1e301, false), (.infinity, false), (-.infinity, false),
      (.nan, false),
    ] as [(Double, Bool)])
  func impossibleExcesses(excess: Double, isPossible: Bool) throws {
    let expected = isPossible ? nil : "its rejections"
    #expect(try objection("server-4", "outliers", rejections(1, mean: excess, largest: 2)) == expected)
    #expect(try objection("server-4", "outliers", rejections(1, mean: 1, largest: excess)) == expected)
  }
}
