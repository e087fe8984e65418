import ByzProtocol
import Testing

@testable import ByzNode

@Suite struct TimerQueueTests {
  /// With a long retry time, every step would leave timers behind.
  @Test func timersOfPreviousWaitsDoNotPileUp() {
    var timers = TimerQueue()
    timers.schedule(.ending, afterMilliseconds: 0)
    for step in 0..<3 {
      for kind in [VectorKind.momentum, .gatherModel] {
        timers.schedule(.retry(kind, step: step), afterMilliseconds: 0)
      }
    }
    #expect(timers.takeDue() == [.ending, .retry(.gatherModel, step: 2)])
    #expect(timers.millisecondsToNext == nil)
  }
}
