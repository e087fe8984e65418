import ByzNumerics
import Testing

/// Distributions of random numbers. The seeds are fixed, so the results never change.
@Suite struct DistributionTests {
  @Test(arguments: [1, 2, 3, 7, 10, 64, 1000]) func indicesAreEquallyLikely(bound: Int) {
    var generator = SeededGenerator(seed: UInt64(bound))
    var counts = [Int](repeating: 0, count: bound)
    for _ in 0..<50 * max(bound, 100) {
      let index = generator.index(below: bound)
      guard counts.indices.contains(index) else {
        Issue.record("\(index) is not below \(bound), seed \(bound)")
        return
      }
      counts[index] += 1
    }
    #expect(chiSquare(counts) <= generousBound(counts), "seed \(bound)")
  }

  /// Without rejection, of each three numbers below 3 * 2^61, one would get two of the 2^64 draws, and the others
  /// three.
  @Test func hugeBoundsCauseNoBias() {
    var generator = SeededGenerator(seed: 5)
    let bound = 3 << 61
    var counts = [0, 0, 0]
    for _ in 0..<30_000 {
      let index = generator.index(below: bound)
      #expect(index >= 0 && index < bound, "seed 5")
      counts[index % 3] += 1
    }
    #expect(chiSquare(counts) <= generousBound(counts), "seed 5: \(counts)")
  }

  @Test func uniformNumbersFillTheirRange() {
    var generator = SeededGenerator(seed: 11)
    var counts = [Int](repeating: 0, count: 100)
    for _ in 0..<50_000 {
      let number = generator.uniform()
      guard number >= 0, number < 1, (number * 0x1p24).rounded() == number * 0x1p24 else {
        Issue.record("\(number), seed 11")
        return
      }
      counts[Int(number * 100)] += 1
    }
    #expect(chiSquare(counts) <= generousBound(counts), "seed 11")
  }

  @Test func normalNumbersHaveTheMomentsOfNormalNumbers() {
    var generator = SeededGenerator(seed: 13)
    let count = 50_000.0
    var sum = 0.0
    var squares = 0.0
    var cubes = 0.0
    var fourths = 0.0
    for _ in 0..<Int(count) {
      let number = Double(generator.normal())
      sum += number
      squares += number * number
      cubes += number * number * number
      fourths += number * number * number * number
    }
    // Six standard deviations of each mean. The fourth moment of a sum of twelve uniform numbers is 2.9, not 3.
    #expect(abs(sum / count) < 6 / count.squareRoot())
    #expect(abs(squares / count - 1) < 6 * (2 / count).squareRoot())
    #expect(abs(cubes / count) < 6 * (15 / count).squareRoot())
    #expect(abs(fourths / count - 2.9) < 6 * (96 / count).squareRoot())
  }

  @Test(arguments: [0, 1, 2, 3, 10, 257]) func permutationsHoldEveryIndexOnce(count: Int) {
    for seed in 0..<20 as Range<UInt64> {
      var generator = SeededGenerator(seed: seed)
      #expect(generator.permutation(of: count).sorted() == Array(0..<count), "seed \(seed)")
    }
  }

  @Test func permutationsAreEquallyLikely() {
    var generator = SeededGenerator(seed: 17)
    var counts: [[Int]: Int] = [:]
    for _ in 0..<24_000 { counts[generator.permutation(of: 4), default: 0] += 1 }
    #expect(counts.count == 24)
    #expect(chiSquare(Array(counts.values)) <= generousBound(Array(counts.values)), "seed 17")
  }
}
