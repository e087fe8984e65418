import ByzNumerics

/// The covariance bound-agnostic filter (CAF): reduces the weights of outliers, and returns the weighted mean with the
/// smallest variance.
///
///     c_i = 1 for all i; then, while c_1 + ... + c_n > n - 2f:
///       mu    = the mean of the x_i, weighted with c_i
///       l, v  = the largest eigenvalue of the covariance (1 / sum of c_i) * sum of c_i (x_i - mu)(x_i - mu)', and its
///               eigenvector
///       CAF   = mu, if l is smaller than in all rounds before
///       t_i   = <v, x_i - mu>^2
///       c_i   = c_i (1 - t_i / t),  where t is the largest t_i of those with c_i > 0
///
/// - x_i: vectors of d elements, like the result.
/// - Condition: n >= 2f + 1. f n^3 <= 500,000,000 limits the time, which attackers could otherwise extend to minutes.
/// - f = 0: the result is the average of all inputs.
/// - Eigenvectors: exact up to rounding. ByzFL takes one step of the power method from a random vector instead, with
///   other results. For a repeated eigenvalue, v is one of its eigenvectors, the same for equal distances.
/// - Ties: an input with t_i > (1 - 1e-9) t loses all its weight, because only rounding may distinguish it from the one
///   with t. Of equal l, the first round wins. l = 0 ends the rounds: all inputs that have a weight are equal.
/// - Rounding: all rounds use the n x n inner products of the centred inputs, which follow from the distances.
/// - Complexity: O(n^2 d) for the distances, then at most n rounds of O(n^3). Each removes the weight of at least one
///   input.
/// - Example: 0, 1, 2, 9 with f = 1 have mu = 3 and t_i = 9, 4, 1, 36. The weights become 3/4, 8/9, 35/36 and 0. Their
///   sum is above 2, and their mean, 1.09, is the result.
/// - Reference: Allouah, Guerraoui and Stephan, "Towards Trustworthy Federated Learning with Untrusted Participants",
///   ICML 2025, arXiv 2505.01874.
public struct CovarianceFilter: AggregationRule {
  /// The name in a topology, `caf`, without parameters.
  public let specification = AggregationSpecification("caf")

  /// The maximum of f n^3. Byzantine inputs can cause the maximum number of rounds.
  static let maxOperations = 500_000_000

  /// Makes the rule, which has no parameters.
  public init() {}

  /// Checks n >= 2f + 1 and f n^3 <= 500,000,000, and returns the reason if that fails, or else nil.
  public func violation(inputs count: Int, tolerating f: Int) -> String? {
    if let reason = violation(inputs: count, tolerating: f, factor: 2, plus: 1) { return reason }
    // In floating point, because integers could overflow.
    return Double(f) * Double(count) * Double(count) * Double(count) <= Double(Self.maxOperations)
      ? nil : "\(name) needs f n^3 <= \(Self.maxOperations), but n = \(count) and f = \(f)."
  }

  /// The rule itself, since its weights depend only on the distances between the inputs.
  public var isotropicPart: (any AggregationRule)? { self }

