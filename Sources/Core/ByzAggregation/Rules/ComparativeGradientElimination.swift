import ByzNumerics

/// Comparative gradient elimination (CGE): the average of the n - f inputs with the smallest norms.
///
///     S   = the n - f indices with the smallest |x_i|
///     CGE = (1 / (n - f)) * sum over i in S of x_i
///
/// - x_i: vectors of d elements, like the result. |.|: the Euclidean norm.
/// - Condition: n >= 2f + 1. It only limits the norms of Byzantine inputs in S to the largest honest norm.
/// - Complexity: O(n d + n log n), with two passes over the inputs.
/// - Example: 3, -1, 2, 9 with f = 1 give S = {0, 1, 2}, counted from 0, and the average 4 / 3.
/// - Reference: Gupta, Liu and Vaidya, "Byzantine Fault-Tolerant Distributed Machine Learning Using Stochastic Gradient
///   Descent (SGD) and Norm-Based Comparative Gradient Elimination (CGE)", DSN-W 2021, arXiv 2008.04699.
public struct ComparativeGradientElimination: SelectingRule {
  /// The name in a topology, `cge`, without parameters.
  public let specification = AggregationSpecification("cge")

  /// Makes the rule, which has no parameters.
  public init() {}

  /// Lambda = kappa = 0 for f = 0. Otherwise there are no bounds, since Byzantine zeros shrink the result even if all
  /// honest inputs are equal.
  public func guarantee(inputs count: Int, tolerating f: Int, dimension: Int) -> Guarantee {
    if f == 0 { return Guarantee(lambda: 0, kappa: 0, remark: "no input may be Byzantine") }
    return Guarantee(
      remark: "if all honest inputs are v and f Byzantine ones are 0, it returns (n - 2f) / (n - f) times v")
  }

  func selection(of inputs: [Vector], tolerating f: Int, in context: AggregationContext) -> [Int] {
    if f == 0 { return Array(inputs.indices) }
    let squares = squaredNorms(of: inputs, threads: context.threads)
    return inputs.indices.sorted { (squares[$0], $0) < (squares[$1], $1) }.prefix(inputs.count - f).sorted()
  }
}
