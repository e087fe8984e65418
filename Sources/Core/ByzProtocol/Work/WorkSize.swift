/// How much a worker computes in one step.
package struct WorkSize: Hashable, Sendable {
  /// The number of examples for a gradient.
  package let batch: Int
  /// The number of gradients.
  package let localSteps: Int
  /// For a Flower app: the target of `EqualWork`, if there is one.
  package var targetExamples: Int?

  /// Both numbers are at least 1.
  package init(batch: Int, localSteps: Int = 1) {
    self.batch = batch
    self.localSteps = localSteps
  }

  /// Batch normalisation needs two examples.
  private static let minBatch = 2

  /// At most `share` of this work, from 0 to 1, but at least one gradient of two examples.
  ///
  /// The batch shrinks first. The mean of fewer local gradients is longer than that of many, and aggregation rules
  /// would exclude it.
  package func reduced(to share: Double) -> WorkSize {
    // The small term keeps a product such as 0.29 * 100 from being rounded down to 28.
    let examples = Int(share * Double(batch * localSteps) + 1e-6)
    let smaller = max(min(batch, Self.minBatch), examples / localSteps)
    return WorkSize(batch: smaller, localSteps: max(1, min(localSteps, examples / smaller)))
  }

  /// The examples of this work, divided by those of `full`.
  package func share(of full: WorkSize) -> Double { Double(batch * localSteps) / Double(full.batch * full.localSteps) }
}
