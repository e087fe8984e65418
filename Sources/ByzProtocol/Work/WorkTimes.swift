/// How long a worker's computation takes, and whether less work shortens it.
struct WorkTimes {
  /// After this many steps at the limit, `isFixed` is measured again: a passing load on the host can feign it.
  private static let maxAge = 512

  /// How long the full work would have taken, if time is proportional to work, since `restart()`.
  private var fullTimes = RecentTimes()
  /// The same for the last step.
  private(set) var lastFull: Duration?
  private var timesAtLimit = RecentTimes()
  /// Estimates of the time that no work would take: the line through a reduced step and `atLimit`, at 0.
  private var fixedTimes = RecentTimes()
  /// The steps at the limit since the last of these estimates.
  private var age = 0

  var full: Duration? { fullTimes.median }
  /// The time of a step in which the worker does all that its limit permits.
  var atLimit: Duration? { timesAtLimit.median }

  /// Whether over two thirds of `atLimit` do not depend on the work, as on an accelerator that a batch does not fill.
  var isFixed: Bool {
    guard let atLimit, let fixed = fixedTimes.median else { return false }
    return fixed * 3 > atLimit * 2
  }

  /// - Parameters:
  ///   - share: the step's share of the full work.
  ///   - limit: the largest share. Both are rounded to whole examples.
  mutating func record(_ time: Duration, share: Double, limit: Double) {
    lastFull = time / share
    fullTimes.record(time / share)
    let ratio = share / limit
    if ratio >= 1 {
      timesAtLimit.record(time)
      age += 1
      if age > Self.maxAge { fixedTimes = RecentTimes() }
    } else if ratio <= 0.9, let atLimit {
      // A smaller reduction shows only noise.
      fixedTimes.record((time - atLimit * ratio) / (1 - ratio))
      age = 0
    }
  }

  mutating func restart() { fullTimes = RecentTimes() }
}
