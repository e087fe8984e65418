import ByzNumerics
import ByzText

/// Adaptive robust clipping (ARC): scales the inputs with the largest norms down to the largest norm of the others.
///
///     k   = floor(2 (f / n) (n - f))
///     C   = the (k + 1)-th largest of |x_1|, ..., |x_n|
///     y_i = x_i min(1, C / |x_i|)
///
/// - x_i: vectors of d elements, like the n results. |.|: the Euclidean norm.
/// - Condition: n >= 2f + 1.
/// - k: in integers, (2 f (n - f)) / n rounded down; at most n / 2.
/// - Ties: they do not affect C, and inputs with the norm C do not change.
/// - Rounding: as in ``Clipping``.
/// - Complexity: O(n d + n log n).
/// - Example: 1, -2, 3, 60 with f = 1 have k = 1, so C = 3, and become 1, -2, 3, 3.
/// - Reference: Allouah, Guerraoui, Gupta, Jellouli, Rizk and Stephan, "Adaptive Gradient Clipping for Robust Federated
///   Learning", ICLR 2025, arXiv 2405.14432.
public struct AdaptiveRobustClipping: PreAggregation {
  /// The name in a topology, `arc`, without parameters.
  public let specification = Specification(name: "arc")

  /// Makes the pre-aggregation, which has no parameters.
  public init() {}

  /// Adds at most k / (n - f) to the following rule's lambda, and k / (n - f - k) to its kappa.
  public func guarantee(followedBy guarantee: Guarantee, inputs count: Int, tolerating f: Int) -> Guarantee {
    // The proof, with the symbols of Guarantee+Derived.swift:
    //
    // Adaptive robust clipping shortens the k longest inputs to the length of the next one. Let y_i be the clipped x_i,
    // let e_i = x_i - y_i, and let V_y and V_e be their variances over S.
    //
    // 1. Clipping is a projection on a ball: it brings no two vectors further apart, and V >= V_y + V_e.
    // 2. At most k of S are clipped, each by at most D, since one of S is not clipped. So |mean of e| <= k D / h, and
    //    by the subset lemma, |mean of e|^2 <= V_e k / (h - k).
    // 3. By Cauchy and Schwarz (sqrt(kappa V_y) + sqrt(V_e k / (h - k)))^2 <= (kappa + k / (h - k)) (V_y + V_e).
    let h = Double(count - f)
    let k = Double(clippedCount(of: count, tolerating: f))
    return .derived(
      inputs: count, tolerating: f, lambda: guarantee.lambda.map { $0 + k / h },
      kappa: guarantee.kappa.map { $0 + k / (h - k) }, remark: guarantee.remark)
  }

  /// Returns the n inputs in their order, with the k largest norms clipped to the next largest.
  ///
  /// - Precondition: the inputs are finite and equally long, and n >= 2f + 1.
  public func apply(to inputs: [Vector], tolerating f: Int, in context: AggregationContext) -> [Aggregate] {
    let norms = squaredNorms(of: inputs, threads: context.threads).map { $0.squareRoot() }
    let limit = norms.sorted(by: >)[clippedCount(of: inputs.count, tolerating: f)]
    return clipped(inputs, of: norms, to: limit, threads: context.threads)
  }

  /// k, the number of clipped inputs.
  private func clippedCount(of count: Int, tolerating f: Int) -> Int { 2 * f * (count - f) / count }
}
