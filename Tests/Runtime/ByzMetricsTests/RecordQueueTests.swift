import ByzMetrics
import Dispatch
import Testing

@Suite struct RecordQueueTests {
  /// If heavy work ran on the caller's thread, it would wait in vain for the signal.
  @Test func theCallerGoesOnDuringHeavyWorkAndTheOrderStays() {
    let queue = RecordQueue(usesThread: true)
    let hasGoneOn = DispatchSemaphore(value: 0)
    var done: [String] = []
    queue.perform { done.append("first") }
    #expect(done == ["first"])
    queue.perform(isHeavy: true) { done.append(hasGoneOn.wait(timeout: .now() + 60) == .success ? "heavy" : "blocked") }
    queue.perform { done.append("last") }
    hasGoneOn.signal()
    queue.wait()
    #expect(done == ["first", "heavy", "last"])
  }

  @Test func withoutAThreadHeavyWorkIsDoneAtOnce() {
    var isDone = false
    RecordQueue(usesThread: false).perform(isHeavy: true) { isDone = true }
    #expect(isDone)
  }
}
