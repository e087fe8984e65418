import ByzAggregation
import Testing

@testable import ByzProtocol

/// How long nodes wait for vectors after the quorum.
@Suite struct DelayTests {
  @Test func thePartsOfAWaitPassOneByOne() {
    var wait = QuorumWait(.momentum, step: 4, round: 4, graceInParts: [10, 10, 20])
    let failureDetector = FailureDetector(of: [.worker(0), .worker(1), .worker(2)], in: .synchronous)
    /// The lengths of the timers that the wait starts; nil if it is over.
    func timers(with present: [NodeID] = [.worker(0), .worker(1)]) -> [Int]? {
      wait.awaitOthers(than: present, by: failureDetector, at: .zero)?.compactMap { action in
        if case .schedule(_, let milliseconds) = action { milliseconds } else { nil }
      }
    }
    #expect(timers(with: [.worker(0), .worker(1), .worker(2)]) == nil)
    for (passed, milliseconds) in [10, 10, 20].enumerated() {
      #expect(timers() == [milliseconds])
      #expect(wait.passed == passed)
      wait.end(.grace(.momentum, step: 3))
      #expect(timers() == [])
      wait.end(.grace(.momentum, step: 4))
    }
    #expect(timers() == nil)
  }

  // MARK: The grace period

  /// How many milliseconds a node waits for the other vectors if its quorum arrives `quorumMilliseconds` after the step
  /// begins.
  private func grace(
    _ kind: VectorKind, quorumMilliseconds: Double, configured: Int = 1_000, in mode: ProtocolKind = .paper
  ) -> Int? {
    let configuration = ProtocolConfiguration(
      quorums: Quorums(servers: (5, 1), workers: (7, 2)),
      training: TrainingParameters(
        steps: 10, gatherEvery: 2, learningRate: LearningRate(initial: 1), momentum: nil),
      settings: ProtocolSettings(
        kind: mode, graceMilliseconds: configured, deltaMilliseconds: 60),
      rule: MinimumDiameterAveraging(), dimension: 1)
    var policy = WaitPolicy(configuration)
    let start = Duration.seconds(30)
    policy.beginStep(at: start)
    var wait = policy.wait(for: kind, step: 3)
    let failureDetector = FailureDetector(of: [.server(0), .server(1)], in: mode)
    var total = 0
    let now = start + .milliseconds(quorumMilliseconds)
    while let actions = wait.awaitOthers(than: [.server(0)], by: failureDetector, at: now) {
      guard case .schedule(let timer, let milliseconds)? = actions.first else { return nil }
      total += milliseconds
      wait.end(timer)
    }
    return total
  }

  @Test(
    arguments: [(6, 2, 1), (20, 5, 3), (100, 25, 13), (2_000, 500, 250), (9_000, 1_000, 1_000), (0.5, 1, 1)]
      as [(Double, Int, Int)])
  func theGracePeriodIsAShareOfTheStep(quorumMilliseconds: Double, momentums: Int, models: Int) {
    #expect(grace(.momentum, quorumMilliseconds: quorumMilliseconds) == momentums)
    #expect(grace(.model, quorumMilliseconds: quorumMilliseconds) == models)
    #expect(grace(.gatherModel, quorumMilliseconds: quorumMilliseconds) == models)
  }

  @Test func pausesBetweenRequestsDoubleWithinAStep() {
    let expected = [100, 100, 200, 400, 400]
    let configuration = ProtocolConfiguration(
      quorums: Quorums(servers: (5, 1), workers: (7, 2)),
      training: TrainingParameters(
        steps: 10, gatherEvery: 2, learningRate: LearningRate(initial: 1), momentum: nil),
      settings: ProtocolSettings(kind: .paper, retryMilliseconds: 100),
      rule: MinimumDiameterAveraging(), dimension: 1)
    var policy = WaitPolicy(configuration)
    for step in 0..<5 { policy.beginStep(at: .milliseconds(10 * step)) }
    var now = Duration.milliseconds(40)
    for step in 4...5 {
      let wait = policy.wait(for: .model, step: step)
      var pauses: [Int] = []
      while pauses.count < expected.count, case .schedule(_, let pause) = policy.scheduleRetry(of: wait, at: now) {
        pauses.append(pause)
        now += .milliseconds(pause)
      }
      #expect(pauses == expected, "step \(step)")
      policy.beginStep(at: now)
    }
  }

