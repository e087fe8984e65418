import ByzProtocol
import ByzSystem

/// A machine's timers. A list is enough: a machine waits for one quorum at a time, and its retry timer replaces that of
/// the wait before.
struct TimerQueue {
  private var waiting: [(due: MonotonicTime, timer: Timer)] = []

  mutating func schedule(_ timer: Timer, afterMilliseconds delay: Int) {
    if timer.isRetry { waiting.removeAll { $0.timer.isRetry && $0.timer != timer } }
    waiting.append((MonotonicTime(milliseconds: MonotonicTime.now.milliseconds + delay), timer))
  }

  /// Cancels the timers of a generation that is over.
  mutating func cancelAllButFaults() { waiting.removeAll { if case .fault = $0.timer { false } else { true } } }

  var millisecondsToNext: Int? {
    waiting.map(\.due).min().map { max(0, $0.milliseconds - MonotonicTime.now.milliseconds) }
  }

  mutating func takeDue() -> [Timer] {
    let now = MonotonicTime.now
    let due = waiting.filter { $0.due <= now }.sorted { $0.due < $1.due }
    waiting.removeAll { $0.due <= now }
    return due.map(\.timer)
  }
}

extension Timer {
  fileprivate var isRetry: Bool {
    if case .retry = self { true } else { false }
  }
}
