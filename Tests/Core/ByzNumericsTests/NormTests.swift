import ByzNumerics
import Testing

/// Norms and distances, also of sums that are not stored, against simple loops in Double.
@Suite struct NormTests {
  /// All remainders of the register widths, and a large length.
  private static let lengths = Array(0...70) + [10_007]

  /// Magnitudes of the elements, from denormal to huge.
  private static let sizes: [[Float]] = [
    [1], [1e30], [1e-30], [.leastNormalMagnitude / 64], [1e30, 1, 1e-30], [1, 1e-3, 1e3],
  ]

  /// The norm of first + factor * second - third. The product and the sum are floats, all else doubles.
  private func naiveNorm(
    _ first: [Float], adding factor: Float = 0, times second: [Float]? = nil, subtracting third: [Float]? = nil
  ) -> Double {
    var squares = 0.0
    for index in first.indices {
      var sum = first[index]
      if let second {
        let product = factor * second[index]
        sum += product
      }
      var difference = Double(sum)
      if let third { difference -= Double(third[index]) }
      squares += difference * difference
    }
    return squares.squareRoot()
  }

  /// Each of 10,007 additions has a relative error of at most 2^-53, and the root half of their sum: 6e-13.
  private func isClose(_ value: Double, _ expected: Double) -> Bool { abs(value - expected) <= 1e-12 * expected }

  @Test(arguments: sizes) func equalNaiveOnes(sizes: [Float]) {
    for count in Self.lengths {
      for seed in 0..<3 as Range<UInt64> {
        var generator = SeededGenerator(seed: seed, path: [UInt64(count)])
        let parts = (0..<3).map { _ in generator.elements(count, ofSizes: sizes) }
        let factor = 8 * generator.normal()
        let first = Vector(parts[0])
        let second = Vector(parts[1])
        let third = Vector(parts[2])
        let label = "\(count) elements of \(sizes), seed \(seed)"
        #expect(isClose(first.norm, naiveNorm(parts[0])), "\(label)")
        #expect(
          isClose(
            first.norm(adding: factor, times: second), naiveNorm(parts[0], adding: factor, times: parts[1])),
          "\(label)")
        #expect(
          isClose(first.distance(to: third), naiveNorm(parts[0], subtracting: parts[2])), "\(label)")
        #expect(
          isClose(
            first.norm(adding: factor, times: second, subtracting: third),
            naiveNorm(parts[0], adding: factor, times: parts[1], subtracting: parts[2])),
          "\(label)")
      }
    }
  }

  /// Bit for bit the same as for the stored sum.
  @Test(arguments: sizes) func equalThoseOfTheSum(sizes: [Float]) {
    for count in Self.lengths {
      var generator = SeededGenerator(seed: 1, path: [UInt64(count)])
      let vectors = (0..<3).map { _ in Vector(generator.elements(count, ofSizes: sizes)) }
      let factor = 8 * generator.normal()
      let sum = vectors[0].adding(factor, times: vectors[1])
      #expect(vectors[0].norm(adding: factor, times: vectors[1]) == sum.norm, "\(count) elements of \(sizes)")
      #expect(
        vectors[0].norm(adding: factor, times: vectors[1], subtracting: vectors[2]) == sum.distance(to: vectors[2]),
        "\(count) elements of \(sizes)")
    }
  }

  /// 3 - 2 * 5 - 4 = -11, at each index.
  @Test func everyElementCounts() {
    for count in 1...70 {
      for index in 0..<count {
        func single(_ value: Float) -> Vector { Vector((0..<count).map { $0 == index ? value : 0 }) }
        let vector = single(3)
        #expect(vector.norm == 3 && vector.distance(to: single(-4)) == 7, "\(index) of \(count)")
        #expect(vector.norm(adding: -2, times: single(5)) == 7, "\(index) of \(count)")
        #expect(vector.norm(adding: -2, times: single(5), subtracting: single(4)) == 11, "\(index) of \(count)")
      }
    }
  }
}

extension SeededGenerator {
  /// Approximately normal numbers, each times one of `sizes`.
  fileprivate mutating func elements(_ count: Int, ofSizes sizes: [Float]) -> [Float] {
    (0..<count).map { _ in normal() * sizes[index(below: sizes.count)] }
  }
}