  @Test func aTopologyCanSwitchTheGracePeriodOff() {
    #expect(grace(.momentum, quorumMilliseconds: 6, configured: 0) == 0)
  }

  @Test func inASynchronousRunTheGracePeriodIsAtLeastDelta() {
    let mode = ProtocolKind.synchronous
    #expect(grace(.momentum, quorumMilliseconds: 20, in: mode) == 60)
    #expect(grace(.momentum, quorumMilliseconds: 1_000, in: mode) == 1_000)
  }

  @Test func aStepIsLateWhenItTakesTwiceAsLongAsUsual() {
    var policy = WaitPolicy(
      ProtocolConfiguration(
        quorums: Quorums(servers: (5, 1), workers: (7, 2)),
        training: TrainingParameters(
          steps: 10, gatherEvery: 2, learningRate: LearningRate(initial: 1), momentum: nil),
        settings: ProtocolSettings(), rule: MinimumDiameterAveraging(), dimension: 1))
    // There is no earlier step to compare with.
    #expect(policy.isLate(at: .milliseconds(1)))
    // A link was lost in the third step.
    for start in [1, 101, 201, 9_201, 9_301] { policy.beginStep(at: .milliseconds(start)) }
    #expect(!policy.isLate(at: .milliseconds(9_500)))
    #expect(policy.isLate(at: .milliseconds(9_501)))
  }

  // MARK: Suspected peers

  @Test func inASynchronousRunAllNodesWaitAgainInTheSameRounds() {
    let here = NodeID.worker(0)
    let silent = NodeID.worker(1)
    var failureDetector = FailureDetector(of: [here, silent], in: .synchronous)
    for round in 1...3 {
      #expect(failureDetector.expectsMore(than: [here], in: round))
      failureDetector.record(present: [here])
    }
    let waited = (4...100).filter { round in
      defer { failureDetector.record(present: [here]) }
      return failureDetector.expectsMore(than: [here], in: round)
    }
    // These rounds do not depend on when the third miss was.
    #expect(waited == [32, 64, 96])
    failureDetector.record(present: [here, silent])
    #expect(failureDetector.expectsMore(than: [here], in: 101))
    #expect(!failureDetector.isSuspected(silent, in: 101))
  }

  /// A peer that needs the grace period in the other rounds is worth waiting for.
  @Test(arguments: [true, false]) func aPeerThatMissesEverySecondRound(isEarly: Bool) {
    let here = NodeID.worker(0)
    let other = NodeID.worker(1)
    var failureDetector = FailureDetector(of: [here, other], in: .paper)
    var waits = 0
    for _ in 1...200 {
      if failureDetector.expectsMore(than: [here], in: 0) { waits += 1 }
      failureDetector.record(present: [here])
      failureDetector.record(present: [here, other]) { _ in isEarly }
    }
    #expect(isEarly ? waits < 20 : waits == 200)
  }

  @Test func inAnAsynchronousRunTheRoundDoesNotMatter() {
    let here = NodeID.worker(0)
    let silent = NodeID.worker(1)
    var failureDetector = FailureDetector(of: [here, silent], in: .paper)
    var waited: [Int] = []
    for round in 1...200 {
      if failureDetector.expectsMore(than: [here], in: 0) { waited.append(round) }
      failureDetector.record(present: [here])
    }
    // After the third miss and each later one, the peer is suspected for 1, 2, 4, ... rounds, at most 32.
    #expect(waited == [1, 2, 3, 5, 8, 13, 22, 39, 72, 105, 138, 171])
  }
}
