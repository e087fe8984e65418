import ByzNumerics
import ByzProtocol
import Testing

@testable import ByzSimulation

/// While Delta holds, no step may miss an honest node.
@Suite struct SynchronyInvariantTests {
  /// Expects violations for `missed` if Delta holds, and none otherwise.
  private func expect(_ missed: [NodeID], _ watch: (_ holdsDelta: Bool) -> CheckedRun) {
    let run = watch(true)
    #expect(run.reported == Array(repeating: .synchrony, count: missed.count))
    for (node, violation) in zip(missed, run.checker.violations) {
      #expect(violation.message.contains("of \(node), which is honest"))
    }
    #expect(watch(false).reported == [])
  }

  private static let updates: [(faulty: Set<NodeID>, contributors: [NodeID], missed: [NodeID])] = [
    ([], workers(0, 1, 2, 3), []), ([], workers(0, 1, 2), workers(3)), ([], workers(0, 2, 3), workers(1)),
    ([.worker(3)], workers(0, 1, 2), []), ([.worker(3)], workers(0, 1, 3), workers(2)),
  ]

  @Test(arguments: updates)
  func updatesMissNoHonestWorker(faulty: Set<NodeID>, contributors: [NodeID], missed: [NodeID]) {
    expect(missed) { holdsDelta in
      var run = CheckedRun(faulty: faulty, in: .synchronous, holdsDelta: holdsDelta)
      run.accepts(.server(0), .momentum, 0, from: contributors)
      run.updates(.server(0), to: 1, 1, with: contributors)
      return run
    }
  }

  private static let estimates: [(faulty: Set<NodeID>, contributors: [NodeID], missed: [NodeID])] = [
    ([], servers(0, 1, 2, 3, 4), []), ([], servers(0, 1, 2, 3), servers(4)),
    ([.server(4)], servers(0, 1, 2, 3), []), ([.server(4)], servers(0, 1, 3, 4), servers(2)),
  ]

  @Test(arguments: estimates)
  func mediansMissNoHonestServer(faulty: Set<NodeID>, contributors: [NodeID], missed: [NodeID]) {
    expect(missed) { holdsDelta in
      var run = CheckedRun(faulty: faulty, in: .synchronous, holdsDelta: holdsDelta)
      run.accepts(.worker(0), .model, 0, from: contributors)
      run.computes(.worker(0), 0, at: 0)
      run.estimates(.worker(0), 0, with: contributors)
      return run
    }
  }

  private static let gathers: [(faulty: Set<NodeID>, others: [NodeID], missed: [NodeID])] = [
    ([], servers(1, 2, 3, 4), []), ([], servers(1, 2, 3), servers(4)), ([.server(4)], servers(1, 2, 3), []),
    ([.server(4)], servers(1, 3, 4), servers(2)),
  ]

  /// A server's own model always counts. The only worker that takes no part is faulty.
  @Test(arguments: gathers)
  func gathersMissNoHonestServer(faulty: Set<NodeID>, others: [NodeID], missed: [NodeID]) {
    expect(missed) { holdsDelta in
      var run = CheckedRun(faulty: faulty.union(workers(3)), in: .synchronous, holdsDelta: holdsDelta)
      run.advances(.server(0), to: 1, 1)
      run.accepts(.server(0), .gatherModel, 1, from: others)
      run.advances(.server(0), to: 2, 1)
      return run
    }
  }

  /// A single server's model is enough.
  @Test(arguments: [ModelSource.filtered, .confirmed]) func aPulledModelNeedsNoOtherServer(source: ModelSource) {
    expect([]) { holdsDelta in
      var run = CheckedRun(in: .synchronous, holdsDelta: holdsDelta)
      run.accepts(.worker(0), .model, 0, from: servers(3))
      run.computes(.worker(0), 0, at: 0)
      run.estimates(.worker(0), 0, with: servers(3), as: source)
      return run
    }
  }

  @Test func asynchronousRunsMayMissHonestNodes() {
    var run = CheckedRun()
    run.advances(.server(0), to: 1, 1)
    run.accepts(.worker(0), .model, 0, from: servers(0, 1, 2, 3))
    run.estimates(.worker(0), 0, with: servers(0, 1, 2, 3))
    #expect(run.reported == [])
  }
}

