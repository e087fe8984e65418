extension DistanceMatrix {
  struct GuardFit: Sendable {
    let weights: [Double]
    /// The |y_i - c|^2.
    let squares: [Double]
    let squaredRadius: Double
  }

  /// The number of iterations in each of the two phases of `guardWeights(tolerating:)`. In the first phase, the center
  /// converges quadratically to n - f close points, so this removes the pull even of a point at the largest float.
  private static let rounds = 10
  /// The factor of the similarities in `guardWeights(tolerating:)`. With 1, k copies would count as one point.
  private static let similarityPenalty = 2.0

  /// A weight for each point, which is low if it is far from the others, or deviates in the same direction as another.
  /// The largest weight is 1.
  ///
  ///     c   = the weighted mean of the points y_i
  ///     r   = the (f + 1)-th largest |y_i - c|
  ///     b_i = min(1, r^2 / |y_i - c|^2)
  ///     g_ij = the positive part of <y_i - c, y_j - c> / (max(r, |y_i - c|) max(r, |y_j - c|)), at most 1
  ///     w_i = b_i / (1 + 2 * sum over j != i of b_j g_ij^2)
  ///
  /// The weights are equal at first. These formulas are repeated 10 times without the sum, and then 10 times with it:
  /// from a center that far points have pulled away, all honest points would seem to deviate in one direction.
  ///
  /// r is at most the distance of an honest point. In many dimensions, honest points deviate in nearly orthogonal
  /// directions, so attackers lose weight unless they do so, too. Then their mean is only r / sqrt(f) from c.
  ///
  /// - Parameter f: less than `count`.
  /// - Complexity: O(n^2).
  package func guardWeights(tolerating f: Int) -> [Double] { guardFit(tolerating: f).weights }

  /// `guardWeights(tolerating:)`, with the distances from its center.
  ///
  /// - Parameters:
  ///   - start: the points whose mean is the first center; nil for all.
  ///   - standings: a positive factor for each point's weight in the center; nil for equal ones.
  func guardFit(tolerating f: Int, from start: [Int]? = nil, standings: [Double]? = nil) -> GuardFit {
    var weights = [Double](repeating: start == nil ? 1 : 0, count: count)
    for point in start ?? [] { weights[point] = 1 }
    var squares = weights
    var limit = 0.0
    for round in 0..<2 * Self.rounds {
      writeSquaredDistances(fromMeanWith: standings.map { zip($0, weights).map(*) } ?? weights, to: &squares)
      limit = squares.largest(after: f)
      guard limit > 0 else {
        return GuardFit(weights: squares.map { $0 > 0 ? 0 : 1 }, squares: squares, squaredRadius: 0)
      }
      for point in 0..<count {
        let own = max(limit, squares[point])
        var similarity = 0.0
        for other in 0..<count where other != point && round >= Self.rounds {
          let product = (squares[point] + squares[other] - self[point, other]) / 2
          let theirs = max(limit, squares[other])
          if product > 0 { similarity += (limit / theirs) * min(1, (product / own) * (product / theirs)) }
        }
        weights[point] = (limit / own) / (1 + Self.similarityPenalty * similarity)
      }
    }
    let largest = weights.reduce(0, max)
    return GuardFit(weights: weights.map { $0 / largest }, squares: squares, squaredRadius: limit)
  }

  /// |y_i - c|^2 is the weighted mean of |y_i - y_j|^2, minus half of the weighted mean of those means.
  private func writeSquaredDistances(fromMeanWith weights: [Double], to squares: inout [Double]) {
    let total = weights.reduce(0, +)
    var variance = 0.0
    for point in 0..<count {
      var sum = 0.0
      for other in 0..<count { sum += weights[other] * self[point, other] }
      squares[point] = sum / total
      variance += weights[point] * squares[point] / (2 * total)
    }
    for point in 0..<count { squares[point] = max(0, squares[point] - variance) }
  }
}
