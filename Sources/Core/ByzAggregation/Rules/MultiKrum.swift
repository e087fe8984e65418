import ByzNumerics

/// Multi-Krum: the average of the m inputs with the smallest scores of ``Krum``.
///
///     score(i)  = the sum of |x_i - x_j|^2 over the n - f - 2 other inputs x_j that are nearest to x_i
///     MultiKrum = (1 / m) * sum of the m inputs of the smallest scores
///
/// - x_i: vectors of d elements, like the result. |.|: the Euclidean norm.
/// - Condition: n >= 2f + 3, and m <= n - f - 2.
/// - m: the parameter `keep`, by default n - f - 2. ByzFL averages n - f inputs, with scores that count n - f - 1
///   neighbours. m = 1 is Krum.
/// - Complexity: O(n^2 d) for the distances, O(n^2 log n) for the scores.
/// - Example: 0, 1, 3, 4, 50 with f = 1 have the scores 10, 5, 5, 10 and 4325; with m = 2 the result is 2.
/// - References: that of ``Krum``; El Mhamdi, Guerraoui and Rouault, "The Hidden Vulnerability of Distributed Learning
///   in Byzantium", ICML 2018, arXiv 1802.07927.
public struct MultiKrum: SelectingRule {
  /// m, the number of averaged inputs. Nil stands for n - f - 2.
  private let keep: Int?

  /// Makes the rule that averages the `keep` inputs with the smallest scores.
  ///
  /// - Parameter keep: m, which must be at least 1; nil for n - f - 2, the largest valid value.
  public init(keep: Int? = nil) {
    precondition(keep ?? 1 >= 1, "keep must be at least 1, not \(keep ?? 1)")
    self.keep = keep
  }

  /// The name in a topology, `multi-krum`, with the parameter `keep` if it was given.
  public var specification: AggregationSpecification {
    AggregationSpecification("multi-krum", keep.map { ["keep": Double($0)] } ?? [:])
  }

  /// Checks n >= 2f + 3 and `keep` <= n - f - 2, and returns the reason if that fails, or else nil.
  public func violation(inputs count: Int, tolerating f: Int) -> String? {
    if let reason = violation(inputs: count, tolerating: f, factor: 2, plus: 3) { return reason }
    guard let keep, keep > count - f - 2 else { return nil }
    return "\(name) needs keep <= n - f - 2, but keep = \(keep), n = \(count) and f = \(f)."
  }

  /// The bounds of ``Krum``, or smaller ones if many inputs are averaged.
  public func guarantee(inputs count: Int, tolerating f: Int, dimension: Int) -> Guarantee {
    // The proof, with the symbols of Guarantee+Derived.swift, and c and t as in that for `Krum`:
    //
    // The rule averages the m' <= h - 2 inputs with the smallest scores. Krum's coefficients hold for any m': no kept
    // score is above that of an input of S that is not kept, so none is above c D^2, and their mean is not above the
    // mean over S.
    //
    // If many inputs are kept, smaller coefficients follow. With b for the number of kept inputs outside S, they are
    // the largest over b <= f of
    //
    //     lambda: (b (sqrt(c / t) + (h - t) / h) + (m' - b) (h - m' + b) / h) / m'
    //     kappa:  ((b (sqrt(c h (1 + h / (h - m' + b)) / ((h - 1) t)) + sqrt((h - t) / t))
    //              + sqrt((m' - b) (h - m' + b))) / m')^2
    //
    // 1. h - m' + b inputs of S are not kept. The score of a kept one is at most their mean score, so at most
    //    c / (h - 1) h V (1 + h / (h - m' + b)). This bounds the b inputs as for Krum.
    // 2. The sum of x_i - m over the kept inputs of S is at most sqrt((m' - b) (h - m' + b) V), and at most
    //    (m' - b) (h - m' + b) D / h.
    //
    // With f = 0 this also improves Krum's own coefficients (m' = 1).
    .ofKrum(inputs: count, tolerating: f, selecting: keep ?? count - f - 2)
  }

  func selection(of inputs: [Vector], tolerating f: Int, in context: AggregationContext) -> [Int] {
    let nearest = inputs.count - f - 2
    let scores = KrumScores(distances: context.squaredDistances(between: inputs))
    return scores.best(keep ?? nearest, nearest: nearest).sorted()
  }
}
