import ByzAggregation
import ByzNumerics
import Testing

@testable import ByzProtocol

/// A server's counts of the workers' momentums.
@Suite struct ArrivalCounterTests {
  private func milliseconds(_ count: Int) -> Duration { .milliseconds(count) }

  @Test func eachStepCountsOnce() throws {
    var arrivals = ArrivalCounter(workers: Group(count: 4, byzantine: 0))
    #expect(arrivals.counts == nil)
    for step in 0..<10 {
      let start = 100 * step
      arrivals.begin(step, at: milliseconds(start))
      for worker in 0..<4 { arrivals.modelSent(of: step, to: .worker(worker), at: milliseconds(start)) }
      // The momentum of worker-3 arrives after the next step has started.
      if step > 0 {
        arrivals.receive(step - 1, from: .worker(3), at: milliseconds(start + 30), isQuorumComplete: false)
      }
      arrivals.receive(step, from: .worker(0), at: milliseconds(start + 60), isQuorumComplete: false)
      arrivals.receive(step, from: .worker(1), at: milliseconds(start + 70), isQuorumComplete: false)
      arrivals.receive(step, from: .worker(2), at: milliseconds(start + 80), isQuorumComplete: true)
      arrivals.aggregate(
        step, [.worker(0), .worker(1), .worker(2)],
        selected: Selection([.worker(0), .worker(1)], weights: [1, step % 2 == 0 ? 0.07 : 0.93]),
        at: milliseconds(start + 90))
      // A repeated momentum is not a late one.
      arrivals.receive(step, from: .worker(0), at: milliseconds(start + 95), isQuorumComplete: false)
    }
    let found = try #require(arrivals.counts)
    let counts = (0..<4).compactMap { found[.worker($0)] }
    #expect(counts.allSatisfy { $0.steps == 10 })
    #expect(counts.allSatisfy { $0.isPossible(in: 10) })
    #expect(counts.map(\.early) == [10, 10, 0, 0])
    #expect(counts.map(\.grace) == [0, 0, 10, 0])
    #expect(counts.map(\.late) == [0, 0, 0, 9])
    #expect(counts.map(\.used) == [10, 5, 0, 0])
    // worker-3 begins each step 30 ms after it has got the model.
    #expect(counts.map(\.neededMicroseconds) == [60_000, 70_000, 80_000, 100_000])
    // The median of 0, 0, 5 and 10, the upper one.
    #expect(counts.map(\.medianUsed) == [5, 5, 5, 5])
  }

  /// A server that fell behind did not aggregate the steps that it jumped over, so momentums of these steps are not
  /// late.
  @Test func stepsThatTheServerJumpedOverDoNotCount() throws {
    var arrivals = ArrivalCounter(workers: Group(count: 1, byzantine: 0))
    for step in [0, 1, 50, 51] {
      arrivals.begin(step, at: .zero)
      arrivals.aggregate(step, [], selected: [], at: .zero)
    }
    for step in [0, 30, 49, 50, 50, 51, 52] {
      arrivals.receive(step, from: .worker(0), at: .zero, isQuorumComplete: false)
    }
    let counts = try #require(arrivals.counts?[.worker(0)])
    #expect(counts.steps == 4)
    #expect(counts.late == 2)
    #expect(counts.neededMicroseconds == 0)
  }
}

/// What a worker reports when servers send counts of its momentums.
@Suite struct ReceivedCountsTests {
  private func counts(_ steps: Int, early: Int, late: Int = 0, used: Int = 0) -> MomentumCounts {
    var counts = MomentumCounts()
    counts.steps = steps
    counts.early = early
    counts.late = late
    counts.used = Double(used)
    return counts
  }

  private func configuration(dimension: Int = 1) -> ProtocolConfiguration {
    ProtocolConfiguration(
      quorums: Quorums(servers: (5, 1), workers: (4, 1)),
      training: TrainingParameters(steps: 100, gatherEvery: 10, learningRate: LearningRate(initial: 1), momentum: nil),
      settings: ProtocolSettings(), rule: MinimumDiameterAveraging(), dimension: dimension)
  }

