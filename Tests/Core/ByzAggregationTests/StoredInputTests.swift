import ByzNumerics
import Foundation
import Testing

@testable import ByzAggregation

/// Inputs that are quantized, and deviations that are overwritten.
@Suite struct StoredInputTests {
  private let context = AggregationContext(senders: Array(0..<7), threads: 2)

  private func inputs() -> [Vector] {
    var generator = SeededGenerator(seed: 1)
    let numbers = Vector((0..<271_000).map { _ in generator.normal() })
    return (0..<7).map { index in
      numbers.part(index..<index + 270_001)
        .quantized(as: Quantization(bits: index < 4 ? 8 : 4, step: 1, rounding: [3..<70_000, 70_000..<269_990]))
    }
  }

  @Test func allRulesGiveTheSameBits() throws {
    let quantized = inputs()
    let full = quantized.map(\.decoded)
    for entry in AggregationRules.all {
      let rule = try entry.make()
      var ofQuantized = RuleMemory()
      var ofFull = RuleMemory()
      let found = rule.aggregate(quantized, tolerating: 1, in: context, updating: &ofQuantized)
      let expected = rule.aggregate(full, tolerating: 1, in: context, updating: &ofFull)
      #expect(found.vector.decoded == expected.vector, "\(entry.name)")
      #expect(ofQuantized.state?.vectors.map(\.decoded) == ofFull.state?.vectors, "\(entry.name)")
    }
  }

  @Test func onlyDeviationsThatNoCopySharesAreOverwritten() {
    let rule = GuardedMinimumDiameterAveraging()
    let inputs = inputs()
    func addresses(in memory: RuleMemory) -> [ObjectIdentifier] {
      memory.vectors.prefix(14).map { ObjectIdentifier($0) }
    }
    func norms(in memory: RuleMemory) -> [Double]? { memory.lastingDeviations(of: 0..<7)?.map(\.norm) }
    var memory = RuleMemory()
    _ = rule.aggregate(inputs, tolerating: 2, in: context, updating: &memory)
    let first = addresses(in: memory)
    #expect(first.count == 14)
    var copy = memory
    let copied = rule.aggregate(inputs, tolerating: 2, in: context, updating: &copy)
    #expect(norms(in: memory) != norms(in: copy))

    let overwritten = rule.aggregate(inputs, tolerating: 2, in: context, updating: &memory)
    #expect(addresses(in: memory) == first)
    #expect(overwritten.vector == copied.vector)
    #expect(memory.vectors == copy.vectors)
    #expect(norms(in: memory) == norms(in: copy))
  }
}