/// 1 of 3 servers may be Byzantine (quorum 2) and 2 of 5 workers (quorum 3). Servers 0 and 1 are honest and have
/// reached step 1 with 1 and 2.
@Suite struct FewServersTests {
  private func afterStepOne(holdsDelta: Bool) -> CheckedRun {
    var run = CheckedRun(
      faulty: Set(servers(2) + workers(3, 4)), in: .synchronous,
      quorums: Quorums(servers: (3, 1), workers: (5, 2), in: .synchronous), holdsDelta: holdsDelta)
    for (server, value) in [(0, 1), (1, 2)] as [(Int, Float)] { run.advances(.server(server), to: 1, value) }
    return run
  }

  /// If one of two servers is faulty, the result may be anything, unless all honest vectors arrive in time.
  @Test(arguments: [(1, false), (2, false), (1.5, false), (0.99, true), (2.01, true)] as [(Float, Bool)])
  func valuesLieBetweenHonestOnesWhileDeltaHolds(value: Float, isOutside: Bool) {
    for holdsDelta in [true, false] {
      let expected: [Violation.Invariant] = isOutside && holdsDelta ? [.range] : []
      var estimating = afterStepOne(holdsDelta: holdsDelta)
      estimating.accepts(.worker(0), .model, 1, from: servers(0, 1))
      estimating.computes(.worker(0), 1, at: value)
      estimating.estimates(.worker(0), 1, with: servers(0, 1))
      #expect(estimating.reported == expected)
      var sending = afterStepOne(holdsDelta: holdsDelta)
      sending.sends(.server(0), .model, 1, value)
      #expect(sending.reported == expected)
      var gathering = afterStepOne(holdsDelta: holdsDelta)
      for (server, model) in [(0, 1), (1, 2)] as [(Int, Float)] {
        gathering.sends(.server(server), .gatherModel, 1, model)
      }
      gathering.accepts(.server(0), .gatherModel, 1, from: servers(1))
      gathering.advances(.server(0), to: 2, value)
      #expect(gathering.reported == expected)
    }
  }

  /// Two other models are enough to catch up. While Delta holds, no server has to. Otherwise the result may be
  /// anything.
  @Test(arguments: [1.5, 99] as [Float]) func catchingUpViolatesDelta(value: Float) {
    for holdsDelta in [true, false] {
      var run = afterStepOne(holdsDelta: holdsDelta)
      run.accepts(.server(0), .model, 3, from: servers(1, 2))
      run.adopts(.server(0), 3, value, from: servers(1, 2))
      #expect(run.reported == (holdsDelta ? [.synchrony] : []))
    }
    var alone = afterStepOne(holdsDelta: false)
    alone.accepts(.server(0), .model, 3, from: servers(1))
    alone.adopts(.server(0), 3, value, from: servers(1))
    #expect(alone.reported == [.quorum])
  }
}

/// The model at which a worker of a synchronous run computes its gradient. Honest servers have reached step 1 with 1,
/// 2 and 4, and a faulty one sends 9.
@Suite struct PulledModelTests {
  private var afterStepOne: CheckedRun {
    var run = CheckedRun(faulty: [.server(4)], in: .synchronous)
    for (server, value) in [(0, 1), (1, 2), (2, 4)] as [(Int, Float)] { run.advances(.server(server), to: 1, value) }
    run.accepts(.worker(0), .model, 1, from: servers(0, 1, 2, 4))
    return run
  }

  @Test(
    arguments: [(1, []), (2, []), (4, []), (1.5, [.range]), (9, [.range]), (0, [.range])]
      as [(Float, [Violation.Invariant])])
  func confirmedModelsAreThoseOfHonestServers(value: Float, expected: [Violation.Invariant]) {
    var run = afterStepOne
    run.computes(.worker(0), 1, at: value)
    run.estimates(.worker(0), 1, with: servers(4), as: .confirmed)
    #expect(run.reported == expected)
    #expect(run.checker.violations.allSatisfy { $0.node == .worker(0) && $0.message.contains("confirmed") })
  }

