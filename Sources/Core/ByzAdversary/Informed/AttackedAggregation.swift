import ByzAggregation
import ByzNumerics

/// An aggregation that attackers want to move in a direction, and on which they try vectors.
struct AttackedAggregation {
  var rule: any AggregationRule
  var honest: [Vector]
  /// How many of the first `honest` vectors are true ones. The others are stand-ins.
  let known: Int
  /// The number of attackers.
  let copies: Int
  /// The f of the rule.
  let byzantine: Int
  var context: AggregationContext
  var memory: RuleMemory
  var direction: Vector

  private static let coarse: [Float] = [0.125, 0.25, 0.5, 1, 2, 4, 8, 16, 32, 64]
  /// The factors of the refinement: the square, fourth, eighth and sixteenth root of 2.
  private static let fine: [Float] = [1.414_213_6, 1.189_207_1, 1.090_507_7, 1.044_273_8]

  /// The share of the length found that is sent. A vector that is slightly too long does nothing, and stand-ins give
  /// only an estimate of the limit.
  private var caution: Float { known < honest.count ? 0.9 : 1 }

  /// Grows with the component of the aggregate along `direction`; -infinity if `forgery` gives no aggregate.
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

  /// For each shape, the strongest vector against `isotropic`.
  ///
  /// Such a rule treats short vectors with the same lengths and angles alike, and trials on these cost next to nothing.
  /// So there is time for a second base: the mean of the honest momentums that the attackers would like to be selected
  /// with, which are those furthest along `direction`.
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
      return Forgery.mean(of: groups[best].map { honest[$0] }).adding(caution * found[best].x, times: shapes[shape])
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
          // Less is a rounding error of a vector that depends on the previous ones.
          rows[row][row] = rest > 1e-12 * squares[row] ? rest.squareRoot() : 0
        } else if rows[column][column] > 0 {
          rows[row][column] = rest / rows[column][column]
        }
      }
    }
    return rows.map { Vector($0.map(Float.init)) }
  }
}
