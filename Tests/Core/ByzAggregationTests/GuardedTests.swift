import ByzNumerics
import Testing

@testable import ByzAggregation

@Suite struct GuardedTests {
  private let rule = GuardedMinimumDiameterAveraging()

  private func aggregate(_ inputs: [Vector], _ deviations: [Vector?], f: Int, threads: Int = 1)
    -> (vector: Vector, deviations: [Vector])
  {
    var memory = RuleMemory(state: GuardedMinimumDiameterAveraging.State(deviations: deviations))
    let round = AggregationContext(senders: Array(inputs.indices), threads: threads)
    let tried = rule.aggregate(inputs, tolerating: f, in: round, after: memory)
    let result = rule.aggregate(inputs, tolerating: f, in: round, updating: &memory)
    #expect(tried.vector == result.vector)
    return (result.vector, memory.lastingDeviations(of: inputs.indices) ?? [])
  }

  private func weights(_ points: [Vector], f: Int) -> [Double] {
    DistanceMatrix(squaredBetween: points).guardWeights(tolerating: f)
  }

  @Test func theExample() {
    let inputs = [0, 1, 2, 9].map { Vector([$0]) }
    let result = rule.aggregate(inputs, tolerating: 1)
    #expect(result.vector == Vector([1]) && result.selected == [0, 1, 2])
    #expect(aggregate(inputs, inputs.map { _ in Vector([4]) }, f: 1).vector == Vector([1.4]))
  }

  /// The outlier decides which honest value is the median.
  @Test func noInputOfAMedianIsUnused() {
    let result = rule.aggregate([0, 1, 9].map { Vector([$0]) }, tolerating: 1)
    #expect(result.vector == Vector([1]))
    #expect(result.selected == [0, 1, 2])
  }

  /// Beyond 16 inputs, a network sorts them. Beyond 16,384 elements, there are several chunks.
  @Test(arguments: [(3, 1, 1), (4, 1, 33), (7, 2, 17_001), (16, 3, 70), (17, 8, 65), (30, 6, 100)])
  func equalsTheFormula(n: Int, f: Int, d: Int) {
    var generator = SeededGenerator(seed: UInt64(n))
    func drawn(_ scale: Float) -> Vector { Vector((0..<d).map { _ in scale * generator.normal() }) }
    let inputs = (0..<n).map { _ in drawn(1) }
    let deviations = (0..<n).map { $0 == 1 ? nil : drawn(10) }
    let center = MinimumDiameterAveraging().aggregate(inputs, tolerating: f).vector
    let lasting = deviations.map { $0 ?? Vector(repeating: 0, count: d) }
    let u = weights(inputs, f: f)
    let v = weights(lasting, f: f)
    func clamped(_ value: Float, to vectors: [Vector], _ k: Int) -> Float {
      let sorted = vectors.map { $0[k] }.sorted()
      return min(max(value, sorted[f]), sorted[n - 1 - f])
    }
    let shares = v.map { Float($0 / v.reduce(0, +)) }
    let expected = (0..<d).map { k -> Float in
      let mean = zip(shares, lasting).reduce(0) { $0 + $1.0 * $1.1[k] }
      return clamped(center[k] + 0.1 * clamped(mean, to: lasting, k), to: inputs, k)
    }
    let result = aggregate(inputs, deviations, f: f, threads: 2)
    #expect(result.vector == Vector(expected))
    for index in 0..<n {
      let deviation = (0..<d).map { k -> Float in
        let kept: Float = 0.999 * lasting[index][k]
        return Float(u[index]) * (inputs[index][k] - expected[k]) + kept
      }
      #expect(result.deviations[index] == Vector(deviation))
    }
  }

  @Test(arguments: [(4, 1, 3), (7, 2, 1), (7, 2, 20), (20, 6, 50)])
  func weightsEqualTheirFormula(n: Int, f: Int, d: Int) {
    var generator = SeededGenerator(seed: UInt64(n + d))
    let points = (0..<n).map { index in (0..<d).map { _ in Double(Float(index + 1) * generator.normal()) } }
    func dot(_ a: [Double], _ b: [Double]) -> Double { zip(a, b).reduce(0) { $0 + $1.0 * $1.1 } }
    var expected = points.map { _ in 1.0 }
    for round in 0..<20 {
      let center = (0..<d).map { k in dot(expected, points.map { $0[k] }) / expected.reduce(0, +) }
      let offsets = points.map { zip($0, center).map(-) }
      let squares = offsets.map { dot($0, $0) }
      let limited = squares.map { max($0, squares.sorted(by: >)[f]) }
      let b = limited.map { squares.sorted(by: >)[f] / $0 }
      expected = (0..<n).map { i in
        let terms = (0..<n).filter { $0 != i }.map { j -> Double in
          let product = max(0, dot(offsets[i], offsets[j]))
          return b[j] * product * product / (limited[i] * limited[j])
        }
        return b[i] / (1 + (round < 10 ? 0 : 2) * terms.reduce(0, +))
      }
    }
    let found = weights(points.map { Vector($0.map(Float.init)) }, f: f)
    #expect(zip(found, expected).allSatisfy { abs($0 - $1 / expected.max()!) < 1e-6 }, "\(found)")
  }

