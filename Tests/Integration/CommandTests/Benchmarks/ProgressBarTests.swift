import ByzSystem
import TestSupport
import Testing

@testable import byzsgd_bench

@Suite(.slow) struct ProgressBarTests {
  /// The rows that are measured if the user interrupts the part `last`.
  private func rows(of parts: Range<Int>, interruptedAt last: Int) throws -> [Int] {
    var isInterrupted = false
    let progress = ProgressBar(on: Display(isQuiet: true), unless: { isInterrupted })
    return try progress.rows(parts, name: { "\($0)" }) { part in
      isInterrupted = part == last
      return part
    }
  }

  @Test func finishedRowsAreKept() throws {
    #expect(try rows(of: 0..<5, interruptedAt: 2) == [0, 1, 2])
    #expect(try rows(of: 0..<5, interruptedAt: 9) == [0, 1, 2, 3, 4])
  }

  /// Measures two things three times, unless the user interrupts measurement number `last`.
  @Test(arguments: [(0, nil), (1, 2), (2, 3), (4, 5), (9, 6)]) func oneWholeRoundIsEnough(last: Int, measured: Int?) {
    var count = 0
    let progress = ProgressBar(on: Display(isQuiet: true), unless: { count > last })
    do {
      try progress.repeating(3, ["a", "b"], name: { $0 }) { _ in count += 1 }
      #expect(count == measured)
    } catch {
      #expect(error is Interrupted && measured == nil)
    }
  }

  @Test func withoutARowThereIsNothingToKeep() {
    let progress = ProgressBar(on: Display(isQuiet: true), unless: { true })
    #expect(throws: Interrupted.self) { try progress.rows(0..<5, name: { "\($0)" }) { $0 } }
  }
}
