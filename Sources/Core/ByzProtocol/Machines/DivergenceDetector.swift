/// Distinguishes a worker that diverged from one with a bad example in its data.
///
/// A worker has diverged when more than half of its last 20 gradients were not finite, or half of the steps in a
/// shorter run.
///
/// With one bad example among n, a share of 1 - (1 - 1/n)^b of all mini-batches of size b contains it: 3 % for n = 1000
/// and b = 32.
struct DivergenceDetector {
  private static let window = 20

  /// The number of non-finite recent gradients at which a worker has diverged.
  private let bound: Int
  /// Whether each recent gradient was finite, newest last.
  private var recent: [Bool] = []

  init(steps: Int) { bound = min(Self.window, steps) / 2 + 1 }

  mutating func record(isFinite: Bool) {
    recent.append(isFinite)
    if recent.count > Self.window { recent.removeFirst() }
  }

  var hasDiverged: Bool { recent.count { !$0 } >= bound }
}
