import ByzNumerics
import Testing

/// `Tests/Core/Kernels` compares the bytes with a naive version.
@Suite struct QuantizationTests {
  private let full: Vector = {
    var generator = SeededGenerator(seed: 1)
    return Vector((0..<300).map { _ in generator.normal() })
  }()

  /// After three blocks, the exact elements are not aligned.
  @Test(arguments: [8, 4, 2], [0, 3, 300]) func aQuantizedVectorBehavesLikeItsDecoding(bits: Int, exact: Int) {
    let vector = full.quantized(as: Quantization(bits: bits, step: 5, rounding: [0..<300 - exact]))
    let decoded = vector.decoded
    #expect(vector.isFinite)
    #expect(vector.distance(to: full) < (bits == 8 ? 0.015 : bits == 4 ? 0.15 : 0.4) * full.norm)
    #expect(vector.suffix(exact).decoded == full.suffix(exact))
    #expect(vector.elements == decoded.elements)
    #expect(vector.joined(with: vector) == decoded.joined(with: decoded))
    for range in [0..<0, 1..<10, 0..<300 - exact, 120..<299, 299..<300] {
      #expect(vector.part(range).decoded == decoded.part(range), "\(range)")
    }
  }

  /// The naive version rounds each tensor as a vector of its own.
  @Test(arguments: [8, 4, 2]) func eachTensorIsRoundedAlone(bits: Int) {
    var generator = SeededGenerator(seed: 2)
    for _ in 0..<300 {
      let ends = Set((0..<generator.index(below: 8)).map { _ in generator.index(below: 301) }).sorted()
      let tensors = zip(ends, ends.dropFirst()).map { $0..<$1 }.filter { _ in generator.uniform() < 0.7 }
      var expected = full.elements
      for tensor in tensors {
        let alone = Quantization(bits: bits, step: 5, rounding: [0..<tensor.count])
        expected.replaceSubrange(tensor, with: full.part(tensor).quantized(as: alone).elements)
      }
      let format = Quantization(bits: bits, step: 5, rounding: tensors)
      let start = generator.index(below: 2) * generator.index(below: 301)
      let range = start..<start + generator.index(below: 301 - start)
      #expect(full.quantized(as: format).decoded == Vector(expected), "\(tensors)")
      #expect(full.quantized(as: format).part(range).decoded == Vector(expected[range]), "\(range) of \(tensors)")
      #expect(Array(format.blocks.joined()) == Array(tensors.joined()))
    }
  }

  @Test(arguments: [Float.nan, -.infinity], [0, 1, 298, 299]) func nothingBecomesFinite(element: Float, index: Int) {
    var elements = full.elements
    elements[index] = element
    #expect(!Vector(elements).quantized(as: Quantization(bits: 4, step: 0, rounding: [1..<299])).isFinite)
  }

  @Test(arguments: [8, 4, 2]) func zerosStayZeros(bits: Int) {
    let zeros = Vector(repeating: 0, count: 130)
    #expect(zeros.quantized(as: Quantization(bits: bits, step: 1, rounding: [0..<130])).decoded == zeros)
  }

  @Test(arguments: [(1e-1, 0.04), (1e-3, 0.1), (1e-5, 0.32)] as [(Float, Float)])
  func eightBitsKeepSmallNeighbours(ratio: Float, error: Float) {
    let small = (1..<128).map { ratio * (1 + Float($0) / 32) }
    let rounded = Vector([-1] + small).quantized(as: Quantization(bits: 8, step: 0, rounding: [0..<128]))
    for (exact, element) in zip(small, rounded.elements.dropFirst()) { #expect(abs(element / exact - 1) < error) }
  }

  @Test func eightBitsAreRoundedOnlyOnce() {
    let format = Quantization(bits: 8, step: 0, rounding: [0..<300])
    let rounded = full.quantized(as: format)
    #expect(rounded.decoded.quantized(as: format) == rounded)
  }

  @Test func eightBitsKeepEverySign() {
    let vector = Vector([1e9, 1e-9, -1e-30, 0, .leastNonzeroMagnitude, -0.0])
    let rounded = vector.quantized(as: Quantization(bits: 8, step: 0, rounding: [0..<6]))
    #expect(rounded.elements.map { $0 > 0 ? 1 : $0 < 0 ? -1 : 0 } == [1, 1, -1, 0, 1, 0])
  }

  @Test(arguments: [1e-20, 1, 1e25] as [Float]) func twoBitsKeepTheProductWithTheOriginal(scale: Float) {
    let vector = full.scaled(by: scale)
    let rounded = vector.quantized(as: Quantization(bits: 2, step: 7, rounding: [0..<300]))
    let product = zip(vector.elements, rounded.elements).reduce(0) { $0 + Double($1.0) * Double($1.1) }
    #expect(abs(product / (vector.norm * vector.norm) - 1) < 0.01)
  }

  @Test func sixteenSamplesCoverAVector() {
    let vector = Vector((0..<150_000).map(Float.init))
    let samples = (5..<21).map { vector.sample(number: $0).flatMap(\.elements) }
    #expect(samples.joined().sorted() == vector.elements)
    #expect(samples.allSatisfy { $0.count < vector.count / 12 })
    #expect(full.sample(number: 3) == [full])
  }

  /// Without the rotation, 4 bits would round all small coordinates to zero in every step.
  @Test func smallCoordinatesKeepTheirMotion() {
    let vector = Vector([100] + Array(repeating: 1, count: 127))
    let sum = (0..<100).reduce(Float(0)) { sum, step in
      let format = Quantization(bits: 4, step: step, rounding: [0..<128])
      return vector.quantized(as: format).elements.dropFirst().reduce(sum, +)
    }
    #expect(abs(sum / (100 * 127) - 1) < 0.05)
  }
}
