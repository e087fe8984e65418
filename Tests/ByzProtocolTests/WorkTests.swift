import ByzAggregation
import ByzNumerics
import Testing

@testable import ByzProtocol

@Suite struct WorkTests {
  @Test func theBatchShrinksFirst() {
    let full = WorkSize(batch: 32, localSteps: 10)
    #expect(full.reduced(to: 1) == full)
    #expect(full.reduced(to: 0.5) == WorkSize(batch: 16, localSteps: 10))
    #expect(full.reduced(to: 0.025) == WorkSize(batch: 2, localSteps: 4))
    #expect(full.reduced(to: 1e-6) == WorkSize(batch: 2, localSteps: 1))
    #expect(WorkSize(batch: 1, localSteps: 100).reduced(to: 0.29) == WorkSize(batch: 1, localSteps: 29))
  }

  @Test(arguments: [WorkSize(batch: 32, localSteps: 10), WorkSize(batch: 1, localSteps: 7), WorkSize(batch: 32)])
  func theNextShareGivesMoreWork(full: WorkSize) {
    for share in stride(from: 0.001, to: 1, by: 0.007) {
      let next = full.share(after: share)
      #expect(full.reduced(to: next).share(of: full) == next && next > share)
      #expect(full.reduced(to: next - 1e-4) == full.reduced(to: share))
    }
  }

  @Test func arrivalsAreEncoded() {
    for timing in Arrival.Timing.allCases {
      let arrival = Arrival(timing, quorumMicroseconds: .max)
      #expect(Arrival(bits: arrival.bits) == arrival)
    }
    #expect(Arrival(bits: 3) == nil && Arrival(bits: 1 << 63) == nil)
  }

  /// A worker with a batch of 100, and five servers whose quorums take 100 ms.
  private struct Worker {
    var policy: WorkPolicy
    var now = Duration.zero

    init(limit: Double = 1) {
      let configuration = ProtocolConfiguration(
        quorums: Quorums(servers: (5, 1), workers: (4, 1)), training: TrainingParameters(),
        settings: ProtocolSettings(),
        rule: MinimumDiameterAveraging(), dimension: 1, work: WorkSize(batch: 100))
      policy = WorkPolicy(configuration, limit: limit)
      policy.beginStep(at: now)
    }

    /// The batch after `steps` steps in which the first servers report `timings`. Times are in milliseconds.
    ///
    /// - Parameters:
    ///   - fixed: the time that a step takes in addition to its share of `full`.
    ///   - lags: how long before the end of the computation each server reports; 0 if missing.
    mutating func batch(
      after steps: Int, _ timings: [Arrival.Timing], full: Int = 300, fixed: Int = 0, link: Int = 0, lags: [Int] = []
    ) -> Int {
      for _ in 0..<steps {
        now += .milliseconds(fixed) + .milliseconds(full) * policy.currentShare
        policy.endStep(at: now)
        for (server, timing) in timings.enumerated() {
          let time = now - .milliseconds(server < lags.count ? lags[server] : 0)
          policy.note(Arrival(timing, quorumMicroseconds: 100_000), from: .server(server), at: time)
        }
        now += .milliseconds(link)
        policy.beginStep(at: now)
      }
      return policy.work.batch
    }
  }

  private let late: [Arrival.Timing] = [.late, .late, .late]
  private let grace: [Arrival.Timing] = [.grace, .grace, .grace]
  private let early: [Arrival.Timing] = [.early, .early, .early]

  @Test func aLateWorkerReducesItsWorkAndRecovers() {
    var worker = Worker()
    #expect(worker.batch(after: 7, late) == 100)
    #expect(worker.batch(after: 1, late, lags: [80, 80, 80]) == 15)
    #expect(worker.batch(after: 1, early) == 30)
    #expect(worker.batch(after: 7, early) == 33)
    #expect(worker.batch(after: 8, early) == 36)
    // 112.5 of 300 ms.
    #expect(worker.batch(after: 8, early) == 37)
    #expect(worker.batch(after: 96, early, full: 100) == 100)
  }

  @Test(arguments: [(125, 1, 80), (125, 0, 100), (110, 5, 100)])
  func aWorkerThatIsSometimesLateReducesItsWorkIfItIsSlow(full: Int, lateSteps: Int, batch: Int) {
    var worker = Worker()
    _ = worker.batch(after: lateSteps, late, full: full)
    #expect(worker.batch(after: 8 - lateSteps, grace, full: full) == batch)
  }