  @Test(arguments: [(0, []), (-0.0, [.range]), (1, [.range])] as [(Float, [Violation.Invariant])])
  func theInitialModelIsKnown(value: Float, expected: [Violation.Invariant]) {
    var run = afterStepOne
    run.accepts(.worker(0), .model, 0, from: servers(0))
    run.computes(.worker(0), 0, at: value)
    run.estimates(.worker(0), 0, with: servers(0), as: .confirmed)
    #expect(run.reported == expected)
  }

  /// A model that the worker first rejected needs no second gradient when another server sends it, too.
  @Test func anyGradientOfTheStepMayBeThatOfTheConfirmedModel() {
    var run = afterStepOne
    for value in [2, 9] as [Float] { run.computes(.worker(0), 1, at: value) }
    run.estimates(.worker(0), 1, with: servers(1, 4), as: .confirmed)
    #expect(run.reported == [])
    // Gradients of earlier steps do not count.
    run.accepts(.server(0), .gatherModel, 1, from: servers(1, 2, 4))
    run.advances(.server(0), to: 2, 2)
    run.accepts(.worker(0), .model, 2, from: servers(0))
    run.computes(.worker(0), 2, at: 9)
    run.estimates(.worker(0), 2, with: servers(0), as: .confirmed)
    #expect(run.reported == [.range])
  }

  /// Filters guarantee nothing. A median is still checked.
  @Test(arguments: [1, 1.5, 4, 4.5, 9, 1e30] as [Float]) func filteredModelsHaveNoRange(value: Float) {
    var run = afterStepOne
    run.computes(.worker(0), 1, at: value)
    run.estimates(.worker(0), 1, with: servers(4), as: .filtered)
    #expect(run.reported == [])
    var other = afterStepOne
    other.computes(.worker(0), 1, at: value)
    other.estimates(.worker(0), 1, with: servers(0, 1, 2, 4))
    #expect(other.reported == (value > 4 ? [.range] : []))
  }

  private static let contributors: [(contributors: [NodeID], source: ModelSource, expected: [Violation.Invariant])] = [
    (servers(0), .filtered, []), (servers(0), .confirmed, []), (servers(0), .median, [.quorum]),
    (servers(0, 1, 2), .median, [.quorum]), (servers(0, 1, 2, 4), .median, []), (servers(0, 1), .confirmed, []),
    ([], .filtered, [.quorum]), ([], .confirmed, [.quorum]), (servers(0, 0), .confirmed, [.quorum]),
    // Server 3 has not sent one.
    (servers(3), .filtered, [.quorum]), (servers(3), .confirmed, [.quorum]),
  ]

  @Test(arguments: contributors)
  func oneContributorIsEnoughUnlessItIsAMedian(
    contributors: [NodeID], source: ModelSource, expected: [Violation.Invariant]
  ) {
    var run = afterStepOne
    run.computes(.worker(0), 1, at: 1)
    run.estimates(.worker(0), 1, with: contributors, as: source)
    #expect(run.reported == expected)
  }

  /// The worker continues with another model.
  @Test func aRejectedModelDoesNotCompleteAStep() {
    var run = afterStepOne
    for _ in 0..<2 { run.does(.worker(0), .report(.rejected(step: 1, server: .server(4), .absent))) }
    run.computes(.worker(0), 1, at: 1)
    run.estimates(.worker(0), 1, with: servers(0), as: .filtered)
    #expect(run.reported == [])
  }

  /// The worker may wait for each of five servers, and twice for the rest of a quorum: 5 ms each time, and 1 ms
  /// more.
  @Test(arguments: [(53_000, []), (53_001, [.progress])] as [(Int, [Violation.Invariant])])
  func aWorkerMayTryOneServerAfterTheOther(time: Int, expected: [Violation.Invariant]) {
    var run = CheckedRun(in: .synchronous)
    run.accepts(.worker(0), .model, 0, from: servers(0, 1, 2, 3))
    for time in [10_000, time] { run.settles(.worker(0), atMicroseconds: time) }
    #expect(run.reported == expected)
  }
}
