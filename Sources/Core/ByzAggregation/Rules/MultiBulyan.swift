import ByzNumerics

/// Multi-Bulyan: ``Bulyan`` with averages of Krum's selections in place of single inputs.
///
///     R_1 = all inputs; then theta = n - 2f - 2 times, for k = 1, ..., theta:
///       s_k   = the average of the |R_k| - f - 2 inputs among R_k with the smallest scores of Krum
///       R_k+1 = R_k without the input of the smallest score
///     MultiBulyan[c] = the average of the theta - 2f values among s_1[c], ..., s_theta[c] closest to their median
///
/// - x_i: vectors of d elements, like the result.
/// - Condition: n >= 4f + 3.
/// - Purpose: averages vary less than single inputs. The authors of Bulyan measured this variant, also under the name
///   Bulyan.
/// - Selected: the inputs that are in at least one average.
/// - Ties and rounding: as in ``Bulyan``. For f = 0, the result is the average of all inputs.
/// - Complexity: O(n^2 d) for the distances, and as much for the averages; O(n^3) for the selection.
/// - Example: 0, 1, 2, 3, 4, 5, 90 with f = 1: the averages of {1, 2, 3, 4}, {1, 3, 4} and {1, 4} are 2.5, 8/3 and 2.5.
///   The one closest to their median is 2.5.
/// - Reference: El-Mhamdi, Guerraoui and Rouault, "Fast and Robust Distributed Learning in High Dimension", SRDS 2020,
///   arXiv 1905.04374.
public struct MultiBulyan: AggregationRule {
  /// The name in a topology, `multi-bulyan`, without parameters.
  public let specification = AggregationSpecification("multi-bulyan")

  /// Makes the rule, which has no parameters.
  public init() {}

  /// Checks n >= 4f + 3, and returns the reason if that fails, or else nil.
  public func violation(inputs count: Int, tolerating f: Int) -> String? {
    violation(inputs: count, tolerating: f, factor: 4, plus: 3)
  }

  /// Lambda = kappa = 0 for f = 0, where the rule is the average. For f > 0, this package proves no bounds.
  public func guarantee(inputs count: Int, tolerating f: Int, dimension: Int) -> Guarantee {
    f == 0 ? .ofPlainAverage : Guarantee(remark: "no bounds are proven for averages of Krum's selections")
  }

  /// Forms n - 2f - 2 averages of Krum's selections, and averages each coordinate's values closest to their median. For
  /// f = 0, it averages all inputs.
  ///
  /// - Precondition: the inputs are finite and equally long, and `violation(inputs:tolerating:)` is nil.
  public func aggregate(_ inputs: [Vector], tolerating f: Int, in context: AggregationContext) -> Aggregate {
    requireCondition(inputs: inputs.count, tolerating: f)
    if f == 0 { return Average().aggregate(inputs, tolerating: 0, in: context) }
    let choices = Self.choices(by: context.squaredDistances(between: inputs), tolerating: f)
    let averages = choices.map { choice in mean(of: choice.map { inputs[$0] }, threads: context.threads) }
    let vector = sortedFold(.around_median, dropping: 2 * f, of: averages, threads: context.threads)
    return Aggregate(vector: vector, selected: Set(choices.joined()).sorted())
  }

  /// The inputs of each average, ascending.
  static func choices(by distances: DistanceMatrix, tolerating f: Int) -> [[Int]] {
    var scores = KrumScores(distances: distances)
    return (0..<distances.count - 2 * f - 2).map { _ in
      let nearest = scores.count - f - 2
      let best = scores.best(nearest, nearest: nearest)
      scores.remove(best[0])
      return best.sorted()
    }
  }
}
