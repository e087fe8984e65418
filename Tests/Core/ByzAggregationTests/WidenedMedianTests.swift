import ByzAggregation
import ByzNumerics
import Testing

@Suite struct WidenedMedianTests {
  private func result(of values: [Float], f: Int) -> Float {
    widenedMedian(of: values.map { Vector([$0]) }, tolerating: f)[0]
  }

  @Test(
    arguments: [
      ([0, 0, 3, 3, -100], 1, 1), ([0, 0, 3, 3, 100], 1, 2), ([0, 1, 100], 0, 1), ([0, 1, 100], 1, 1),
      ([0, 1, 2, 100], 1, 1.5), ([4, 8], 1, 6), ([-90, -80, 0, 0, 3, 70, 100], 1, 1),
      ([0.1, 0.1, 0.1, 0.1, 7], 1, 0.1),
    ] as [([Float], Int, Float)])
  func examples(values: [Float], f: Int, expected: Float) { #expect(result(of: values, f: f) == expected) }

  @Test func equalModelsAreTheirOwnMedian() {
    let model = Vector([1, -0.0])
    #expect(widenedMedian(of: [Vector([9, 9]), model, Vector([1, -0.0]), model, model], tolerating: 1) === model)
  }

  /// Honest servers have the value 0 or 1, and each Byzantine one sends a receiver a low value, a high one, or none.
  @Test(arguments: 1...4, 0...4) func resultsAreCloserThanTheHonestInputs(f: Int, spare: Int) {
    let honestCount = 2 * f + 2 + spare
    for ones in 0...honestCount {
      let honest = (0..<honestCount).map { Float($0 < ones ? 1 : 0) }
      var results: [Float] = []
      for low in 0...f {
        for high in 0...f - low {
          let forged = [Float](repeating: -1e30, count: low) + [Float](repeating: 1e30, count: high)
          results.append(result(of: honest + forged, f: f))
        }
      }
      results.sort()
      #expect(results.allSatisfy { 0...1 ~= $0 })
      #expect(results[results.count - 1] - results[0] <= Float(f) / Float(f + 2) + 1e-6)
    }
  }
}
