import ByzAggregation
import ByzNumerics
import Testing

/// The variance to norm up to which the aggregate points in the direction of the honest mean.
@Suite struct VarianceToNormTests {
  /// The bound of `rule` for `count` inputs and `honest` honest vectors.
  private func bound(_ rule: some AggregationRule, inputs count: Int, _ f: Int, honest: Int) throws -> Double {
    let guarantee = rule.guarantee(inputs: count, tolerating: f, dimension: 1)
    return try #require(guarantee.varianceToNorm(of: honest, arriving: count - f))
  }

  /// The inputs of a server if Byzantine workers send small values and delay the largest honest ones.
  private func pulledDown(_ honest: [Float], arriving: Int, _ f: Int) -> [Vector] {
    honest.sorted().prefix(arriving).map { Vector([$0]) } + Array(repeating: Vector([-10]), count: f)
  }

  /// 100 workers, 20 of them Byzantine, of which a server waits for 80. Honest values are 1 or -0.07 with equal
  /// chances.
  ///
  /// A bound for a fixed set of honest vectors would permit that. But an attacker that controls delays chooses the set
  /// after the values are known.
  @Test func delaysAffectTheBound() throws {
    let low = Float(-0.07)
    let f = 20
    let ratio = Double((1 - low) / (1 + low))
    let kappa = 0.5
    let fixed = 60.0
    #expect(ratio < 1 / ((kappa * (fixed - 1) / fixed).squareRoot() + 1 / fixed.squareRoot()))
    #expect(ratio > (try bound(TrimmedMean(), inputs: 80, f, honest: 80)))
    var generator = SeededGenerator(seed: 1)
    var sum = 0.0
    for _ in 0..<400 {
      let honest = (0..<80).map { _ in generator.index(below: 2) == 0 ? 1 : low }
      sum += Double(TrimmedMean().aggregate(pulledDown(honest, arriving: 60, f), tolerating: f).vector[0])
    }
    #expect(sum / 400 < -0.01)
  }

  /// With equal numbers of low and high values, the aggregate changes its direction exactly at the bound, 1.
  @Test(arguments: [Float(0.01), -0.01])
  func noLargerBoundHolds(low: Float) throws {
    let honest = Array(repeating: Float(1), count: 40) + Array(repeating: low, count: 40)
    let aggregate = TrimmedMean().aggregate(pulledDown(honest, arriving: 60, 20), tolerating: 20).vector[0]
    let isPromised = Double((1 - low) / (1 + low)) < (try bound(TrimmedMean(), inputs: 80, 20, honest: 80))
    #expect(isPromised == (low > 0) && aggregate == low)
  }

  /// For any missing ones of 11 honest vectors, every rule stays as close to the mean of all as the bound requires.
  @Test func holdsForAnyArrivingVectors() throws {
    let f = 2
    let honestCount = 11
    let arriving = 9
    let rules =
      AggregationRules.all.compactMap { try? $0.make() }
      + [PreAggregatedRule([NearestNeighbourMixing()], before: TrimmedMean())]
    var generator = SeededGenerator(seed: 2)
    var largest = 0.0
    for _ in 0..<200 {
      // Integers, so that many values are equal and a few are different.
      let honest = (0..<honestCount).map { _ in Float(generator.index(below: 3)) }
      let mean = Double(honest.reduce(0, +)) / Double(honestCount)
      let variance = honest.reduce(0) { $0 + (Double($1) - mean) * (Double($1) - mean) } / Double(honestCount)
      let attacker = Vector([Float(generator.index(below: 4)) - 2])
      let inputs = honest.sorted().prefix(arriving).map { Vector([$0]) } + Array(repeating: attacker, count: f)
      for rule in rules {
        let guarantee = rule.guarantee(inputs: inputs.count, tolerating: f, dimension: 1)
        guard let bound = guarantee.varianceToNorm(of: honestCount, arriving: arriving) else { continue }
        let error = abs(Double(rule.aggregate(inputs, tolerating: f).vector[0]) - mean)
        let label = "\(rule.specification): \(honest), \(attacker)"
        #expect(error * bound <= variance.squareRoot() * (1 + 1e-6) + 1e-6, "\(label)")
        if variance > 0 { largest = max(largest, error * bound / variance.squareRoot()) }
      }
    }
    // For some inputs, the bound is almost tight.
    #expect(largest > 0.9)
  }

  /// The published bound for MDA, (n - f) / (sqrt(8) f), is too large.
  @Test func rareLargeDeviationsReverseMinimumDiameterAveraging() throws {
    let n = 50
    let f = 10
    let base = 0.0875
    let share = 1.0 / 40
    let ratio = (share * (1 - share)).squareRoot() / (base + share)
    #expect(ratio < Double(n - f) / (8.0.squareRoot() * Double(f)))
    #expect(ratio > (try bound(MinimumDiameterAveraging(), inputs: n, f, honest: n - f)))
    var generator = SeededGenerator(seed: 1)
    var sum = 0.0
    for _ in 0..<200 {
      // With a little noise, the Byzantine inputs are closer to some honest ones than to others.
      let honest = (0..<n - f).map { _ in
        Vector([Float(base) + (generator.uniform() < Float(share) ? 1 : 0) + 1e-4 * generator.normal()])
      }
      let attacker = Vector([Float(base) - 0.99])
      let inputs = honest + Array(repeating: attacker, count: f)
      sum += Double(MinimumDiameterAveraging().aggregate(inputs, tolerating: f).vector[0])
    }
    #expect(sum / 200 < -0.03)
  }

  // MARK: - Measuring the ratio

  @Test func measuresAllVectors() throws {
    var generator = SeededGenerator(seed: 3)
    for count in 1...20 {
      let vectors = (0..<count).map { _ in Vector((0..<50).map { _ in 1 + generator.normal() }) }
      var measured = VarianceToNorm()
      for vector in vectors { measured.add(vector) }
      let means = (0..<50).map { index in vectors.reduce(0) { $0 + Double($1[index]) } / Double(count) }
      let variance = vectors.reduce(0) { sum, vector in
        sum + means.indices.reduce(0) { $0 + (Double(vector[$1]) - means[$1]) * (Double(vector[$1]) - means[$1]) }
      }
      let ratio = (variance / Double(count)).squareRoot() / means.reduce(0) { $0 + $1 * $1 }.squareRoot()
      #expect(abs(try #require(measured.value) - ratio) < 1e-3, "\(count) vectors")
    }
    #expect(VarianceToNorm().value == nil)
  }

  @Test func serversExcludeTheInputsFarthestFromTheAggregate() throws {
    let honest = [Vector([1, 0]), Vector([1, 1]), Vector([1, -1])]
    let estimate = VarianceToNorm.estimate(of: honest + [Vector([-90, 0])], tolerating: 1, around: Vector([1, 0]))
    let expected = (2.0 / 3).squareRoot()
    #expect(abs(try #require(estimate) - expected) < 1e-6)
  }
}
