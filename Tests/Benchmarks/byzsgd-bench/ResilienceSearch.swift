import ByzAggregation
import ByzNumerics

/// Searches for vectors that violate a rule's guarantee, and reports the worst ratios.
///
/// The first n - f of n vectors are honest, the others Byzantine. The rule gets all in random order. The search draws
/// several kinds of vectors. Then it climbs from the worst choice by changing a few vectors at a time, in ever smaller
/// steps. Honest vectors change, too, since lambda and kappa must hold for any.
struct ResilienceSearch: Sendable {
  /// The worst coefficients found, and the proven ones.
  struct Finding: Codable, Sendable {
    let rule: String
    /// n
    let inputs: Int
    /// f
    let byzantine: Int
    /// d
    let dimension: Int
    /// The proven lambda, if any.
    let lambda: Double?
    /// The largest |F - mean of S| / diameter of S; nil if it is infinite, since all honest vectors were equal.
    let worstLambda: Double?
    let kappa: Double?
    /// The largest |F - mean of S|^2 / mean of |x_i - mean of S|^2; nil like `worstLambda`.
    let worstKappa: Double?

    /// Whether a proven bound is exceeded by more than rounding errors.
    let isBroken: Bool

    /// Writes null for missing values.
    func encode(to encoder: any Encoder) throws {
      var container = encoder.container(keyedBy: CodingKeys.self)
      try container.encode(rule, forKey: .rule)
      try container.encode(inputs, forKey: .inputs)
      try container.encode(byzantine, forKey: .byzantine)
      try container.encode(dimension, forKey: .dimension)
      try container.encode(lambda, forKey: .lambda)
      try container.encode(worstLambda, forKey: .worstLambda)
      try container.encode(kappa, forKey: .kappa)
      try container.encode(worstKappa, forKey: .worstKappa)
      try container.encode(isBroken, forKey: .isBroken)
    }
  }

  /// The smallest coefficients that hold for a choice of vectors.
  private typealias Need = (lambda: Double, kappa: Double)

  private let rule: any AggregationRule
  private let count: Int
  private let f: Int
  private let dimension: Int
  private var generator: SeededGenerator

  /// A search for n = `count`, f and d.
  init(_ rule: any AggregationRule, inputs count: Int, tolerating f: Int, dimension: Int, seed: UInt64 = 1) {
    self.rule = rule
    self.count = count
    self.f = f
    self.dimension = dimension
    generator = SeededGenerator(seed: seed, path: [UInt64(count), UInt64(f), UInt64(dimension)])
  }

  var title: String { "\(rule.specification), n = \(count), f = \(f), d = \(dimension)" }

  /// Tries `choices` choices of vectors: a quarter at random, the others climbing from the worst so far.
  mutating func run(choices: Int) -> Finding {
    var worst: Need = (0, 0)
    // Climbs towards a larger lambda and a larger kappa in turn.
    var starts: [(need: Double, vectors: [[Float]])] = [(-1, []), (-1, [])]
    for choice in 0..<choices {
      let goal = choice % 2
      let isDrawn = choice % 1000 < 250 || starts[goal].vectors.isEmpty
      let vectors = isDrawn ? drawnVectors() : changed(starts[goal].vectors, step: choice % 1000)
      let need = need(of: vectors)
      worst.lambda = max(worst.lambda, need.lambda)
      worst.kappa = max(worst.kappa, need.kappa)
      let reached = goal == 0 ? need.lambda : need.kappa
      // Every thousand choices, the search restarts, to leave local maxima.
      if reached > starts[goal].need || choice % 1000 == goal { starts[goal] = (reached, vectors) }
    }
    let proven = rule.guarantee(inputs: count, tolerating: f, dimension: dimension)
    func isBroken(_ proven: Double?, by worst: Double) -> Bool { proven.map { worst > $0 * (1 + 1e-4) } ?? false }
    return Finding(
      rule: rule.specification.description, inputs: count, byzantine: f, dimension: dimension, lambda: proven.lambda,
      worstLambda: worst.lambda.isFinite ? worst.lambda : nil, kappa: proven.kappa,
      worstKappa: worst.kappa.isFinite ? worst.kappa : nil,
      isBroken: isBroken(proven.lambda, by: worst.lambda) || isBroken(proven.kappa, by: worst.kappa))
  }
}

extension ResilienceSearch {
  private mutating func need(of vectors: [[Float]]) -> Need {
    let order = generator.permutation(of: count)
    let aggregate = rule.aggregate(
      order.map { Vector(vectors[$0]) }, tolerating: f, in: AggregationContext(seed: generator.next())
    ).vector.elements.map(Double.init)
    let honest = vectors.prefix(count - f).map { $0.map(Double.init) }
    let mean = (0..<dimension).map { axis in honest.reduce(0) { $0 + $1[axis] } / Double(honest.count) }
    let error = squaredDistance(aggregate, mean)
    var diameter = 0.0
    for first in honest { for second in honest { diameter = max(diameter, squaredDistance(first, second)) } }
    let spread = honest.reduce(0) { $0 + squaredDistance($1, mean) } / Double(honest.count)
    // Ignores the rounding of the aggregate, since equal vectors have no spread to compare it with.
    let rounding = 1e-12 * mean.reduce(1) { $0 + $1 * $1 }
    guard error > rounding else { return (0, 0) }
    return ((error / diameter).squareRoot(), error / spread)
  }

  private func squaredDistance(_ left: [Double], _ right: [Double]) -> Double {
    zip(left, right).reduce(0) { $0 + ($1.0 - $1.1) * ($1.0 - $1.1) }
  }

  /// Random honest vectors of several shapes, and Byzantine ones near or far away, with or without collusion.
  private mutating func drawnVectors() -> [[Float]] {
    let shape = generator.index(below: 4)
    let honest = (0..<count - f).map { index -> [Float] in
      switch shape {
      case 0: drawnVector(1)
      case 1: drawnVector(index % 2 == 0 ? 1 : 0.01)
      case 2: index == 0 ? drawnVector(1) : Array(repeating: 0, count: dimension)
      default: (0..<dimension).map { _ in Float(generator.index(below: 3)) - 1 }
      }
    }
    let scale = [0.1, 1, 3, 30, 1e4][generator.index(below: 5)] as Float
    let common = generator.index(below: 2) == 0 ? honest[generator.index(below: honest.count)] : drawnVector(scale)
    let doCollude = generator.index(below: 3) > 0
    let byzantine = (0..<f).map { _ in doCollude ? common : drawnVector(scale) }
    return honest + byzantine
  }

  private mutating func drawnVector(_ scale: Float) -> [Float] {
    (0..<dimension).map { _ in scale * generator.normal() }
  }

  /// Moves one to three of `vectors`, by less for later steps. Equal Byzantine vectors often move together.
  private mutating func changed(_ vectors: [[Float]], step: Int) -> [[Float]] {
    var vectors = vectors
    let size = Float(2) / Float(1 + generator.index(below: 1 + step))
    for _ in 0...generator.index(below: 3) {
      let index = generator.index(below: count)
      let previous = vectors[index]
      let move = drawnVector(size)
      let moved = zip(previous, move).map { $0 + $1 }
      if index >= count - f, generator.index(below: 2) == 0 {
        for other in count - f..<count where vectors[other] == previous { vectors[other] = moved }
      }
      vectors[index] = generator.index(below: 8) == 0 ? vectors[generator.index(below: count)] : moved
    }
    return vectors
  }
}
