import ByzNumerics
import ByzText

/// Nearest-neighbour mixing (NNM): replaces every input by the average of its n - f nearest inputs, itself included.
///
///     N_i = the n - f indices j with the smallest |x_j - x_i|, i among them
///     y_i = (1 / (n - f)) * sum over j in N_i of x_j
///
/// - x_i: vectors of d elements, like the n results. |.|: the Euclidean norm.
/// - Condition: n >= 2f + 1.
/// - Ties: N_i always contains i.
/// - Complexity: O(n^2 d) for the distances, and O(n d) for each distinct N_i. Inputs with equal N_i share a vector.
/// - Example: 0, 1, 2, 9 with f = 1 become 1, 1, 1 and 4.
/// - Reference: Allouah et al., "Fixing by Mixing: A Recipe for Optimal Byzantine ML under Heterogeneity", AISTATS
///   2023, arXiv 2302.01772.
public struct NearestNeighbourMixing: PreAggregation {
  /// The name in a topology, `nnm`, without parameters.
  public let specification = Specification(name: "nnm")

  /// Makes the pre-aggregation, which has no parameters.
  public init() {}

  /// Turns the following rule's lambda into at most 2f (1 + 2 lambda) / (n - f), and its kappa into at most
  /// 8f (kappa + 1) / (n - f).
  public func guarantee(followedBy guarantee: Guarantee, inputs count: Int, tolerating f: Int) -> Guarantee {
    // The proof, with the symbols of Guarantee+Derived.swift:
    //
    // Nearest-neighbour mixing replaces each x_i by y_i, the mean of the h inputs nearest to it.
    //
    // 1. y_i - m = (1 / h) (the sum of what is mixed and not in S, less that of what is in S and not mixed). These form
    //    at most f pairs, each no further apart than 2 |x_k - x_i| with k of S.
    // 2. So |y_i - m| <= 2 f D / h, and on average over S |y_i - m|^2 <= (4 f / h^2) (2 h V).
    // 3. |F - m| <= |F - mean of y| + |mean of y - m|, and (sqrt(kappa a) + sqrt(b))^2 <= (kappa + 1) (a + b). Here a
    //    is the variance of the y_i over S, and b the squared distance of their mean from m.
    let h = Double(count - f)
    let byzantine = Double(f)
    return .derived(
      inputs: count, tolerating: f, lambda: guarantee.lambda.map { 2 * byzantine / h * (1 + 2 * $0) },
      kappa: guarantee.kappa.map { 8 * byzantine / h * ($0 + 1) }, remark: guarantee.remark)
  }

  /// Returns, for each input in order, the average of its n - f nearest inputs, with their indices.
  ///
  /// - Precondition: the inputs are finite and equally long, and n >= 2f + 1.
  public func apply(to inputs: [Vector], tolerating f: Int, in context: AggregationContext) -> [Aggregate] {
    let distances = context.squaredDistances(between: inputs)
    var means: [[Int]: Vector] = [:]
    return inputs.indices.map { index in
      let nearest = ([index] + distances.others(nearestTo: index).prefix(inputs.count - f - 1)).sorted()
      let vector = means[nearest] ?? mean(of: nearest.map { inputs[$0] }, threads: context.threads)
      means[nearest] = vector
      return Aggregate(vector: vector, selected: nearest)
    }
  }
}
