import ByzNumerics

/// Phocas: the mean of every coordinate's n - f values closest to their trimmed mean.
///
///     t = (v_{f+1} + ... + v_{n-f}) / (n - 2f),  where v_1 <= ... <= v_n are x_1[c], ..., x_n[c] in ascending order,
///     Phocas(x_1, ..., x_n)[c] = the mean of the n - f values x_i[c] with the smallest |x_i[c] - t|
///
/// - x_i: vectors of d elements, like the result.
/// - Condition: n >= 2f + 1. Then t is between honest values, and no averaged value is further from t than the furthest
///   honest one.
/// - Ties: of two values at the same distance from t, the smaller one is averaged. In ascending order, the averaged
///   values are v_{s+1}, ..., v_{s+n-f}, where s is the number of k in 1...f with t - v_k > v_{k+n-f} - t, both
///   differences in f64.
/// - Rounding: as in ``TrimmedMean``, but t is not rounded to f32.
/// - Complexity: O(d n log^2 n), almost independent of the values.
/// - Example: 0, 1, 5, 6, 9 with f = 1 have the trimmed mean 4. Without 9, the mean is 3.
/// - Reference: Xie, Koyejo and Gupta, "Phocas: dimensional Byzantine-resilient stochastic gradient descent", 2018,
///   arXiv 1805.09682.
public struct Phocas: MixingRule {
  /// The name in a topology, `phocas`, without parameters.
  public let specification = AggregationSpecification("phocas")
  /// True: each element of the result depends only on the inputs' elements at the same index.
  public var isCoordinatewise: Bool { true }

  /// Makes the rule, which has no parameters.
  public init() {}

  /// Kappa is at most 4f / (n - 2f). For d = 1, lambda is at most 2f / (n - f).
  public func guarantee(inputs count: Int, tolerating f: Int, dimension: Int) -> Guarantee {
    // `Guarantee.ofNearest` has the proof.
    if f == 0 { return .ofPlainAverage }
    return .ofNearest(
      inputs: count, tolerating: f, dimension: dimension, centreKappa: Double(f) / Double(count - 2 * f))
  }

  func mixture(of inputs: [Vector], tolerating f: Int, in context: AggregationContext) -> Vector {
    sortedFold(.around_middle, dropping: f, of: inputs, threads: context.threads)
  }
}
