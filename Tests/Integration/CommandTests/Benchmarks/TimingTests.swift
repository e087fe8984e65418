import TestSupport
import Testing

@testable import byzsgd_bench

@Suite(.slow) struct TimingTests {
  @Test func medians() {
    #expect(Timing([3, 1, 2]).median == 2 && Timing([4, 1, 2, 3]).median == 2.5 && Timing([7]).median == 7)
    let timing = Timing([5, 9, 1])
    #expect(timing.lowest == 1 && timing.highest == 9 && timing.count == 3)
  }

  @Test func takesTurns() throws {
    var order: [Int] = []
    let timings = try Timing.compare(for: 0, unless: { false }, [{ order.append(1) }, { order.append(2) }])
    // Once each to warm up, then three times in turn.
    #expect(order == [1, 2, 1, 2, 1, 2, 1, 2])
    #expect(timings.map(\.count) == [3, 3] && timings.allSatisfy { $0.lowest >= 0 })
  }

  @Test func canBeInterrupted() {
    var calls = 0
    #expect(throws: Interrupted.self) {
      try Timing.compare(for: 1e9, unless: { calls == 5 }, [{ calls += 1 }])
    }
    #expect(calls == 5)
  }
}
