import ByzNumerics

/// Krum: the input that is closest to its nearest neighbours.
///
///     score(i) = the sum of |x_i - x_j|^2 over the n - f - 2 other inputs x_j that are nearest to x_i
///     Krum     = x_i of the smallest score
///
/// - x_i: vectors of d elements, like the result, a copy of an input. |.|: the Euclidean norm.
/// - Condition: n >= 2f + 3. Then an honest input has enough honest neighbours for its whole score, and a Byzantine
///   input's score counts at least two honest ones. So no input far from all honest ones has a small score.
/// - Neighbours: n - f - 2, as in the paper. ByzFL counts n - f - 1 and may select another input.
/// - Rounding: scores are summed from the smallest distance on. The result has the input's bits.
/// - Complexity: O(n^2 d) for the distances, O(n^2 log n) for the scores.
/// - Example: 0, 1, 3, 4, 50 with f = 1: each score counts two neighbours. The scores are 10, 5, 5, 10 and 4325, and
///   the result is 1.
/// - Reference: Blanchard, El Mhamdi, Guerraoui and Stainer, "Machine Learning with Adversaries: Byzantine Tolerant
///   Gradient Descent", NeurIPS 2017, arXiv 1703.02757.
public struct Krum: SelectingRule {
  /// The name in a topology, `krum`, without parameters.
  public let specification = AggregationSpecification("krum")

  /// Makes the rule, which has no parameters.
  public init() {}

  /// Checks n >= 2f + 3, and returns the reason if that fails, or else nil.
  public func violation(inputs count: Int, tolerating f: Int) -> String? {
    violation(inputs: count, tolerating: f, factor: 2, plus: 3)
  }

  /// The bounds that follow from the selected input having the smallest score. They do not depend on `dimension`.
  public func guarantee(inputs count: Int, tolerating f: Int, dimension: Int) -> Guarantee {
    // The proof, with the symbols of Guarantee+Derived.swift:
    //
    // An input's *score* is the sum of its squared distances to its c = n - f - 2 nearest others. The rule returns the
    // input k with the smallest score. Let T be the vectors of S among k and these neighbours. There are at least
    // t = c - f + 1 = n - 2f - 1 of them.
    //
    // 1. The score of k is at most any other score. So it is at most c D^2, and at most the mean over i in S of
    //    c / (h - 1) times the sum of |x_i - x_j|^2 over S, which is 2 h V c / (h - 1).
    // 2. The score of k is at least t |x_k - mean of T|^2. Together with 1, that bounds the distance from x_k to the
    //    mean of T.
    // 3. The subset lemma bounds the distance from there to m.
    .ofKrum(inputs: count, tolerating: f, selecting: 1)
  }

  func selection(of inputs: [Vector], tolerating f: Int, in context: AggregationContext) -> [Int] {
    // The mean of one vector is a copy of it.
    MultiKrum(keep: 1).selection(of: inputs, tolerating: f, in: context)
  }
}
