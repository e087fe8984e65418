import ByzNumerics
import CKernels

/// The coordinate-wise median.
///
///     Median(x_1, ..., x_n)[c] = median(x_1[c], ..., x_n[c])    for every coordinate c
///
/// - x_i: vectors of d elements, like the result.
/// - Condition: n >= 2f + 1. Then every coordinate of the result is between the smallest and the largest honest value.
/// - Even n, rounding and ties: see `coordinatewiseMedian(of:threads:)`.
/// - Complexity: O(d n log^2 n), almost independent of the values.
/// - Example: (1, 5), (2, 3), (9, 4) give (2, 4).
/// - Reference: El-Mhamdi et al., "Genuinely Distributed Byzantine Machine Learning", PODC 2020, arXiv 1905.03853,
///   which contracts the servers' models with it.
public struct CoordinatewiseMedian: MixingRule {
  /// The name in a topology, `median`, without parameters.
  public let specification = AggregationSpecification("median")
  /// True: each element of the result depends only on the inputs' elements at the same index.
  public var isCoordinatewise: Bool { true }

  /// Makes the rule, which has no parameters.
  public init() {}

  /// Kappa is at most (ceil(n / 2) - 1) / (floor(n / 2) + 1 - f). Lambda also depends on `dimension`.
  public func guarantee(inputs count: Int, tolerating f: Int, dimension: Int) -> Guarantee {
    // The proof, with the symbols of Guarantee+Derived.swift:
    //
    // Let d = 1 and p = floor(n/2) + 1 - f.
    //
    // 1. For an odd n, at least p values of S are not below the median, so it is at most the mean of the p highest. For
    //    an even n, it is at most the mean of the p-th and the (p - 1)-th highest, which gives the same bound.
    // 2. Likewise, the median is at least the mean of the p lowest values of S.
    // 3. The subset lemma with t = p gives both coefficients.
    let factor = Guarantee.dimensionFactor(inputs: count, tolerating: f, dimension: dimension)
    return .derived(
      inputs: count, tolerating: f, lambda: Double((count + 1) / 2 - 1) / Double(count - f) * factor,
      kappa: Self.kappa(inputs: count, tolerating: f), remark: "every coordinate is between honest values")
  }

  /// The median is between the means of the lowest and of the highest p honest values, p = floor(n / 2) + 1 - f.
  static func kappa(inputs count: Int, tolerating f: Int) -> Double {
    Double((count + 1) / 2 - 1) / Double(count / 2 + 1 - f)
  }

  func mixture(of inputs: [Vector], tolerating f: Int, in context: AggregationContext) -> Vector {
    coordinatewiseMedian(of: inputs, threads: context.threads)
  }
}

/// The coordinate-wise median of n >= 1 finite vectors of one length.
///
/// For an even n, it is the exact mean of the two middle values, rounded to the nearest float once. So it is between
/// them, huge values do not overflow, and denormals keep every bit that a float can hold. (Halving each value first
/// would round the smallest denormal to zero.) The order of the inputs does not affect the result, not even the sign of
/// a zero, since -0 is less than +0.
///
/// - Parameters:
///   - inputs: at least one finite vector, all with d elements.
///   - threads: the maximum number of threads, which does not affect the result.
/// - Returns: a vector of d elements.
public func coordinatewiseMedian(of inputs: [Vector], threads: Int = 1) -> Vector {
  guard inputs.count > byz_register_rows else {
    return coordinatewise(inputs, threads: threads) { rows, length, result in
      byz_median_in_registers(byz_best_instructions(), rows, rows.count, length, result)
    }
  }
  let (inputs, repeated) = SelectionNetwork.arranged(inputs)
  let middle = (inputs.count - 1) / 2...inputs.count / 2
  let network = SelectionNetwork(count: inputs.count, ranks: middle, repeated: repeated)
  return coordinatewise(inputs, threads: threads) { rows, length, result in
    network.withNetwork { byz_median_by_network(byz_best_instructions(), $0, rows, rows.count, length, $1, result) }
  }
}
