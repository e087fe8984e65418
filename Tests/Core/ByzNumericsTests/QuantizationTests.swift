import ByzNumerics
import Testing

/// `Tests/Core/Kernels` compares the bytes with a naive version.
@Suite struct QuantizationTests {
  private let full: Vector = {
    var generator = SeededGenerator(seed: 1)
    return Vector((0..<300).map { _ in generator.normal() })
  }()

  /// After three blocks, the exact elements are not aligned.
  @Test(arguments: [8, 4], [0, 3, 300]) func aQuantizedVectorBehavesLikeItsDecoding(bits: Int, exact: Int) {
    let vector = full.quantized(as: Quantization(bits: bits, step: 5, exactCount: exact))
    let decoded = vector.decoded
    #expect(vector.isFinite)
    #expect(vector.distance(to: full) < (bits == 8 ? 0.01 : 0.15) * full.norm)
    #expect(vector.suffix(exact).decoded == full.suffix(exact))
    #expect(vector.elements == decoded.elements)
    #expect(vector.joined(with: vector) == decoded.joined(with: decoded))
    for range in [0..<0, 1..<10, 0..<300 - exact, 120..<299, 299..<300] {
      #expect(vector.part(range).decoded == decoded.part(range), "\(range)")
    }
  }

  @Test(arguments: [Float.nan, -.infinity], [0, 298, 299]) func nothingBecomesFinite(element: Float, index: Int) {
    var elements = full.elements
    elements[index] = element
    #expect(!Vector(elements).quantized(as: Quantization(bits: 4, step: 0, exactCount: 1)).isFinite)
  }

  @Test(arguments: [8, 4]) func zerosStayZeros(bits: Int) {
    let zeros = Vector(repeating: 0, count: 130)
    #expect(zeros.quantized(as: Quantization(bits: bits, step: 1)).decoded == zeros)
  }

  /// Without the rotation, 4 bits would round all small coordinates to zero in every step.
  @Test func smallCoordinatesKeepTheirMotion() {
    let vector = Vector([100] + Array(repeating: 1, count: 127))
    let sum = (0..<100).reduce(Float(0)) { sum, step in
      vector.quantized(as: Quantization(bits: 4, step: step)).elements.dropFirst().reduce(sum, +)
    }
    #expect(abs(sum / (100 * 127) - 1) < 0.05)
  }
}