  /// A far point in the direction of an honest one must not take that one's weight either.
  @Test(arguments: [(4, 1), (7, 2), (20, 6)], [100, 1e10, 1e37] as [Float])
  func farPointsMoveNeitherTheMeanNorTheWeights(size: (n: Int, f: Int), distance: Float) {
    var generator = SeededGenerator(seed: 3)
    let honest = (0..<size.n - size.f).map { _ in Vector((0..<2_000).map { _ in generator.normal() }) }
    for aims in [Array(repeating: 0, count: size.f), Array(0..<size.f)] {
      let found = weights(honest + aims.map { honest[$0].scaled(by: distance) }, f: size.f)
      #expect(found.prefix(honest.count).allSatisfy { $0 > 0.9 }, "\(found)")
      #expect(found.suffix(size.f).allSatisfy { $0 * Double(distance) < 0.1 }, "\(found)")
    }
  }

  /// Two of seven move the plain mean by 0.29 of their distance, and MDA by 0.4.
  @Test func copiesMoveTheMeanLittleFromAnyDistance() {
    var generator = SeededGenerator(seed: 5)
    let points = (0..<6).map { _ in Vector((0..<2_000).map { _ in generator.normal() }) }
    for distance in stride(from: Float(0.25), to: 10, by: 0.25) {
      let found = weights(points.prefix(5) + Array(repeating: points[5].scaled(by: distance), count: 2), f: 2)
      #expect((found[5] + found[6]) / found.reduce(0, +) * Double(distance) < 0.2, "\(distance)")
    }
  }

  /// Equal inputs have the weight 1, and leave the deviations at zero. Sender 3 takes part in one of two steps.
  @Test func aGatherEntersTheDeviationsWithTheMeanWeights() {
    var memory = RuleMemory()
    for senders in [[0, 1, 2, 3], [0, 1, 2]] {
      _ = rule.aggregate(
        senders.map { _ in Vector([5]) }, tolerating: 1, in: AggregationContext(senders: senders), updating: &memory)
    }
    // No aggregation precedes the second gather, so it changes nothing.
    for _ in 0..<2 {
      memory.noteGather(GatherMove(from: Vector([1]), to: Vector([2]), rate: 0.5))
      #expect(memory.lastingDeviations(of: [0, 3]) == [Vector([1.94]), Vector([0.97])])
    }
  }

  @Test func aMoveOfTheModelLeavesDeviationsFinite() {
    let huge = Float.greatestFiniteMagnitude
    let deviation = Vector([1, 1, huge])
    let start = Vector([2, 3, -huge])
    let end = Vector([3, 3, huge])
    #expect(
      GuardedMinimumDiameterAveraging.deviation(deviation, adding: 2, timesMoveFrom: start, to: end)
        == Vector([3, 1, huge]))
    #expect(
      GuardedMinimumDiameterAveraging.deviation(deviation, adding: .infinity, timesMoveFrom: start, to: end)
        == Vector([huge, 1, huge]))
  }

  @Test func copiesLoseWeightAndEqualPointsKeepIt() {
    var generator = SeededGenerator(seed: 4)
    let points = (0..<7).map { _ in Vector((0..<2_000).map { _ in generator.normal() }) }
    #expect(weights(points, f: 2).allSatisfy { $0 > 0.9 })
    #expect(weights(points.dropLast() + [points[5]], f: 2).map { $0 < 0.4 } == (0..<7).map { $0 >= 5 })
    #expect(weights(points.map { _ in points[0] }, f: 2) == points.map { _ in 1 })
    let outvoted = weights(Array(repeating: points[0], count: 5) + points.suffix(2), f: 2)
    #expect(outvoted.map { ($0 * 1e9).rounded() / 1e9 } == [1, 1, 1, 1, 1, 0, 0])
  }

  @Test func noMemoryMovesTheResultBeyondHonestValues() {
    var generator = SeededGenerator(seed: 1)
    let huge = Float.greatestFiniteMagnitude
    func extreme() -> Vector { Vector((0..<50).map { _ in generator.uniform() < 0.5 ? -huge : huge }) }
    var deviations: [Vector?] = (0..<7).map { _ in extreme() }
    for _ in 0..<20 {
      let honest = (0..<5).map { _ in Vector((0..<50).map { _ in generator.normal() }) }
      let result = aggregate(honest + [extreme(), extreme()], deviations, f: 2)
      for k in 0..<50 {
        #expect(honest.contains { $0[k] <= result.vector[k] } && honest.contains { $0[k] >= result.vector[k] })
      }
      #expect(result.deviations.allSatisfy { $0.isFinite })
      deviations = result.deviations
    }
  }

  /// Honest inputs are pure noise, so the sum of all aggregates is the attackers' work.
  @Test func mostOfARepeatedShiftIsCorrected() {
    var generator = SeededGenerator(seed: 2)
    var deviations: [Vector?] = []
    var guarded = Float(0)
    var plain = Float(0)
    let shifted = Vector(repeating: 0.8, count: 64)
    for _ in 0..<500 {
      let inputs = (0..<5).map { _ in Vector((0..<64).map { _ in generator.normal() }) } + [shifted, shifted]
      let result = aggregate(inputs, deviations, f: 2)
      deviations = result.deviations
      guarded += result.vector.elements.reduce(0, +)
      plain += MinimumDiameterAveraging().aggregate(inputs, tolerating: 2).vector.elements.reduce(0, +)
    }
    #expect(abs(guarded) < plain / 3, "\(guarded) and \(plain)")
  }
}
