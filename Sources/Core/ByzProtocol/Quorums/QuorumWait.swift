/// A wait for a quorum of vectors of one kind and step, followed by a grace period for the others.
///
/// A quorum of n - f vectors contains an honest one. The grace period therefore only has to cover the delay between
/// honest nodes, however long a step takes.
struct QuorumWait {
  let kind: VectorKind
  let step: Int
  /// The number of this wait among those for vectors of its kind.
  let round: Int
  /// The consecutive parts of the grace period, in milliseconds. Each has its own timer, so a running period can be
  /// extended by appending a part.
  private var parts: [Int]
  /// The minimum grace period, as a fraction of the step's time, until it is added to `parts`.
  private var share: Share?
  /// Whether vectors were requested before the retry timer, because other nodes are ahead.
  var hasRequestedEarly = false
  /// How many times the retry timer caused a request.
  var requestCount = 0
  /// How many of these requests a server has sent while an honest worker was past its step.
  var requestsWhileBehind = 0
  /// When a server began to wait, when it sent the first of these requests, and when it last repeated any.
  var startedAt = Duration.zero
  var behindSince = Duration.zero
  var retriedAt = Duration.zero
  private var isPartRunning = false
  /// How many parts of the grace period are over.
  private(set) var passed = 0

  /// Whether a synchronous worker fell back to this wait after pulling single models. It then uses
  /// `pullFailureDetector` to decide which servers to wait for.
  let followsPull: Bool

  /// `fraction` of the time since `start`, but at most `limit` milliseconds.
  struct Share {
    let fraction: Double
    var start: Duration
    /// The longest time since `start` that counts.
    let maxTime: Duration?
    let limit: Int

    /// The time since `start`, as far as it counts.
    func taken(at time: Duration) -> Duration { min(time - start, maxTime ?? time) }

    func milliseconds(at time: Duration) -> Int {
      min(limit, max(1, Int((taken(at: time) / .milliseconds(1) * fraction).rounded())))
    }
  }

  init(
    _ kind: VectorKind, step: Int, round: Int, graceInParts parts: [Int], orShare share: Share? = nil,
    followsPull: Bool = false
  ) {
    self.kind = kind
    self.step = step
    self.round = round
    self.followsPull = followsPull
    self.parts = parts
    self.share = share
  }

  var graceLength: Duration { .milliseconds(parts.reduce(0, +)) }

  private var graceTimer: Timer { .grace(kind, step: step) }
  var retryTimer: Timer { .retry(kind, step: step) }

  /// Decides the length of the grace period in the first call, when the quorum is complete.
  private mutating func setGraceLength(at time: Duration) {
    guard let share = takeShare() else { return }
    prolong(by: share.milliseconds(at: time) - parts.reduce(0, +))
  }

  /// Removes and returns `share`, for a caller that computes the length of the grace period itself.
  mutating func takeShare() -> Share? { share.take() }

  /// Appends a part to the grace period.
  mutating func prolong(by milliseconds: Int) { if milliseconds > 0 { parts.append(milliseconds) } }

  /// Whether a deadline within a grace period of one part has passed. Before the period begins, this divides it at the
  /// deadline, so that a timer ends there.
  ///
  /// - Parameter milliseconds: the time from now until the deadline.
  mutating func isPastDeadline(in milliseconds: Int) -> Bool {
    if !isPartRunning, passed == 0, parts.count == 1, milliseconds > 0, milliseconds < parts[0] {
      parts = [milliseconds, parts[0] - milliseconds]
    }
    return milliseconds <= 0 || passed > 0
  }

  /// Waits for further vectors, once the quorum is complete.
  ///
  /// - Parameter peers: those whose vectors have arrived, or that have left.
  /// - Returns: nil if the node may proceed. Otherwise the timer of the grace period's next part, unless that runs.
  mutating func awaitOthers(than peers: [NodeID], by failureDetector: FailureDetector, at time: Duration) -> [Action]? {
    setGraceLength(at: time)
    return failureDetector.expectsMore(than: peers, in: round) ? runGrace() : nil
  }

  /// Starts the next part of the grace period and returns its timer. Returns no action while a part is running, and nil
  /// once the period is over.
  mutating func runGrace() -> [Action]? {
    guard passed < parts.count else { return nil }
    if isPartRunning { return [] }
    isPartRunning = true
    return [.schedule(graceTimer, afterMilliseconds: parts[passed])]
  }

  mutating func end(_ timer: Timer) {
    guard timer == graceTimer, isPartRunning else { return }
    isPartRunning = false
    passed += 1
  }
}

/// Fits the `Waits` of a node, and the pauses between its requests, to the times of its recent steps.
struct WaitPolicy {
  private let configuration: ProtocolConfiguration
  let waits: Waits
  private var began = Duration.zero
  private var hasBegun = false
  private var stepTimes = RecentTimes()
  /// How long it took to receive pulled models that servers were known to have.
  private var transferTimes = RecentTimes()
  /// Since when honest servers are known to have the model of the step.
  private var modelExistsSince: Duration?
  private var hasModel = false
  /// How long a worker's last gradient took.
  var gradientTime: Duration?

  init(_ configuration: ProtocolConfiguration) {
    self.configuration = configuration
    waits = configuration.waits
  }

  mutating func beginStep(at time: Duration, timingLastStep isTimed: Bool = true) {
    if hasBegun, isTimed, time > began { stepTimes.record(time - began) }
    hasBegun = true
    began = time
    modelExistsSince = nil
    hasModel = false
  }

  mutating func modelExists(at time: Duration) { modelExistsSince = modelExistsSince ?? time }

