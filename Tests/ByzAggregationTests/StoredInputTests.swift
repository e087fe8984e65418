import ByzNumerics
import Foundation
import Testing

@testable import ByzAggregation

/// Inputs that are files in half precision, and deviations that are overwritten.
@Suite struct StoredInputTests {
  private func inputs() throws -> [Vector] {
    let store = VectorStore(.init(directory: NSTemporaryDirectory()))
    var generator = SeededGenerator(seed: 1)
    let numbers = Vector((0..<271_000).map { _ in generator.normal() })
    return try (0..<7).map { index in
      let file = try #require(store.makeFile(byteCount: 2 * 270_001))
      numbers.part(index..<index + 270_001).writeHalf(to: file.bytes)
      return Vector(halfIn: file)
    }
  }

  @Test func allRulesGiveTheSameBits() throws {
    let half = try inputs()
    let full = half.map(\.decoded)
    for entry in AggregationRules.all {
      let rule = try entry.make()
      let found = rule.aggregate(half, tolerating: 1)
      let expected = rule.aggregate(full, tolerating: 1)
      #expect(found.vector == expected.vector && found.deviations == expected.deviations, "\(entry.name)")
    }
  }

  @Test func onlyDeviationsThatTheRoundOwnsAreOverwritten() throws {
    let rule = GuardedMinimumDiameterAveraging()
    let inputs = try inputs()
    let first = rule.aggregate(inputs, tolerating: 2).deviations
    let norms = first.map(\.norm)
    var round = Round(threads: 2)
    round.deviations = first.dropLast() + [nil]
    let copied = rule.aggregate(inputs, tolerating: 2, in: round)
    #expect(first == rule.aggregate(inputs, tolerating: 2).deviations)
    round.ownsDeviations = true
    let overwritten = rule.aggregate(inputs, tolerating: 2, in: round)
    #expect(overwritten.vector == copied.vector && overwritten.deviations == copied.deviations)
    #expect(overwritten.deviations[0] === first[0] && first[0].norm == copied.deviations[0].norm)
    #expect(first[0].norm != norms[0])
  }
}