  /// The worker's reports after servers sent it `received`, one after the other.
  private func reports(_ received: [MomentumCounts]) -> [MomentumCounts] {
    var worker = WorkerMachine(2, configuration())
    _ = worker.handle(.start, at: .zero)
    return received.enumerated().flatMap { index, counts in
      worker.handle(.received(.counts(counts), from: .server(index % 5)), at: .zero).compactMap { action in
        if case .report(.counted(_, let counts)) = action { counts[.worker(2)] } else { nil }
      }
    }
  }

  @Test(arguments: 0..<5) func oneByzantineServerChangesNothing(at index: Int) {
    for wrong in [counts(100, early: 100, used: 100), counts(100, early: 0, late: 100), counts(1, early: 0)] {
      var received = [7, 8, 7, 8].map { counts(20, early: $0, late: 10, used: $0 - 5) }
      received.insert(wrong, at: index)
      let found = reports(received)
      #expect(!found.isEmpty)
      for counts in found {
        #expect(counts.steps == 20, "\(counts)")
        #expect(7...8 ~= counts.early, "\(counts)")
        #expect(counts.late == 10, "\(counts)")
        #expect(2...3 ~= counts.used, "\(counts)")
      }
    }
  }

  /// Two honest servers have sent their newest counts, and two not yet.
  @Test func aByzantineServerCannotMixOldCountsWithNewOnes() {
    let honest = [10, 10, 20, 20].map { counts($0, early: $0, used: $0 / 2) }
    let lowered = MomentumCounts(medianOf: honest + [counts(20, early: 0)])
    #expect(lowered == counts(20, early: 20, used: 10))
    let raised = MomentumCounts(medianOf: honest + [counts(10, early: 10, used: 10)])
    #expect(raised == counts(10, early: 10, used: 5))
  }

  @Test func aByzantineServerCannotHideAWorkerThatIsEarlyAtOnlySomeServers() {
    let early = counts(20, early: 20, used: 20)
    var inGrace = counts(20, early: 0, used: 20)
    inGrace.grace = 20
    let median = MomentumCounts(medianOf: [early, early, inGrace, inGrace, counts(20, early: 0)])
    #expect(median.inTime == 20)
    #expect(median.used == 20)
  }

  @Test func tooFewCountsAreNotReported() {
    #expect(reports(Array(repeating: counts(20, early: 20), count: 2)).isEmpty)
  }

  /// Restarted servers count from zero, and the worker reports that immediately.
  @Test func countsStartAgainAfterARestart() {
    let received =
      Array(repeating: counts(400, early: 390), count: 5) + Array(repeating: counts(10, early: 10), count: 5)
    let found = reports(received)
    #expect(found.first?.steps == 400, "\(found)")
    #expect(found.last?.steps == 10, "\(found)")
    #expect(found.last?.early == 10, "\(found)")
  }

  /// A server sends each worker the counts of its own momentums after each gather and at the end.
  @Test func serversSendCountsAfterGathers() throws {
    let configuration = configuration()
    var server = ServerMachine(0, configuration, model: Vector([0]))
    var received: [NodeID: [MomentumCounts]] = [:]
    func note(_ actions: [Action]) {
      for case .send(.counts(let counts), let receivers) in actions {
        for receiver in receivers { received[receiver, default: []].append(counts) }
      }
    }
    note(server.handle(.start, at: .zero))
    for step in 0..<100 {
      for worker in 0..<3 {
        note(server.handle(.received(.vector(.momentum, step: step, Vector([0])), from: .worker(worker)), at: .zero))
      }
      note(server.handle(.timer(.grace(.momentum, step: step)), at: .zero))
      guard configuration.gathers(after: step) else { continue }
      for other in 1..<5 {
        note(server.handle(.received(.vector(.gatherModel, step: step, Vector([0])), from: .server(other)), at: .zero))
      }
    }
    #expect(received.count == 4)
    #expect(received.values.allSatisfy { $0.map(\.steps) == [3] + stride(from: 10, through: 100, by: 10) })
    #expect(received[.worker(0)]?.last?.early == 100)
    #expect(received[.worker(3)]?.last?.inTime == 0)
  }
}
