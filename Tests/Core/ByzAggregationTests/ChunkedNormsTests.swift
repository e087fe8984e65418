import ByzAggregation
import ByzNumerics
import Testing

@Suite struct ChunkedNormsTests {
  @Test(arguments: [1, 16_384, 40_001], [nil, 8, 4] as [Int?])
  func theyEqualThoseOfTheWholeVectors(count: Int, bits: Int?) throws {
    var generator = SeededGenerator(seed: 1)
    let format = bits.map { Quantization(bits: $0, step: 3, rounding: [0..<count]) }
    let vectors = (0..<3).map { _ in Vector((0..<count).map { _ in Float(generator.normal()) }).quantized(as: format) }
    func measure(_ parts: [Vector]) -> [Double] { [parts[0].norm, parts[1].distance(to: parts[2])] }
    for (found, expected) in zip(norms(over: vectors, measure), measure(vectors)) {
      #expect(abs(found - expected) <= 1e-12 * expected)
    }

    var whole = VarianceToNorm()
    for vector in vectors { whole.add(vector) }
    let outlier = Vector(repeating: 100, count: count)
    let estimate = try #require(VarianceToNorm.estimate(of: [outlier] + vectors, tolerating: 1, around: vectors[0]))
    #expect(try abs(estimate - #require(whole.value)) <= 1e-5 * estimate)
  }
}
