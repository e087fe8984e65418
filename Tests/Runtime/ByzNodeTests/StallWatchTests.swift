import Testing

@testable import ByzNode

@Suite struct StallWatchTests {
  private let start = ContinuousClock.now
  private var watch = StallWatch()

  @Test mutating func aStallIsLoggedAfterTenSecondsAndThenEveryThirty() {
    #expect(watch.duration(at: 0, now: start) == nil)
    #expect(watch.duration(at: 0, now: start + .seconds(9)) == nil)
    #expect(watch.duration(at: 0, now: start + .seconds(10)) == .seconds(10))
    #expect(watch.duration(at: 0, now: start + .seconds(39)) == nil)
    #expect(watch.duration(at: 0, now: start + .seconds(41)) == .seconds(41))
  }

  @Test mutating func slowStepsAreNoStall() {
    for step in 0...2 { #expect(watch.duration(at: step, now: start + .seconds(100 * step)) == nil) }
    #expect(watch.duration(at: 2, now: start + .seconds(599)) == nil)
    #expect(watch.duration(at: 2, now: start + .seconds(600)) == .seconds(400))
  }

  @Test mutating func theFirstStepsStallOnlyWithoutAQuorum() {
    func isStall(_ seconds: Int, hasQuorum: Bool) -> Bool {
      watch.isStall(.seconds(seconds), hasQuorum: hasQuorum, startGrace: .seconds(20))
    }
    _ = watch.duration(at: 0, now: start)
    #expect(!isStall(19, hasQuorum: false) && isStall(20, hasQuorum: false) && !isStall(999, hasQuorum: true))
    _ = watch.duration(at: 1, now: start + .seconds(30))
    #expect(!isStall(119, hasQuorum: false) && isStall(120, hasQuorum: false))
  }

  @Test mutating func aNewStepRestartsTheTime() {
    #expect(watch.duration(at: 0, now: start) == nil)
    #expect(watch.duration(at: 1, now: start + .seconds(20)) == nil)
    #expect(watch.duration(at: 1, now: start + .seconds(29)) == nil)
    #expect(watch.duration(at: 1, now: start + .seconds(30)) == .seconds(10))
  }
}
