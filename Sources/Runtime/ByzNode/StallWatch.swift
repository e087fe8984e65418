import ByzProtocol

/// Notices that a step takes much longer than usual.
struct StallWatch {
  /// For how many usual steps a node is at one step before it counts as stalled.
  var usualSteps = 4.0
  private var step: Int?
  private var stepTimes = RecentTimes()
  private var since = ContinuousClock.now
  private var nextMessage = ContinuousClock.now

  /// How long a node is at one step before it logs that it is stalled, if that is more than `usualSteps` usual steps;
  /// and then until it logs this again.
  static let timeout = Duration.seconds(10)
  static let pause = Duration.seconds(30)

  /// The first step can take any time, and a worker's includes no waiting for servers.
  private var knowsUsualStep: Bool { stepTimes.count > 1 }

  /// The median duration of the last steps; nil if there were too few.
  var usualStep: Duration? { knowsUsualStep ? stepTimes.median : nil }

  /// For how long Python programs may take to import their libraries and to read their data.
  private static let maxLoadingTime = Duration.seconds(300)

  /// Whether `time` at the node's step may have passed because programs are loading.
  func mayAwaitPrograms(after time: Duration) -> Bool { !knowsUsualStep && time < Self.maxLoadingTime }

  /// Whether the node has stalled after `time` at its step, or may be in one of the first steps of a slow run.
  ///
  /// - Parameters:
  ///   - hasQuorum: whether enough peers have sent anything meanwhile.
  ///   - startGrace: for how long peers may be loading their programs.
  func isStall(_ time: Duration, hasQuorum: Bool, startGrace: Duration) -> Bool {
    knowsUsualStep || (!hasQuorum && time >= stepTimes.median.map { $0 * usualSteps } ?? startGrace)
  }

  /// For how long the node has been stalled at `step`; nil if no log line is due.
  mutating func duration(at step: Int, now: ContinuousClock.Instant) -> Duration? {
    if self.step != step {
      if self.step != nil { stepTimes.record(now - since) }
      self.step = step
      since = now
      nextMessage = now + max(Self.timeout, (usualStep ?? .zero) * usualSteps)
    }
    guard now >= nextMessage else { return nil }
    nextMessage = now + Self.pause
    return now - since
  }
}

extension ProtocolSettings {
  /// `StallWatch.usualSteps` of a run. A step in which servers wait for a dead worker is no stall.
  var usualStepsOfStall: Double { max(4, graceShare + 2) }
}
