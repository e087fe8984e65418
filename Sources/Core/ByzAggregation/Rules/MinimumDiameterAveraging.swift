import ByzNumerics

/// Minimum-diameter averaging (MDA): the average of the n - f inputs that are closest together.
///
///     S   = the set of n - f indices with the smallest  max over i, j in S of |x_i - x_j|
///     MDA = (1 / (n - f)) * sum over i in S of x_i
///
/// - x_i: vectors of d elements, like the result. |.|: the Euclidean norm.
/// - Condition: n >= 2f + 1. Then S contains an honest input, and no Byzantine input of S is further from it than some
///   two honest inputs are from each other. f <= 64 limits the search time.
/// - Ties: S is the lexicographically smallest ascending sequence of indices, on every server.
/// - Complexity: O(n^2 d) for the distances. The exact search looks O(log n) times, and then at most once for each
///   input, for a vertex cover of size f in a graph of n vertices, see `VertexCover`. This is exponential in f in the
///   worst case, and Byzantine inputs can produce any graph. The worst graphs found by random draws, among known graphs
///   and by a search take 1.5 ms for n = 100 and f = 33, 15 ms for n = 100 and f = 49, and 0.1 s for n = 128 and f = 63
///   on a server's core. f = 80 can take 2 s, and f = 100 more than 10 s, so attackers could stall a run. The usual
///   search tries all C(n, f) sets.
/// - Example: 0, 1, 2, 9 with f = 1 give S = {0, 1, 2}, counted from 0, and the average 1.
/// - References: El-Mhamdi et al., "Genuinely Distributed Byzantine Machine Learning", PODC 2020, arXiv 1905.03853;
///   Farhadkhani et al., "Byzantine Machine Learning Made Easy by Resilient Averaging of Momentums", ICML 2022,
///   arXiv 2205.12173, for its guarantees with momentum.
public struct MinimumDiameterAveraging: SelectingRule {
  /// The name in a topology, `mda`, without parameters.
  public let specification = AggregationSpecification("mda")

  /// The largest f for which the search is fast for all inputs.
  package static let maxByzantine = 64

  /// Makes the rule, which has no parameters.
  public init() {}

  /// Checks n >= 2f + 1 and f <= 64, and returns the reason if that fails, or else nil.
  public func violation(inputs count: Int, tolerating f: Int) -> String? {
    if let reason = violation(inputs: count, tolerating: f, factor: 2, plus: 1) { return reason }
    return f <= Self.maxByzantine
      ? nil
      : "\(name) needs f <= \(Self.maxByzantine), but f = \(f): Byzantine inputs could make its search last for "
        + "minutes. The rules median and trimmed-mean have no such limit."
  }

  /// Lambda is at most 2f / (n - f), as in Farhadkhani et al. (2022). Kappa is at most
  /// (f sqrt(2 / (n - f)) + sqrt(f / (n - 2f)))^2.
  public func guarantee(inputs count: Int, tolerating f: Int, dimension: Int) -> Guarantee {
    // The proof, with the symbols of Guarantee+Derived.swift:
    //
    // The rule averages the h inputs with the smallest diameter.
    //
    // 1. S is one of the candidates, so the chosen set has a diameter of at most D.
    // 2. Each of the two sets lacks only f inputs, so they share a set C of at least n - 2f >= 1 vectors.
    // 3. Pair the vectors that are only in one set with those only in the other. There are at most f pairs, and both
    //    vectors of a pair are within D of any vector of C. So |F - m| <= 2 f D / h, which gives lambda.
    // 4. At most f chosen vectors are outside C, each within D <= sqrt(2 h V) of all of C. So |F - mean of C| <= f
    //    sqrt(2 / h) sqrt(V).
    // 5. By the subset lemma, |mean of C - m| <= sqrt(V f / (n - 2f)). Adding this to 4 gives kappa.
    if f == 0 { return .ofPlainAverage }
    let h = Double(count - f)
    let byzantine = Double(f)
    // The distance of the selected Byzantine inputs to the selected honest ones, plus that of the latter to the honest
    // mean.
    let root = byzantine * (2 / h).squareRoot() + (byzantine / (h - byzantine)).squareRoot()
    return .derived(
      inputs: count, tolerating: f, lambda: 2 * byzantine / h, kappa: root * root,
      remark: "it averages the n - f momentums that are closest together")
  }

  func selection(of inputs: [Vector], tolerating f: Int, in context: AggregationContext) -> [Int] {
    if f == 0 { return Array(inputs.indices) }
    // Squares have the same order as distances. Roots could turn different values into ties.
    return DiameterSearch(distances: context.squaredDistances(between: inputs), excluding: f).subset()
  }
}
