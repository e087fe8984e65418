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

/// Keeps the `LabelAdjustment` of a gradient source up to date with its data and with the servers' reference, and
/// fits the factor of its offsets.
package final class LabelAdjuster {
  /// Nil while examples are drawn without adjustment.
  package private(set) var adjustment: LabelAdjustment?
  private let balance: Balance
  private var counts: ClassCounts?
  private var shares: ClassShares?
  private var reference: ClassShares?
  /// Why there is no `adjustment`.
  private var obstacle = LabelStatus.notAsked
  /// It is not saved. After a restart, the first trial finds it again, since the model has been trained with it.
  private var factor = OffsetFactor()
  private var schedule: TrialSchedule?
  private var hasWarned = false
  /// The number of samples with shares that have had no reference.
  private var unanswered = 0

  /// The beginning of each warning. A site should act on these before the run ends, so its launcher shows them at once.
  package static let warningPrefix = "classes of the sites: "
  /// The value of `unanswered` at which the worker warns. Servers make a reference within about ten steps.
  private static let patience = 50

  /// Nil if the run adjusts no labels. With `Balance.classes` and public examples, it adjusts them to equal shares.
  /// The factor then stays 1, as it does without a `schedule`.
  package init?(_ balance: Balance, hasPublicExamples: Bool, schedule: TrialSchedule? = nil) {
    guard balance == .adjusted || hasPublicExamples else { return nil }
    self.balance = balance
    self.schedule = balance == .adjusted ? schedule : nil
  }

  /// By class: what the loss adds to its logit; nil without an `adjustment`.
  package var offsets: [Float]? { adjustment?.offsets(withFactor: factor.value) }

  private var status: LabelStatus { adjustment == nil ? obstacle : factor.value == 1 ? .adjusted : .features }

  /// Whether `fit(to:)` should get the logits of this gradient's batch. Call it once for each gradient.
  package func needsLogits(at gradient: Int, draw: Int, poison: Poison?) -> Bool {
    let isAdjusted = adjustment != nil
    return draw == 0 && poison == nil && schedule?.isDue(at: gradient, isAdjusted: isAdjusted) == true
  }

  /// Fits the factor to the model's `logits`, by example and class, and without offsets.
  package func fit(to logits: [[Float]]) {
    if let adjustment { factor.note(logits, of: adjustment) }
  }

  /// Notes the worker's examples. They are nil if its program permits no adjustment, and `obstacle` then says why.
  package func count(_ counts: ClassCounts?, obstacle: LabelStatus? = nil) {
    if counts == nil { self.obstacle = obstacle ?? .notAsked }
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

  /// The worker's classes that too few sites have, and of which there are no public examples.
  var scarceClasses: [Int] {
    zip(counts?.public ?? [], reference?.isScarce ?? []).enumerated().filter { $1.0 == 0 && $1.1 }.map(\.offset)
  }

  private func update() {
    adjustment = nil
    guard let counts else { return }
    obstacle = .noReference
    guard let reference = reference?.values.map(Double.init), reference.count == counts.own.count else { return }
    adjustment = LabelAdjustment(counts, to: reference)
    obstacle = LabelAdjustment.obstacle(for: counts, reference: reference) ?? obstacle
  }

  /// Adds the worker's shares and status to `sample`. It warns once if it gets no reference, and once of its classes
  /// that too few sites have.
  package func complete(_ sample: inout GradientSample) {
    if balance == .adjusted {
      sample.classShares = shares
      sample.labelStatus = status
    }
    if sample.classShares != nil, reference == nil {
      unanswered += 1
      if unanswered == Self.patience {
        sample.warnings.append(
          Self.warningPrefix + "this site's labels are not adjusted, since that needs reports from 2f + 1 workers, and "
            + "answers from 2f + 1 servers; with label skew, attackers then do more harm")
      }
    }
    guard !hasWarned else { return }
    let scarce = scarceClasses.map(String.init)
    if scarce.isEmpty { return }
    hasWarned = true
    sample.warnings.append(
      Self.warningPrefix + "too few have the class\(scarce.count == 1 ? "" : "es") \(shortList(scarce)), so the rule "
        + "cannot tell their updates from an attack, and the model may not learn such a class; add public examples of "
        + "it, as Documentation/non-iid-data.md shows, or more sites that have it")
  }
}
