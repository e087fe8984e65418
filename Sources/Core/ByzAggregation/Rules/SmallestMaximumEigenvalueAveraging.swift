import ByzNumerics

/// Smallest maximum eigenvalue averaging (SMEA): the average of the n - f inputs with the smallest maximum variance
/// over all directions.
///
///     cov(S) = (1 / (n - f)) * sum over i in S of (x_i - mean of S)(x_i - mean of S)'
///     S      = the set of n - f indices for which the largest eigenvalue of cov(S) is smallest
///     SMEA   = (1 / (n - f)) * sum over i in S of x_i
///
/// - x_i: vectors of d elements, like the result.
/// - Condition: n >= 2f + 1. C(n, f) <= 10,000 and C(n, f) (n - f)^3 <= 200,000,000 limit the search, which tries up to
///   C(n, f) sets with up to (n - f)^3 operations each. Attackers could otherwise extend it to seconds.
/// - Ties: sets are visited in lexicographic order. One replaces the best so far if its eigenvalue is smaller by more
///   than 1e-12 of the value, far more than rounding errors.
/// - Eigenvalues: those of the centred inputs' inner products, which follow from the distances.
/// - Complexity: O(n^2 d) for the distances, and an exact search that skips sets by bounds, see `SpreadSearch`: some
///   tenths of a second at most, and 10 ms for n = 15 and f = 7.
/// - Example: 0, 1, 2, 9 with f = 1 give S = {0, 1, 2}, counted from 0, and the average 1.
/// - Reference: Allouah, Guerraoui, Gupta, Pinot and Stephan, "On the Privacy-Robustness-Utility Trilemma in
///   Distributed Learning", ICML 2023, arXiv 2302.04787.
public struct SmallestMaximumEigenvalueAveraging: SelectingRule {
  /// The name in a topology, `smea`, without parameters.
  public let specification = AggregationSpecification("smea")

  /// The maximum number of sets, C(n, f).
  static let maxSets = 10_000
  /// The maximum of C(n, f) (n - f)^3.
  static let maxOperations = 200_000_000

  /// Makes the rule, which has no parameters.
  public init() {}

  /// Checks n >= 2f + 1, and for f > 0 also C(n, f) <= 10,000 and C(n, f) (n - f)^3 <= 200,000,000. Returns the reason
  /// if that fails, or else nil.
  public func violation(inputs count: Int, tolerating f: Int) -> String? {
    if let reason = violation(inputs: count, tolerating: f, factor: 2, plus: 1) { return reason }
    if f == 0 { return nil }
    let limit = Self.maxSets
    let numbers = "n = \(count) and f = \(f)"
    guard let sets = Self.subsets(of: count, excluding: f, atMost: limit) else {
      return "\(name) tries C(n, f) sets of inputs and needs C(n, f) <= \(limit), but \(numbers)."
    }
    let size = count - f
    // No overflow: for f > 0, n is at most C(n, f), which is at most 10,000.
    if sets * size * size * size <= Self.maxOperations { return nil }
    return "\(name) needs C(n, f) (n - f)^3 <= \(Self.maxOperations), but \(numbers)."
  }

  /// C(`count`, `f`), or nil if it is above `limit`; `f` is less than half of `count`.
  static func subsets(of count: Int, excluding f: Int, atMost limit: Int) -> Int? {
    var ways = 1
    for index in 0..<f {
      let (product, isTooLarge) = ways.multipliedReportingOverflow(by: count - index)
      ways = product / (index + 1)
      if isTooLarge || ways > limit { return nil }
    }
    return ways
  }

  /// Kappa is 4f / (n - 2f), and lambda follows from it.
  public func guarantee(inputs count: Int, tolerating f: Int, dimension: Int) -> Guarantee {
    // The proof, with the symbols of Guarantee+Derived.swift:
    //
    // The rule averages the h inputs whose largest variance in any direction is the smallest.
    //
    // 1. S is one of the candidates, so in every direction, both S and the chosen set have a variance of at most V.
    // 2. The two sets share at least n - 2f inputs. By the subset lemma in the direction of F - m, the mean of these is
    //    within sqrt(V f / (n - 2f)) of both F and m. So |F - m|^2 <= 4 V f / (n - 2f).
    if f == 0 { return .ofPlainAverage }
    return .derived(
      inputs: count, tolerating: f, kappa: 4 * Double(f) / Double(count - 2 * f),
      remark: "kappa holds in every direction, for the honest inputs' largest variance over all directions")
  }

  func selection(of inputs: [Vector], tolerating f: Int, in context: AggregationContext) -> [Int] {
    if f == 0 { return Array(inputs.indices) }
    return SpreadSearch.subset(of: context.squaredDistances(between: inputs), excluding: f)
  }
}
