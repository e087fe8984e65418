import ByzNumerics

/// Bulyan over Krum: selects inputs by Krum one at a time, then averages every coordinate's values closest to their
/// median.
///
///     R_1 = all inputs; then theta = n - 2f times, for k = 1, ..., theta:
///       s_k     = Krum's selection from R_k, by the sums of squared distances to the max(1, |R_k| - f - 2)
///                 nearest others
///       R_k+1   = R_k without s_k
///     Bulyan[c] = the average of the theta - 2f values among s_1[c], ..., s_theta[c] closest to their median
///
/// - x_i: vectors of d elements, like the result. |.|: the Euclidean norm.
/// - Condition: n >= 4f + 3. Then most of every coordinate's theta >= 2f + 3 values are honest, and an averaged
///   Byzantine value is between honest ones or close to them.
/// - Minimum of one neighbour: R_k shrinks to 2f + 1 inputs. So the last scores count fewer than the f + 1 neighbours
///   that Krum's condition ensures, and would count none for f = 1: the first index would win regardless of the inputs.
///   (The paper selects n - 2f inputs by Krum, as here. The authors' implementation is ``MultiBulyan``.)
/// - Ties: of values equally far from the median, the smaller ones are averaged.
/// - Even theta: the median is the mean of the two middle values, in f64.
/// - Rounding: averages are summed from the smallest value on.
/// - Complexity: O(n^2 d) for the distances, O(n^3) for the selection, O(d theta log theta) for the average.
/// - Example: 0, 1, 2, 3, 4, 5, 90 with f = 1: the selection is 2, 3, 1, 4 and 0, and the mean of the three closest to
///   their median is 2.
/// - Reference: El Mhamdi, Guerraoui and Rouault, "The Hidden Vulnerability of Distributed Learning in Byzantium",
///   ICML 2018, arXiv 1802.07927.
public struct Bulyan: AggregationRule {
  /// The name in a topology, `bulyan`, without parameters.
  public let specification = AggregationSpecification("bulyan")

  /// Makes the rule, which has no parameters.
  public init() {}

  /// Checks n >= 4f + 3, and returns the reason if that fails, or else nil.
  public func violation(inputs count: Int, tolerating f: Int) -> String? {
    violation(inputs: count, tolerating: f, factor: 4, plus: 3)
  }

  /// The bounds of the final averaging around the median, or 0 for f = 0. They ignore the selection by Krum, and are
  /// far from tight.
  public func guarantee(inputs count: Int, tolerating f: Int, dimension: Int) -> Guarantee {
    // The proof, with the symbols of Guarantee+Derived.swift:
    //
    // The rule selects n - 2f inputs. In each coordinate, it averages the b = n - 4f of them that are nearest to their
    // median z. Let d = 1 and p = ceil((n - 2f) / 2) - f.
    //
    // 1. At least half of the selected, rounded up, are not below z, p of them in S; as many are not above z. So z lies
    //    between means of p values of S.
    // 2. At least n - 3f of the selected are in S, and b = n - 4f are averaged. So each averaged v outside S can be
    //    paired with a y of S that was selected and not averaged, and |v - z| <= |y - z|.
    // 3. Hence |v - m| <= |y - m| + 2 |z - m|, and |v - m| <= |y - z| + |z - m| <= D + D (h - 1) / h.
    // 4. Over the averaged and paired values of S, b in all, the mean of |y - m| is at most sqrt(h V / b), and at most
    //    D (h - 1) / h.
    if f == 0 { return .ofPlainAverage }
    // Of the n - 2f selected values, n - 4f are averaged. The median is between means of p honest values.
    let h = Double(count - f)
    let averaged = Double(count - 4 * f)
    let p = Double((count - 2 * f + 1) / 2 - f)
    let share = min(1, Double(f) / averaged)
    let root = (h / averaged).squareRoot() + 2 * share * ((h - p) / p).squareRoot()
    let factor = Guarantee.dimensionFactor(inputs: count, tolerating: f, dimension: dimension)
    return .derived(
      inputs: count, tolerating: f, lambda: factor * ((h - 1) / h + share), kappa: root * root,
      remark: "lambda and kappa ignore the selection by Krum, and are far from tight")
  }

  /// Selects n - 2f inputs by Krum, and averages each coordinate's n - 4f values closest to their median.
  ///
  /// - Precondition: the inputs are finite and equally long, and `violation(inputs:tolerating:)` is nil.
  public func aggregate(_ inputs: [Vector], tolerating f: Int, in context: AggregationContext) -> Aggregate {
    requireCondition(inputs: inputs.count, tolerating: f)
    let selected =
      f == 0
      ? Array(inputs.indices)
      : Self.selection(by: context.squaredDistances(between: inputs), tolerating: f).sorted()
    let vector = sortedFold(.around_median, dropping: 2 * f, of: selected.map { inputs[$0] }, threads: context.threads)
    return Aggregate(vector: vector, selected: selected)
  }

  /// The n - 2f inputs that Krum selects, in the order of selection.
  static func selection(by distances: DistanceMatrix, tolerating f: Int) -> [Int] {
    var scores = KrumScores(distances: distances)
    return (0..<distances.count - 2 * f).flatMap { _ in
      let selected = scores.best(1, nearest: max(1, scores.count - f - 2))
      selected.forEach { scores.remove($0) }
      return selected
    }
  }
}
