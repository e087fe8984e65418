import ByzSystem
import Foundation

/// The progress of a sweep: `12 of 90 runs, 3 at once; aggregation mda, seed 2: accuracy 0.9611; 40 min left`.
struct SweepProgress {
  let total: Int
  let finishedBefore: Int
  /// How the runs are made, such as `3 at once`.
  var execution: String
  private let started = MonotonicTime.now
  private(set) var ended = 0
  /// The result of the latest run, and the estimated time for the others.
  private(set) var latest: [String] = []

  mutating func note(_ result: String) {
    ended += 1
    latest = [result]
    let missing = total - finishedBefore - ended
    guard missing > 0 else { return }
    let seconds = Double(MonotonicTime.now.milliseconds - started.milliseconds) / 1000
    latest.append("\(Self.text(seconds: seconds / Double(ended) * Double(missing))) left")
  }

  /// The number of reused runs, as a message; nil if there are none.
  var previous: String? {
    guard finishedBefore > 0 else { return nil }
    return "\(finishedBefore) of \(total) runs already have results"
      + (finishedBefore == total ? "; nothing to run" : "")
  }

  var line: String {
    (["\(finishedBefore + ended) of \(total) runs, \(execution)"] + latest).joined(separator: "; ")
  }

  static func text(seconds: Double) -> String {
    if seconds < 100 { return String(format: "%.0f s", seconds) }
    if seconds < 6_000 { return String(format: "%.0f min", seconds / 60) }
    return String(format: "%.1f h", seconds / 3_600)
  }
}
