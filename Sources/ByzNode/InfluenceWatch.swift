import ByzProtocol
import ByzRecord
import Foundation

/// Warns in a worker's log if servers rarely use its momentums. The counts are medians of those that servers report.
struct InfluenceWatch {
  /// The counts at the start of the current window; nil until servers have sent some.
  private var start: MomentumCounts?
  private var latest = MomentumCounts()
  /// Steps in a window. It doubles with each warning, so that a long run's log has few.
  private var length = 100

  /// A warning about the last window, once it is complete.
  ///
  /// - Parameter counts: the counts since the start of the run.
  mutating func warning(after counts: MomentumCounts) -> String? {
    latest = counts
    // Counts fall when most servers were restarted. Then, and at the start of this process, a new window begins.
    guard let start, counts.steps >= start.steps else {
      start = counts
      return nil
    }
    let steps = counts.steps - start.steps
    guard steps >= length else { return nil }
    self.start = counts
    let inTime = max(0, counts.inTime - start.inTime)
    let used = max(0, counts.used - start.used)
    // The aggregation rule can only use momentums that arrived in time.
    let usual = Double(max(0, counts.medianUsed - start.medianUsed)) * Double(inTime) / Double(steps)
    let sentence: String
    if 2 * inTime < steps {
      sentence =
        "this worker's momentums arrived in time in \(inTime) of the last \(steps) steps: \(Self.reason(counts))"
    } else if Double(used) < min(usual / 2, usual - 3 * usual.squareRoot()) {
      sentence =
        "the rule used \(used) of this worker's last \(inTime) momentums, and \(Int(usual)) of the median worker's: "
        + "they differ from the others', as they do if a site has other data"
    } else {
      return nil
    }
    length *= 2
    return sentence
  }

  /// A summary of the run for the log; nil if servers have sent no counts.
  var conclusion: String? {
    guard latest.steps > 0 else { return nil }
    let inTime = Double(latest.inTime)
    let used = Double(latest.used)
    let steps = Double(latest.steps)
    return
      "this worker's momentums arrived in time in \(percent(inTime / steps)) of the steps, and the rule used them in "
      + "\(percent(used / steps))"
  }

  private static func reason(_ counts: MomentumCounts) -> String {
    func milliseconds(_ time: Int) -> String {
      String(format: time < 10_000 ? "%.1f ms" : "%.0f ms", Double(time) / 1000)
    }
    let needed = counts.neededMicroseconds
    let allowed = counts.allowedMicroseconds
    return needed > allowed
      ? "it needs \(milliseconds(needed)) from a model to its momentum, and servers wait for \(milliseconds(allowed))"
      : "for a while none arrived"
  }
}
