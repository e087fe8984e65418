import ByzAggregation
import ByzNumerics

/// The attackers' local copy of a server's aggregation. It measures how far a forgery would move the aggregate along
/// `direction`.
struct AttackedAggregation {
  var rule: any AggregationRule
  var honest: [Vector]
  /// The number of observed vectors at the start of `honest`. The rest are generated stand-ins for unknown momentums.
  let known: Int
  /// The number of attackers.
  let copies: Int
  /// The number of Byzantine inputs that the rule tolerates.
  let byzantine: Int
  var context: AggregationContext
  var memory: RuleMemory
  var direction: Vector

  private static let coarse: [Float] = [0.125, 0.25, 0.5, 1, 2, 4, 8, 16, 32, 64]
  /// The factors of the refinement: the square, fourth, eighth and sixteenth root of 2.
  private static let fine: [Float] = [1.414_213_6, 1.189_207_1, 1.090_507_7, 1.044_273_8]

  /// Shortens the shift that the search found if some inputs are stand-ins. The longest shift that the rule accepts is
  /// then only an estimate, and a vector just beyond it has no effect.
  private var safetyFactor: Float { known < honest.count ? 0.9 : 1 }

  /// The inner product of the aggregate and `direction` if all attackers send `forgery`; -infinity if there is no valid
  /// aggregate.
  func damage(by forgery: Vector) -> Double {
    let inputs = honest + Array(repeating: forgery, count: copies)
    // Receivers drop non-finite vectors.
    guard inputs.allSatisfy(\.isFinite), rule.violation(inputs: inputs.count, tolerating: byzantine) == nil else {
      return -.infinity
    }
    let damage = rule.aggregate(inputs, tolerating: byzantine, in: context, after: memory).vector.dot(direction)
    return damage.isNaN ? -.infinity : damage
  }

  /// The vector `base` + x `shape` with the most damage. It tries powers of two for x, and refines the best one.
  func strongest(from base: Vector, along shape: Vector) -> (x: Float, vector: Vector, damage: Double) {
    var best = (x: Float(0), vector: base, damage: damage(by: base))
    func attempt(_ x: Float) {
      let vector = base.adding(x, times: shape)
      if case let damage = damage(by: vector), damage > best.damage { best = (x, vector, damage) }
    }
    Self.coarse.forEach(attempt)
    for factor in Self.fine where best.x > 0 {
      let middle = best.x
      attempt(middle * factor)
      if best.x == middle { attempt(middle / factor) }
    }
    return best
  }

  /// For each shape, the strongest vector against `isotropic`, a rule that depends only on lengths and angles.
  ///
  /// The search runs on low-dimensional vectors with the same geometry (see `embedded`), which is much faster. It tries
  /// two starting points: the mean of all known honest momentums, and the mean of those furthest along `direction`,
  /// which the attackers want the rule to select together with their own.
  func strongest(of shapes: [Vector], against isotropic: any AggregationRule) -> [Vector] {
    let short = Self.embedded(honest + shapes + [direction], context.distanceCache)
    var small = self
    small.rule = isotropic
    small.context = AggregationContext(seed: context.seed)
    small.memory = RuleMemory()
    small.honest = Array(short.prefix(honest.count))
    small.direction = short[short.count - 1]
    let ranked = (0..<known).sorted { short[$0].dot(small.direction) > short[$1].dot(small.direction) }
    let groups = [Array(0..<known), Array(ranked.prefix(max(1, honest.count - byzantine)))]
    return shapes.indices.map { shape in
      let found = groups.map { group in
        small.strongest(from: Forgery.mean(of: group.map { short[$0] }), along: short[honest.count + shape])
      }
      let best = found[1].damage > found[0].damage ? 1 : 0
      return Forgery.mean(of: groups[best].map { honest[$0] }).adding(
        safetyFactor * found[best].x, times: shapes[shape])
    }
  }

  /// k vectors of k elements with the same inner products as the k `vectors`: the rows of the Cholesky factor.
  static func embedded(_ vectors: [Vector], _ cache: DistanceCache? = nil) -> [Vector] {
    let distances = cache?.squaredDistances(between: vectors) ?? DistanceMatrix(squaredBetween: vectors)
    let squares = vectors.map { $0.norm * $0.norm }
    var rows = vectors.map { _ in [Double](repeating: 0, count: vectors.count) }
    for row in vectors.indices {
      for column in 0...row {
        var rest = (squares[row] + squares[column] - distances[row, column]) / 2
        for index in 0..<column { rest -= rows[row][index] * rows[column][index] }
        if column == row {
          // A smaller remainder is rounding error: the vector is a linear combination of the previous ones.
          rows[row][row] = rest > 1e-12 * squares[row] ? rest.squareRoot() : 0
        } else if rows[column][column] > 0 {
          rows[row][column] = rest / rows[column][column]
        }
      }
    }
    return rows.map { Vector($0.map(Float.init)) }
  }
}
