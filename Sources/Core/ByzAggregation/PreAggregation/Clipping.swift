import ByzNumerics
import ByzText

/// Static clipping: scales inputs with a norm above a limit down to this norm.
///
///     y_i = x_i min(1, C / |x_i|)
///
/// - x_i: vectors of d elements, like the n results. |.|: the Euclidean norm.
/// - C: the parameter `norm`, without a default, because suitable norms depend on the problem.
/// - Condition: n >= 1.
/// - Rounding: norms and C / |x_i| are f64, and each product is rounded to f32 once. So a clipped vector has the norm C
///   up to f32 rounding errors. Other inputs are passed on unchanged.
/// - Complexity: O(n d).
/// - Example: (3, 4) and (0, 1) with C = 2.5 become (1.5, 2) and (0, 1).
public struct Clipping: PreAggregation {
  private let norm: Double

  /// Makes the pre-aggregation that limits each input's Euclidean norm to `norm`.
  ///
  /// - Precondition: `norm` is above 0.
  public init(norm: Double) {
    precondition(norm > 0, "norm must be above 0, not \(norm)")
    self.norm = norm
  }

  /// The name in a topology, `clip`, with the parameter `norm`.
  public var specification: Specification { Specification(name: "clip", parameters: ["norm": norm]) }

  /// Checks n >= 1, and returns the reason if that fails, or else nil. It accepts any f.
  public func violation(inputs count: Int, tolerating f: Int) -> String? { emptinessViolation(inputs: count) }

  /// No bounds, whichever rule follows, since clipping can shrink the inputs even if all are honest and equal.
  public func guarantee(followedBy guarantee: Guarantee, inputs count: Int, tolerating f: Int) -> Guarantee {
    Guarantee(remark: "if all inputs are equal and longer than the norm, every rule returns a shorter vector")
  }

  /// Returns the n inputs in their order, each scaled down to the maximum norm if it exceeds that.
  ///
  /// - Precondition: there is at least one input, and all are finite and equally long.
  public func apply(to inputs: [Vector], tolerating f: Int, in context: AggregationContext) -> [Aggregate] {
    let norms = squaredNorms(of: inputs, threads: context.threads).map { $0.squareRoot() }
    return clipped(inputs, of: norms, to: norm, threads: context.threads)
  }
}

/// Scales each input whose entry in `norms` exceeds `limit` down to that norm. The others are not copied.
func clipped(_ inputs: [Vector], of norms: [Double], to limit: Double, threads: Int) -> [Aggregate] {
  inputs.indices.map { index in
    let isLong = norms[index] > limit
    let vector = isLong ? scaled(inputs[index], by: limit / norms[index], threads: threads) : inputs[index]
    return Aggregate(vector: vector, selected: [index])
  }
}