  mutating func modelArrived(at time: Duration, requestedAt start: Duration?) {
    guard !hasModel else { return }
    hasModel = true
    transferTimes.record(modelExistsSince.map { time - max($0, start ?? $0) } ?? .zero)
  }

  /// Whether the step already takes twice as long as usual; true while the usual time is unknown.
  ///
  /// Only a late node requests other servers' models. On a slow link, others are often slightly ahead, and their models
  /// would delay the vectors in flight.
  func isLate(at time: Duration) -> Bool {
    stepTimes.median.map { time - began >= $0 + $0 } ?? true
  }

  /// How long a server allows for a worker's wait for its home server. The worker may have measured a slightly longer
  /// step. Nil if no worker has one.
  var homeWait: Duration? {
    guard !configuration.homeServers.isEmpty else { return nil }
    return .milliseconds(configuration.homeWaitMilliseconds(afterStepOf: (stepTimes.last ?? .zero) * 1.2))
  }

  /// The value for `ReplyThrottle.lateness`; nil if no quotas apply.
  func latenessForQuotas(at time: Duration) -> Double? {
    guard configuration.isQuantized, !configuration.sendsWholeModels else { return nil }
    return stepTimes.median.map { (time - began) / $0 }
  }

  func wait(for kind: VectorKind, step: Int) -> QuorumWait {
    let grace = waits.grace(for: kind, at: step)
    // After a restart, a server has seen only a part of its first step.
    let usualTime = kind == .momentum && waits.allowsForLateStarts && stepTimes.count < 2 ? nil : stepTimes.median
    // After an outage of all links, nodes do not wait longer than usual.
    let maxTime = grace.isLimitedByGradient ? gradientTime : usualTime.map { $0 + $0 }
    let share = grace.share.map {
      QuorumWait.Share(fraction: $0, start: began, maxTime: maxTime, limit: configuration.settings.graceMilliseconds)
    }
    let parts = grace.fixed > 0 ? [grace.fixed] : []
    return QuorumWait(kind, step: step, round: round(of: kind, at: step), graceInParts: parts, orShare: share)
  }

  func scheduleRetry(of wait: QuorumWait, at time: Duration) -> Action {
    let elapsed = time - began
    let pause = retryPause(after: elapsed)
    let shortest = configuration.settings.retryMilliseconds
    let milliseconds =
      if pause > .milliseconds(max(shortest, Self.fastStepMilliseconds)) {
        Int((pause / .milliseconds(1)).rounded(.up))
      } else {
        // A server that is behind counts its requests to decide how it catches up, so they keep their pace.
        areStepsFast && wait.requestsWhileBehind == 0 ? backedOffMilliseconds(after: elapsed) : shortest
      }
    return .schedule(wait.retryTimer, afterMilliseconds: milliseconds)
  }

  /// If steps take at most this long, the retry interval starts at `retry_ms` instead of following the step time.
  private static let fastStepMilliseconds = 250

  private var areStepsFast: Bool { stepTimes.median ?? .zero <= .milliseconds(Self.fastStepMilliseconds) }

  /// Exponential backoff: the pause equals the time that the step has taken so far, but is at least `retry_ms` and at
  /// most `maxRetryFactor` times that.
  ///
  /// Requests that have not helped so far will hardly help now. Each step begins with short pauses again, so attackers
  /// that delay a step cannot affect later ones.
  private func backedOffMilliseconds(after elapsed: Duration) -> Int {
    let shortest = configuration.settings.retryMilliseconds
    return max(shortest, min(Int(elapsed / .milliseconds(1)), configuration.hooks.maxRetryFactor * shortest))
  }

  /// The time until a node repeats its requests, if that is longer than `retry_ms`.
  ///
  /// A request helps only if a message was lost, and then the step takes longer than usual. So a node waits as long as
  /// its fastest recent step took, which neither an outage nor an attacker can prolong, and asks as soon as it
  /// `isLate`. The first step includes the start of other nodes, and says nothing alone. Until there are two, pauses
  /// grow with the time that has passed.
  private func retryPause(after elapsed: Duration) -> Duration {
    guard stepTimes.count > 1, let shortest = stepTimes.shortest, let usual = stepTimes.median else {
      return min(elapsed / 2, .milliseconds(Self.maxRetriesSkipped * configuration.settings.retryMilliseconds))
    }
    let untilLate = usual + usual - elapsed
    return untilLate > .zero ? min(shortest, untilLate) : shortest
  }

  private static let maxRetriesSkipped = 32

  func waitAfterPulling(step: Int) -> QuorumWait {
    QuorumWait(.model, step: step, round: step, graceInParts: [waits.pull], followsPull: true)
  }

  /// The number of the wait at `step`. Synchronous runs wait for a quorum of models only once in T steps.
  private func round(of kind: VectorKind, at step: Int) -> Int {
    kind == .momentum ? step : step / configuration.training.gatherEvery
  }

  /// How long a worker waits for one server's model before it tries the next server: parts in milliseconds.
  ///
  /// On slow links, a worker waits at least three times as long as an existing model usually takes.
  var pullWaitParts: [Int] {
    let needed = Int((transferTimes.median ?? .zero) * 3 / .milliseconds(1))
    let rest = min(needed, configuration.settings.graceMilliseconds) - waits.pull
    return [waits.pull] + (rest > 0 ? [rest] : [])
  }

  /// Whether steps take longer than a worker waits for one server. Then a timeout alone does not show that a server
  /// failed.
  var areStepsSlow: Bool { (stepTimes.median ?? .zero) > .milliseconds(waits.pull) }

  /// Whether another worker may find that `areStepsSlow`.
  var mayStepsSeemSlow: Bool { (stepTimes.median ?? .zero) * 2 > .milliseconds(waits.pull) }
}
