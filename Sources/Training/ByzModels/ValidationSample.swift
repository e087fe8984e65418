/// The examples on which a model was validated. The sampling errors of its metrics follow from these numbers.
package struct ValidationSample: Codable, Equatable, Sendable {
  /// The counts of one label. Both arrays have two numbers: for the examples without the label, and for those with it.
  package struct Label: Codable, Equatable, Sendable {
    /// Without the examples of which it is unknown whether they have the label.
    package var examples: [Int]
    /// Those of `examples` on which the model is right.
    package var right: [Int]

    fileprivate func isPossible(among total: Int) -> Bool {
      examples.count == 2 && right.count == 2 && zip(right, examples).allSatisfy { 0 <= $0 && $0 <= $1 && $1 <= total }
    }
  }

  /// The number of examples, at least 1. All tokens of a text, or all pixels of an image, are one example.
  package var examples: Int
  /// By class: the number of examples in which it occurs. Nil if the model has no recalls.
  package var classes: [Int]?
  /// By class: the examples on which the model is right. Only for too many classes to have their recalls as metrics.
  package var recognised: [Int]?
  /// Nil unless an example can have several labels, for each of which the model has an output.
  package var labels: [Label]?
  /// True if the loss of some example is negative; otherwise nil.
  package var signed: Bool?
  /// The standard error of the mean loss; nil if the losses of single examples are unknown.
  package var error: Double?
  /// The number of examples whose loss is infinite or NaN; nil if there are none.
  package var overflows: Int?
  /// The number of further examples, which could not be used; nil if there are none. The accuracy counts them as
  /// wrong, and all other metrics leave them out.
  package var skipped: Int?
  /// A Flower app's weight of these results in means, if that is not `examples`. It may count batches, for example.
  package var weight: Int?

  /// As `MAX_COUNTED_CLASSES` in `sample.py`.
  private static let maxClasses = 100_000

  /// A sample of which only `examples` must be known.
  package init(examples: Int, classes: [Int]? = nil, error: Double? = nil) {
    self.examples = examples
    self.classes = classes
    self.error = error
  }

  /// Whether a validation can have these numbers. They may come from a user's program, or from an attacker's file.
  package var isPossible: Bool {
    let counts = classes ?? []
    let labels = labels ?? []
    guard labels.count <= Evaluation.maxMetrics, labels.allSatisfy({ $0.isPossible(among: examples) })
    else { return false }
    return 1...1 << 48 ~= examples && counts.count <= Self.maxClasses
      && recognised?.count ?? counts.count == counts.count
      && (counts + [overflows ?? 0]).allSatisfy { 0...examples ~= $0 }
      && 0..<1e150 ~= error ?? 0 && 1...1 << 48 ~= weight ?? 1 && 1...1 << 48 ~= skipped ?? 1
  }
}
