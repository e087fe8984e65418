/// Remembers whether quorums followed a rise of a worker's share.
///
/// A worker that completes the quorum cannot tell whether the workers just behind it could compute more, too. So it
/// tries. If they follow, it is soon early again. If not, it only prolongs each step, and takes the rise back.
struct WorkTrial {
  /// How many decisions the other workers have to follow.
  private static let maxDecisions = 4
  /// For how many decisions a failed rise is not repeated.
  private static let pause = 64

  /// The share before the rise on trial; nil if there is none.
  private var previous: Double?
  private var decisions = 0
  /// The load of the last rise that failed. A load is the time of a computation divided by the quorum's time.
  private var failed: (load: Double, decisionsLeft: Int)?

  /// Whether a rise to `load` is worth a trial. Equal loads differ a little from one measurement to the next.
  func permits(load: Double) -> Bool { failed.map { load < 0.98 * $0.load } ?? true }

  mutating func begin(from share: Double) {
    previous = share
    decisions = 0
  }

  mutating func cancel() { previous = nil }

  /// Counts a decision, and returns the share to go back to if the trial has failed.
  mutating func judge(wasEarly: Bool, load: Double) -> Double? {
    failed = failed.flatMap { $0.decisionsLeft > 1 ? ($0.load, $0.decisionsLeft - 1) : nil }
    if wasEarly { cancel() }
    guard let previous else { return nil }
    decisions += 1
    guard decisions == Self.maxDecisions else { return nil }
    cancel()
    failed = (load, Self.pause)
    return previous
  }
}
