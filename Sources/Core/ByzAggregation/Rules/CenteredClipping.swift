import ByzNumerics

/// Centered clipping: moves the previous aggregate towards the mean. Each input moves it by at most a radius.
///
///     v_0     = the aggregate of the previous round, or zeros
///     v_(l+1) = v_l + (1 / n) * sum over i of (x_i - v_l) min(1, tau / |x_i - v_l|),   l = 0, ..., L - 1
///     CC      = v_L
///
/// - x_i: vectors of d elements, like the result. |.|: the Euclidean norm.
/// - tau: the parameter `radius`. It should be about an honest input's distance from the honest mean. No value suits
///   all problems; the default 1 is a guess for gradients of small models.
/// - L: the parameter `iterations`, by default 1.
/// - Condition: n >= 2f + 1. In each step, the f Byzantine inputs together move the point by at most tau f / n.
/// - Rounding: v_l is an affine combination of the inputs and v_0 with f64 weights.
/// - Complexity: O(L n d), with L + 1 passes over the inputs.
/// - Example: 0.5, 0.5, 2, -9 with tau = 1, L = 1 and v_0 = 0: the clipped inputs are 0.5, 0.5, 1 and -1, and the
///   result is 0.25.
/// - Reference: Karimireddy, He and Jaggi, "Learning from History for Byzantine Robust Optimization", ICML 2021,
///   arXiv 2012.10333.
public struct CenteredClipping: AggregationRule {
  private let radius: Double
  private let iterations: Int

  /// Makes the rule with a fixed clipping radius.
  ///
  /// - Parameters:
  ///   - radius: tau, a Euclidean distance in the units of the inputs. It must be above 0.
  ///   - iterations: L, the number of clipping steps in one aggregation. It must be at least 1.
  public init(radius: Double = 1, iterations: Int = 1) {
    precondition(
      radius > 0 && iterations >= 1, "radius must be above 0 and iterations at least 1, not \(radius) and \(iterations)"
    )
    self.radius = radius
    self.iterations = iterations
  }

  /// The name in a topology, `centered-clipping`, with the parameters `radius` and `iterations`.
  public var specification: AggregationSpecification {
    AggregationSpecification("centered-clipping", ["radius": radius, "iterations": Double(iterations)])
  }

  /// One saved vector: the previous aggregate.
  public var memorySize: RuleMemory.Size? { RuleMemory.Size(savesVector: true) }

  /// No bounds, since the radius limits the move even if all inputs are equal. Karimireddy et al. (2021) prove a
  /// guarantee of another kind, over many rounds.
  public func guarantee(inputs count: Int, tolerating f: Int, dimension: Int) -> Guarantee {
    Guarantee(
      remark:
        "it moves by at most its radius, even if all inputs are equal and far away; over many steps, with a suitable "
        + "radius, a guarantee of another kind holds")
  }

  /// Aggregates `inputs` as in the first round, starting from zeros. All inputs count as selected.
  ///
  /// - Precondition: the inputs are finite and equally long, and `violation(inputs:tolerating:)` is nil.
  public func aggregate(_ inputs: [Vector], tolerating f: Int, in context: AggregationContext) -> Aggregate {
    aggregate(inputs, tolerating: f, in: context, after: RuleMemory())
  }

  /// Moves the vector saved in `memory`, or else zeros, towards `inputs`, and saves the result. A saved vector must be
  /// as long as the inputs.
  ///
  /// - Precondition: the inputs are finite and equally long, and `violation(inputs:tolerating:)` is nil.
  public func aggregate(
    _ inputs: [Vector], tolerating f: Int, in context: AggregationContext, updating memory: inout RuleMemory
  )
    -> Aggregate
  {
    requireCondition(inputs: inputs.count, tolerating: f)
    let previous = memory.saved
    // The center is a combination of these rows. Without a previous aggregate, zeros need no row.
    let rows = inputs + (previous.map { [$0] } ?? [])
    var weights = [Double](repeating: 0, count: inputs.count) + (previous == nil ? [] : [1])
    for step in 0..<iterations {
      let center = step == 0 && previous == nil ? nil : weights
      let squares = squaredDistances(of: rows, fromCombination: center, threads: context.threads)
      move(&weights, by: squares.prefix(inputs.count))
    }
    let result = combination(of: rows, weights: weights, threads: context.threads)
    memory.saved = result
    return Aggregate(vector: result, selected: Array(inputs.indices))
  }

  /// Updates the center's weights for one step, given the inputs' squared distances from it.
  private func move(_ weights: inout [Double], by squares: ArraySlice<Double>) {
    let pulls = squares.map { $0.squareRoot() <= radius ? 1 : radius / $0.squareRoot() }
    let count = Double(pulls.count)
    // The weight that the center keeps: exactly 0 if no input is clipped.
    let kept = pulls.reduce(0) { $0 + (1 - $1) } / count
    for index in weights.indices { weights[index] *= kept }
    for (index, pull) in pulls.enumerated() { weights[index] += pull / count }
  }
}
