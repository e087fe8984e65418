import ByzAggregation
import ByzNumerics

/// The inputs and result of one aggregation, for metrics. It keeps large vectors alive, so release it soon.
package struct AggregationSample: Sendable {
  /// The momentums without statistics, in the order of their senders.
  package let inputs: [Vector]
  /// How many of `inputs` can be Byzantine.
  package let tolerated: Int
  /// The rule's result.
  package let aggregate: Vector
  /// The variance-to-norm ratio of the honest momentums, and then of their gradients. Only a simulation knows these.
  package var exactNoise: [Double]?

  /// Creates a sample without copying the vectors.
  package init(of inputs: [Vector], tolerating f: Int, aggregate: Vector) {
    self.inputs = inputs
    self.aggregate = aggregate
    tolerated = f
  }

  /// Returns `exactNoise`, or else an estimate of its first number, which takes several passes over the inputs.
  package func noise() -> [Double] {
    exactNoise ?? VarianceToNorm.estimate(of: inputs, tolerating: tolerated, around: aggregate).map { [$0] } ?? []
  }
}
