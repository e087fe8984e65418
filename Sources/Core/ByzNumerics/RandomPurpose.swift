/// The first element of a `SeededGenerator`'s path. Each use of random numbers has its own, so that their streams are
/// independent. "Followed by" lists the rest of the path.
package enum RandomPurpose {
  /// Mini-batches: followed by worker, step and draw.
  package static let batch: UInt64 = 1
  /// The initial model, theta_0.
  package static let initialParameters: UInt64 = 2
  /// The distribution of the data among workers.
  package static let partition: UInt64 = 3
  /// A faulty node's noise: followed by kind, node and step.
  package static let noise: UInt64 = 4
  /// An analytic problem's minimum, or the parameters that label its examples.
  package static let solution: UInt64 = 5
  /// An analytic problem's examples: followed by 0 for training or 1 for tests, and the example's index.
  package static let example: UInt64 = 6
  /// The noise of an analytic gradient: followed by worker, step and draw.
  package static let gradientNoise: UInt64 = 7
  /// A simulated network.
  package static let network: UInt64 = 8
  /// The scenarios of swarm tests.
  package static let scenario: UInt64 = 9
  /// The fault `arbitrary`: followed by role and node.
  package static let arbitrary: UInt64 = 10
  /// The peers that the fault `partial` prefers: followed by role and node.
  package static let favour: UInt64 = 11
  /// Aggregation rules: followed by step.
  package static let aggregation: UInt64 = 12
  /// The assignment of inputs to buckets.
  package static let bucketing: UInt64 = 13
  /// Versions from an equivocating node: followed by node, receiver, kind and step.
  package static let equivocation: UInt64 = 14
  /// Faults on a node's links: followed by role and node.
  package static let links: UInt64 = 15
  /// The coordinates that a faulty node sets to zero: followed by kind, node and step.
  package static let partialDrop: UInt64 = 16
  /// Random signs on which accomplices agree: followed by the number of the vector.
  package static let signs: UInt64 = 17
  /// The examples of a share that are held out for validation.
  package static let validation: UInt64 = 18
  /// The training examples that become public.
  package static let publicExamples: UInt64 = 19
  /// The random choices of a user's Swift model, such as dropout.
  package static let userModel: UInt64 = 20
}
