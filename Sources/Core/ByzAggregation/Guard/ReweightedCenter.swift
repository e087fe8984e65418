import ByzNumerics

/// The first stage of ``GuardedMinimumDiameterAveraging``, without its memory: MDA finds the center, and all inputs
/// near it count. That is how one reweights a minimum covariance determinant (Rousseeuw and Van Driessen, "A Fast
/// Algorithm for the Minimum Covariance Determinant Estimator", Technometrics 1999).
///
/// It is a rule of its own only so that attacks can search against it cheaply.
struct ReweightedCenter: AggregationRule {
  let specification = AggregationSpecification("reweighted-mda")

  /// The distance from the center, in radii, beyond which an input's pull fades.
  private static let reach = 2.0

  /// The fit of `DistanceMatrix.guardFit` that begins with MDA's choice, and the inputs' weights, which add up to 1.
  ///
  /// An input within the radius r counts fully, unless it has the direction of another. One at the distance x > r pulls
  /// as if it were clipped to r, and from 2r on, only as much as one at 2r^2 / x.
  static func fit(_ inputs: [Vector], standings: [Double], tolerating f: Int, in context: AggregationContext)
    -> (fit: DistanceMatrix.GuardFit, weights: [Double])
  {
    let distances = context.squaredDistances(between: inputs)
    let closest = DiameterSearch(distances: distances, excluding: f).subset()
    let fit = distances.guardFit(tolerating: f, from: closest, standings: standings)
    let weights = inputs.indices.map { input in
      let nearness = fit.squares[input] > 0 ? reach * (fit.squaredRadius / fit.squares[input]).squareRoot() : 1
      return standings[input] * fit.weights[input].squareRoot() * min(1, nearness)
    }
    let total = weights.reduce(0, +)
    return (fit, weights.map { $0 / total })
  }

  func guarantee(inputs count: Int, tolerating f: Int, dimension: Int) -> Guarantee {
    Guarantee(remark: "the bound of the whole rule comes from its clamp")
  }

  func aggregate(_ inputs: [Vector], tolerating f: Int, in context: AggregationContext) -> Aggregate {
    let weights = Self.fit(inputs, standings: inputs.map { _ in 1 }, tolerating: f, in: context).weights
    return Aggregate(vector: combination(of: inputs, weights: weights, threads: context.threads), weighting: weights)
  }
}