  @Test(arguments: [([15, 15, 15], 25), ([900, 15, 15], 25), ([900, 0, 0], 30), ([900, 900, 900], 15)])
  func aLateWorkerLeavesOutWhatAMajoritySaysThatItLost(lags: [Int], batch: Int) {
    var worker = Worker()
    #expect(worker.batch(after: 9, late, lags: lags) == batch)
  }

  /// Equally slow workers of which a quorum needs one are early in turns.
  @Test func aWorkerThatIsSometimesEarlyRaisesItsWork() {
    var worker = Worker()
    _ = worker.batch(after: 8, late)
    #expect(worker.batch(after: 8, [.early, .grace, .grace]) == 30)
    _ = worker.batch(after: 2, early)
    #expect(worker.batch(after: 6, grace) == 33)
  }

  @Test func aRiseThatQuorumsDoNotFollowIsUndoneAndRarelyRepeated() {
    var worker = Worker()
    _ = worker.batch(after: 8, late)
    #expect(worker.batch(after: 16, early) == 36)
    #expect(worker.batch(after: 31, grace) == 36)
    #expect(worker.batch(after: 1, grace) == 33)
    #expect(worker.batch(after: 511, early) == 33)
    #expect(worker.batch(after: 1, early) == 36)
  }

  /// An example takes 15 ms, and a tenth more is less than one.
  @Test func aSmallBatchRisesByOneExample() {
    var worker = Worker()
    #expect(worker.batch(after: 8, late, full: 1500) == 6)
    #expect(worker.batch(after: 8, early, full: 1500) == 7)
    #expect(worker.batch(after: 8, early, full: 1500) == 8)
  }

  @Test func aReductionThatSavesNoTimeIsUndone() {
    var worker = Worker()
    #expect(worker.batch(after: 8, late, full: 10, fixed: 110) == 75)
    #expect(worker.batch(after: 8, grace, full: 10, fixed: 110) == 100)
    #expect(worker.batch(after: 512, late, full: 10, fixed: 110) == 100)
    #expect(worker.batch(after: 8, late, full: 10, fixed: 110) == 75)
  }

  @Test func timeOnTheLinkIsNotAvailable() {
    var near = Worker()
    var far = Worker()
    _ = near.batch(after: 8, late, link: 30)
    #expect(near.batch(after: 1, early) == 20)
    #expect(far.batch(after: 16, late, link: 200) == 100)
  }

  @Test func shortWorkIsNeverReduced() {
    var worker = Worker()
    #expect(worker.batch(after: 16, late, full: 49, link: 80) == 100)
  }

  @Test(arguments: [[Arrival.Timing.late], [.late, .grace], [.late, .grace, .grace]])
  func oneServerDecidesNothing(timings: [Arrival.Timing]) {
    var worker = Worker()
    #expect(worker.batch(after: 16, timings) == 100)
  }

  @Test func withoutReportsTheWorkReturnsToItsLimit() {
    var worker = Worker(limit: 0.5)
    #expect(worker.batch(after: 8, late) == 30)
    #expect(worker.batch(after: 32, []) == 50)
    #expect(worker.batch(after: 32, early, full: 60) == 50)
  }

  @Test func aSmallerBatchWeighsLess() {
    var estimator = MomentumEstimator(TrainingParameters(), after: Vector([1]))
    #expect(abs(estimator.update(gradient: Vector([3]), at: Vector([0]), share: 0.5)[0] - (0.95 + 0.05 * 3)) < 1e-6)
  }

  @Test(arguments: [Momentum.Form.dampened, .classical], [1, 0.1])
  func aNewMembersMomentumIsAsLongAsOthers(form: Momentum.Form, share: Double) {
    var training = TrainingParameters()
    training.momentum = Momentum(coefficient: 0.9, form: form)
    var estimator = MomentumEstimator(training)
    estimator.join(at: 500)
    for _ in 0..<30 {
      let sent = estimator.update(gradient: Vector([2]), at: Vector([0]), share: share)[0]
      #expect(abs(sent - (form == .dampened ? 2 : 20)) < 1e-3)
    }
  }
}
