import ByzNumerics
import CKernels

/// The average of all inputs: the baseline without a defence. One Byzantine input can move it anywhere.
///
///     Average(x_1, ..., x_n) = (x_1 + ... + x_n) / n
///
/// - x_i: vectors of d elements, like the result.
/// - Condition: n >= 1, for any declared f.
/// - Rounding: the average of equal vectors has their bits.
/// - Complexity: O(n d).
public struct Average: SelectingRule {
  /// The name in a topology, `average`, without parameters.
  public let specification = AggregationSpecification("average")
  /// True: each element of the result depends only on the inputs' elements at the same index.
  public var isCoordinatewise: Bool { true }

  /// Makes the rule, which has no parameters.
  public init() {}

  /// Checks n >= 1, and returns the reason if that fails, or else nil. It accepts any f, although the rule has no
  /// defence.
  public func violation(inputs count: Int, tolerating f: Int) -> String? {
    count >= 1 ? nil : "\(name) needs n >= 1, but n = \(count)."
  }

  /// Lambda = kappa = 0 for f = 0. Otherwise there are no bounds, since one input can move the average anywhere.
  public func guarantee(inputs count: Int, tolerating f: Int, dimension: Int) -> Guarantee {
    if f == 0 { return Guarantee(lambda: 0, kappa: 0, remark: "no input may be Byzantine") }
    return Guarantee(remark: "a single input can move the average anywhere")
  }

  func selection(of inputs: [Vector], tolerating f: Int, in context: AggregationContext) -> [Int] {
    Array(inputs.indices)
  }
}

/// The mean of at least one vector, summed in f64 in the given order and rounded to f32 once.
///
/// It cannot overflow: the f64 sum of a billion of the largest floats is far below the largest double, and the mean
/// exceeds no input by more than an f64 rounding error.
func mean(of inputs: [Vector], threads: Int = 1) -> Vector {
  coordinatewise(inputs, threads: threads) { rows, length, result in
    byz_mean(byz_best_instructions(), rows, rows.count, length, result)
  }
}
