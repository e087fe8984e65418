import ByzNumerics

/// The coordinate-wise trimmed mean: the mean of every coordinate's values without the f smallest and the f largest.
///
///     TrimmedMean(x_1, ..., x_n)[c] = (v_{f+1} + ... + v_{n-f}) / (n - 2f)    for every coordinate c,
///     where v_1 <= ... <= v_n are x_1[c], ..., x_n[c] in ascending order
///
/// - x_i: vectors of d elements, like the result.
/// - Condition: n >= 2f + 1. Then all values that remain, and so the result, are between the smallest and the largest
///   honest value.
/// - Special cases: the median for n = 2f + 1, and the average for f = 0, up to the order of summation.
/// - Rounding: values are summed in f64 in ascending order, starting from +0. So the order of the inputs does not
///   affect the result, and zeros of any sign give +0.
/// - Complexity: O(d n log^2 n), almost independent of the values.
/// - Example: 1, 2, 4, 6, 100 with f = 1 give (2 + 4 + 6) / 3 = 4.
/// - Reference: Yin, Chen, Ramchandran and Bartlett, "Byzantine-Robust Distributed Learning: Towards Optimal
///   Statistical Rates", ICML 2018, arXiv 1803.01498, whose share of values dropped at each end is f / n here.
public struct TrimmedMean: MixingRule {
  /// The name in a topology, `trimmed-mean`, without parameters.
  public let specification = AggregationSpecification("trimmed-mean")
  /// True: each element of the result depends only on the inputs' elements at the same index.
  public var isCoordinatewise: Bool { true }

  /// Makes the rule, which has no parameters.
  public init() {}

  /// Kappa is f / (n - 2f), the smallest that any rule can have. For d = 1, lambda is at most f / (n - f).
  public func guarantee(inputs count: Int, tolerating f: Int, dimension: Int) -> Guarantee {
    // The proof, with the symbols of Guarantee+Derived.swift:
    //
    // The rule drops the f lowest and the f highest values. Let d = 1, and let y_1 <= ... <= y_h be the values of S.
    //
    // 1. Only f inputs are outside S, so the k-th smallest input lies between y_(k-f) and y_k.
    // 2. Hence F lies between the mean of the lowest h - f values of S, and that of the highest h - f.
    // 3. The subset lemma with t = h - f = n - 2f gives both coefficients.
    if f == 0 { return .ofPlainAverage }
    let factor = Guarantee.dimensionFactor(inputs: count, tolerating: f, dimension: dimension)
    return .derived(
      inputs: count, tolerating: f, lambda: Double(f) / Double(count - f) * factor,
      kappa: Double(f) / Double(count - 2 * f), remark: "no rule can have a smaller kappa, f / (n - 2f)")
  }

  func mixture(of inputs: [Vector], tolerating f: Int, in context: AggregationContext) -> Vector {
    sortedFold(.middle, dropping: f, of: inputs, threads: context.threads)
  }
}
