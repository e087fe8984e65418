import ByzNumerics

/// The coordinate-wise mean around the median (MeaMed): the mean of every coordinate's n - f values closest to their
/// median.
///
///     m = median(x_1[c], ..., x_n[c])    for every coordinate c
///     MeaMed(x_1, ..., x_n)[c] = the mean of the n - f values x_i[c] with the smallest |x_i[c] - m|
///
/// - x_i: vectors of d elements, like the result.
/// - Condition: n >= 2f + 1. Then m is between honest values, and no averaged value is further from m than the furthest
///   honest one.
/// - Even n: m is the mean of the two middle values, in f64.
/// - Ties: of two values at the same distance from m, the smaller one is averaged. In ascending order, the averaged
///   values are v_{s+1}, ..., v_{s+n-f}, where s is the number of k in 1...f with m - v_k > v_{k+n-f} - m, both
///   differences in f64.
/// - Rounding: as in ``TrimmedMean``.
/// - Complexity: O(d n log^2 n), almost independent of the values.
/// - Examples: 1, 2, 4, 6, 100 with f = 1 have the median 4. Without 100, the mean is 3.25. For 0, 2, 4 there is a tie,
///   and (0 + 2) / 2 = 1.
/// - Reference: Xie, Koyejo and Gupta, "Generalized Byzantine-tolerant SGD", 2018, arXiv 1802.10116.
public struct MeanAroundMedian: MixingRule {
  /// The name in a topology, `meamed`, without parameters.
  public let specification = AggregationSpecification("meamed")
  /// True: each element of the result depends only on the inputs' elements at the same index.
  public var isCoordinatewise: Bool { true }

  /// Makes the rule, which has no parameters.
  public init() {}

  /// The bounds of averaging the n - f values nearest to the median, or 0 for f = 0. For d = 1, lambda is at most
  /// 2f / (n - f).
  public func guarantee(inputs count: Int, tolerating f: Int, dimension: Int) -> Guarantee {
    // `Guarantee.ofNearest` has the proof.
    if f == 0 { return .ofPlainAverage }
    return .ofNearest(
      inputs: count, tolerating: f, dimension: dimension,
      centreKappa: CoordinatewiseMedian.kappa(inputs: count, tolerating: f))
  }

  func mixture(of inputs: [Vector], tolerating f: Int, in context: AggregationContext) -> Vector {
    sortedFold(.around_median, dropping: f, of: inputs, threads: context.threads)
  }
}
