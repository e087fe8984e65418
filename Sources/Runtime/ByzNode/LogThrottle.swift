/// Limits how often a node logs an event that a peer can cause at will: the first ten times, then the 20th, the 30th
/// and so on, the 100th, the 200th and so on.
struct LogThrottle {
  private var counts: [String: Int] = [:]

  /// Counts one more event that `line` describes.
  ///
  /// - Returns: the line for the log; nil if none is due.
  mutating func note(_ line: String) -> String? {
    let count = counts[line, default: 0] + 1
    counts[line] = count
    var digits = count
    while digits.isMultiple(of: 10) { digits /= 10 }
    guard digits < 10 else { return nil }
    return count == 1 ? line : "\(line) (\(count) times so far)"
  }
}