  /// Kappa is ((2 + sqrt(2)) sqrt(f (n - f)) / (n - 2f) + sqrt(f / (n - 2f)))^2, and lambda follows from it.
  public func guarantee(inputs count: Int, tolerating f: Int, dimension: Int) -> Guarantee {
    // The proof, with the symbols of Guarantee+Derived.swift:
    //
    // The rule repeatedly lowers the weights of inputs that lie far out in the direction of the largest variance. Here,
    // c_i are the weights, w_S and w_B their sums inside and outside S, W = w_S + w_B, and rho = w_B / w_S. l is the
    // largest eigenvalue of the weighted covariance, u its eigenvector, and sigma the largest eigenvalue of S's
    // covariance. The q_i = c_i (u . (x_i - mean))^2 add up to W l, and each iteration lowers c_i in proportion to q_i.
    // Note that sigma <= V.
    //
    // 1. Inside S the q_i add up to at most h sigma (around S's own weighted mean) plus rho times those outside (the
    //    two means balance): to at most (h sigma + rho W l) / (1 + rho).
    // 2. While l > 2 h sigma / (n - 2f), this is less than half of W l, because (1 - rho) W >= w_S - w_B >= n - 2f. An
    //    iteration then takes less weight from S than from the rest. So w_S - w_B does not fall, and w_S stays above
    //    n - 2f.
    // 3. So there is a first iteration with l <= 2 h sigma / (n - 2f) before the weights are used up. The returned mean
    //    is of that iteration or a later one with a smaller l, and at least n - 2f of all weight is left there.
    // 4. The subset lemma bounds three distances, whose sum gives kappa:
    //    - from the returned mean to the mean of that first iteration, between which the weights lose at most 2f:
    //      2 sqrt(f h sigma) / (n - 2f);
    //    - from there to the mean of S with the same weights: sqrt(2 f h sigma) / (n - 2f);
    //    - from there to m: sqrt(f sigma / (n - 2f)).
    if f == 0 { return .ofPlainAverage }
    let h = Double(count - f)
    let rest = Double(count - 2 * f)
    let root = (2 + 2.squareRoot()) * (Double(f) * h).squareRoot() / rest + (Double(f) / rest).squareRoot()
    return .derived(
      inputs: count, tolerating: f, kappa: root * root,
      remark:
        "kappa holds in every direction, for the honest inputs' largest variance over all directions; it is far from "
        + "tight"
    )
  }

  /// Returns the weighted mean of the round with the smallest variance. Inputs with a positive weight in it count as
  /// selected.
  ///
  /// - Precondition: the inputs are finite and equally long, and `violation(inputs:tolerating:)` is nil.
  public func aggregate(_ inputs: [Vector], tolerating f: Int, in context: AggregationContext) -> Aggregate {
    requireCondition(inputs: inputs.count, tolerating: f)
    if f == 0 { return Aggregate(vector: mean(of: inputs, threads: context.threads), selected: Array(inputs.indices)) }
    let weights = Self.weights(of: context.squaredDistances(between: inputs), tolerating: f)
    let vector = combination(of: inputs, weights: weights, threads: context.threads)
    return Aggregate(vector: vector, selected: inputs.indices.filter { weights[$0] > 0 })
  }

  /// The weights, of sum 1, that define the result for points with these squared distances.
  static func weights(of distances: DistanceMatrix, tolerating f: Int) -> [Double] {
    var weights = [Double](repeating: 1, count: distances.count)
    var best: (spread: Double, weights: [Double]) = (.infinity, weights)
    while true {
      let sum = weights.reduce(0, +)
      guard sum > Double(distances.count - 2 * f) else { return best.weights }
      let shares = weights.map { $0 / sum }
      let direction = widestDirection(of: distances, weights: shares)
      if direction.spread < best.spread { best = (direction.spread, shares) }
      guard let largest = direction.squares.max(), largest > 0 else { return best.weights }
      for (point, square) in zip(direction.points, direction.squares) {
        weights[point] = square > (1 - 1e-9) * largest ? 0 : weights[point] * (1 - square / largest)
      }
    }
  }
}

/// The direction in which weighted points have the largest variance.
///
/// With K for the inner products of the centred points and p for the weights, the covariance has the same nonzero
/// eigenvalues as the matrix of sqrt(p_i) K_ij sqrt(p_j). An eigenvector u of that matrix gives the direction sum of
/// sqrt(p_j) u_j x_j, over the centred x_j.
///
/// - Returns: the variance in this direction (the largest eigenvalue), the points with a nonzero weight, and the square
///   of each such point's coordinate in this direction, relative to the mean and times a common factor.
private func widestDirection(
  of distances: DistanceMatrix, weights: [Double]
) -> (spread: Double, points: [Int], squares: [Double]) {
  let points = weights.indices.filter { weights[$0] > 0 }
  let products = SymmetricMatrix(centring: distances, of: points, weights: points.map { weights[$0] })
  let roots = points.map { weights[$0].squareRoot() }
  let system = Eigensystem(SymmetricMatrix(count: points.count) { roots[$0] * products[$0, $1] * roots[$1] })
  let coefficients = zip(roots, system.vectors[0]).map { $0 * $1 }
  let squares = points.indices.map { point in
    var along = 0.0
    for (other, coefficient) in coefficients.enumerated() { along += products[point, other] * coefficient }
    return along * along
  }
  return (max(0, system.values[0]), points, squares)
}
