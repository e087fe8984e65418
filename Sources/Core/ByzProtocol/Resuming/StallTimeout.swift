/// The time without a completed step after which a server wants to leave its generation. In this file, T stands for
/// this timeout, not for the gather interval.
///
/// T is the time of four usual steps, plus the delay that attackers can add to the agreements of a step and its gather.
/// A restarted server does not know the usual step time. So T is at least 20 times `retry_ms`, and at least four times
/// the transfer time of a server's vectors of one step at 1 Gbit/s. T doubles with each generation until the server
/// passes its highest step so far, so attackers that claim restarts cannot keep a slow step from completing.
///
/// A server that has its quorum of momentums has not stalled: it waits for slower workers, or for servers that do.
/// With a straggler, that takes up to 2 `grace_share` further steps, so its timeout is longer by as much.
struct StallTimeout {
  private let minimum: Duration
  private let startGrace: Duration
  private let agreementDelay: Duration
  private let graceShare: Double
  /// T.
  private var limit: Duration
  private var stepTimes = RecentTimes()
  private var doublings = 0
  private var highestStep: Int
  /// When the server reached `highestStep`; nil if an earlier process did.
  private var highestStepAt: Duration?
  /// When the server last began to enter a generation.
  private var enteredAt = Duration.zero
  /// When the present wait began.
  private(set) var since = Duration.zero

  /// How many usual steps T covers.
  private static let usualSteps = 4.0
  /// T of a million times its minimum is as good as infinite.
  private static let maxDoublings = 20

  static func minimum(in configuration: ProtocolConfiguration) -> Duration {
    let bits = 32 * Double(configuration.dimension) * Double(2 * configuration.quorums.workers.count)
    return max(.milliseconds(20 * configuration.settings.retryMilliseconds), .seconds(4 * bits / 1e9))
  }

  init(_ configuration: ProtocolConfiguration, highestStep: Int) {
    minimum = Self.minimum(in: configuration)
    startGrace = .milliseconds(configuration.startGraceMilliseconds)
    agreementDelay = .milliseconds(2 * configuration.maxAgreementDelayMilliseconds)
    graceShare = configuration.settings.graceShare
    limit = max(minimum, agreementDelay)
    self.highestStep = highestStep
  }

  /// T with its grace periods, if usual steps take this long.
  static func longest(forStepsOf duration: Duration, in configuration: ProtocolConfiguration) -> Duration {
    var timeout = StallTimeout(configuration, highestStep: 1)
    timeout.stepTimes.record(duration)
    timeout.updateLimit()
    return timeout.withGrace
  }

  mutating func restart(at time: Duration) { since = time }

  mutating func reach(_ step: Int, at time: Duration) {
    since = time
    guard step > highestStep else { return }
    if let highestStepAt {
      stepTimes.record(min((time - highestStepAt) / (step - highestStep), maxStepTime(at: time)))
      doublings = 0
      updateLimit()
    }
    highestStep = step
    highestStepAt = time
  }

  /// The maximum duration to record for a step that ends at `time`.
  ///
  /// A step counts with all generations that it took, so that attackers cannot interrupt each slow step equally often.
  /// But if a node crashes in every step, each takes T, and T would grow without end. So the step counts for at most
  /// four times its part in the last generation. That part is all that another interruption could waste, and T can
  /// still grow to 16 times as much. An outage does not count in full, either.
  private func maxStepTime(at time: Duration) -> Duration { min(limit * 2, max(minimum, (time - enteredAt) * 4)) }

  mutating func enterGeneration(at time: Duration) {
    doublings = min(doublings + 1, Self.maxDoublings)
    updateLimit()
    enteredAt = time
    restart(at: time)
  }

  /// The time since the last step, capped so that a grace period derived from it is at most half of that time and half
  /// of T. During a longer grace period, honest servers with a shorter T could complain, and so help attackers to end
  /// each new generation.
  func timeSinceLastStep(at time: Duration) -> Duration {
    let stalled = time - (highestStepAt ?? .zero)
    return min(stalled, min(stalled, timeout) / 2 / max(0.25, graceShare))
  }

  /// T, and in the first step the time for all nodes to start.
  private var timeout: Duration { limit + (highestStep == 0 ? startGrace : .zero) }

  private var withGrace: Duration { timeout * (1 + 2 * graceShare / Self.usualSteps) }

  /// - Parameter grace: the server's own grace period; nil unless it has its quorum.
  func isOver(at time: Duration, grace: Duration? = nil) -> Bool {
    time - since >= grace.map { max(withGrace, timeout + $0) } ?? timeout
  }

  private mutating func updateLimit() {
    limit = max(minimum, (stepTimes.median ?? .zero) * Self.usualSteps + agreementDelay) * (1 << doublings)
  }
}
