import ByzProtocol
import ByzText

/// The number of a worker's examples in each class of the model.
package struct ClassCounts: Hashable, Sendable {
  /// Its own examples, or a random sample of them.
  let own: [Int]
  /// The run's public examples.
  let `public`: [Int]

  /// Nil if the counts of public examples are given for other classes, or a count is negative or absurd.
  package init?(own: [Int], public: [Int]? = nil) {
    self.own = own
    self.public = `public` ?? own.map { _ in 0 }
    guard own.count == self.public.count, (own + self.public).allSatisfy({ 0...1 << 40 ~= $0 }) else { return nil }
  }
}

/// Keeps the `LabelAdjustment` of a gradient source up to date with its data and with the servers' reference.
package final class LabelAdjuster {
  /// Nil while examples are drawn without adjustment.
  package private(set) var adjustment: LabelAdjustment?
  private let balance: Balance
  private var counts: ClassCounts?
  private var shares: ClassShares?
  private var reference: ClassShares?
  private var hasWarned = false

  /// Nil if the run adjusts no labels. With `Balance.classes` and public examples, it adjusts them to equal shares.
  package init?(_ balance: Balance, hasPublicExamples: Bool) {
    guard balance == .adjusted || hasPublicExamples else { return nil }
    self.balance = balance
  }

  /// Notes the worker's examples; nil if they have no classes, or its loss permits no adjustment.
  package func count(_ counts: ClassCounts?) {
    guard counts != self.counts else { return }
    self.counts = counts
    shares = counts.flatMap { ClassShares(proportionalTo: $0.own.map(Double.init)) }
    if balance == .classes { reference = counts.flatMap { ClassShares(proportionalTo: $0.own.map { _ in 1 }) } }
    update()
  }

  /// Performs `Action.adjustLabels`.
  package func adjust(to reference: ClassShares) {
    guard reference != self.reference else { return }
    self.reference = reference
    update()
  }

  private func update() {
    adjustment = nil
    guard let counts, let reference, reference.values.count == counts.own.count else { return }
    adjustment = LabelAdjustment(counts, to: reference.values.map(Double.init))
  }

  /// Adds the worker's shares to `sample`, and once a warning about its classes that too few sites have.
  package func complete(_ sample: inout GradientSample) {
    if balance == .adjusted { sample.classShares = shares }
    guard !hasWarned, let counts, let reference else { return }
    let scarce = zip(counts.public, reference.isScarce).enumerated().filter { $1.0 == 0 && $1.1 }.map { "\($0.offset)" }
    if scarce.isEmpty { return }
    hasWarned = true
    sample.warnings.append(
      "too few sites have the class\(scarce.count == 1 ? "" : "es") \(shortList(scarce)): the rule cannot tell their "
        + "updates from an attack, and the model may not learn such a class; add training.public_examples, or more "
        + "sites that have it")
  }
}
