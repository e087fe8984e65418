import ByzProtocol
import ByzSystem

/// A machine's timers. A list is enough: a machine waits for one quorum at a time, and its retry timer replaces that of
/// the wait before.
struct TimerQueue {
  /// Ordered by the millisecond in which they are due.
  private var waiting: [(due: Int, timer: Timer)] = []

  mutating func schedule(_ timer: Timer, afterMilliseconds delay: Int) {
    if timer.isRetry { waiting.removeAll { $0.timer.isRetry && $0.timer != timer } }
    let due = MonotonicTime.now.milliseconds + delay
    waiting.insert((due, timer), at: waiting.firstIndex { $0.due > due } ?? waiting.count)
  }

  /// Cancels the timers of a generation that is over.
  mutating func cancelAllButFaults() { waiting.removeAll { if case .fault = $0.timer { false } else { true } } }

  var millisecondsToNext: Int? {
    waiting.first.map { max(0, $0.due - MonotonicTime.now.milliseconds) }
  }

  mutating func takeDue() -> [Timer] {
    let now = MonotonicTime.now.milliseconds
    let due = waiting.prefix { $0.due <= now }.map(\.timer)
    waiting.removeFirst(due.count)
    return due
  }
}

extension Timer {
  fileprivate var isRetry: Bool {
    if case .retry = self { true } else { false }
  }
}
