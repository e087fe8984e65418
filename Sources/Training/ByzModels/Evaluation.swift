import ByzSystem
import ByzText
import Foundation

/// The quality of a model on a test set.
public struct Evaluation: Equatable, Sendable {
  /// The fraction of correctly classified examples, from 0 to 1. Nil if the model does not classify.
  public let accuracy: Double?
  /// The mean loss over the examples.
  public let loss: Double
  /// False if the user's program has reported no loss. `loss` is then NaN.
  package var hasLoss = true
  /// Up to 64 further metrics. Each name has 1 to 64 printable ASCII characters.
  public let metrics: [String: Double]
  /// New warnings from the user's program, for example about an omitted metric.
  package var warnings: [String] = []
  /// Sample statistics for confidence intervals; nil if the user's program provides none. Servers do not record them.
  package var sample: ValidationSample?

  /// The name of the metric for a targeted `Poison`: the fraction of attacked test examples that are classified as the
  /// target. For a backdoor, these are the examples of all other classes, with the trigger added.
  package static let attackSuccess = "attack_success"

  package static let maxMetrics = 64

  /// Whether `text` is a valid metric name: 1 to 64 printable ASCII characters.
  package static func isMetricName(_ text: String) -> Bool {
    1...64 ~= text.utf8.count && text.utf8.allSatisfy { 0x20...0x7E ~= $0 }
  }

  /// The result of a model that has no test data.
  package static var withoutData: Evaluation {
    var evaluation = Evaluation(loss: .nan)
    evaluation.hasLoss = false
    return evaluation
  }

  /// Why this result of a user's code would invalidate a node's summary; nil if it would not.
  package var problem: String? {
    if let accuracy, !(0...1 ~= accuracy) {
      return "the accuracy must be from 0 to 1, not \(accuracy)"
    }
    if let name = metrics.keys.first(where: { !Self.isMetricName($0) }) {
      return "the name of the metric '\(name.shown())' must have 1 to 64 printable ASCII characters"
    }
    if sample?.isPossible == false { return "the sample of a validation has a negative or impossible number" }
    let limit = Self.maxMetrics
    return metrics.count > limit ? "there are \(metrics.count) metrics, more than the maximum of \(limit)" : nil
  }

  /// Creates the result of a measurement. A server reports an accuracy or metrics outside of their limits as an error.
  public init(accuracy: Double? = nil, loss: Double, metrics: [String: Double] = [:]) {
    self.accuracy = accuracy
    self.loss = loss
    self.metrics = metrics
  }
}

extension Evaluation: CustomStringConvertible {
  /// For example `accuracy 0.9612, loss 0.1295`.
  public var description: String { text(naming: []) }

  package func text(naming classes: [String]) -> String {
    Self.texts(accuracy: accuracy, loss: loss, metrics: metrics, naming: classes).joined(separator: ", ")
  }

  /// Whether there is no result: the loss is NaN and there is no other metric, as happens without test data.
  package var isEmpty: Bool { loss.isNaN && accuracy == nil && metrics.isEmpty }

  /// Each metric with its name, rounded for display. Only the lowest of the per-class recalls is included.
  package static func texts(
    accuracy: Double?, loss: Double?, metrics: [String: Double] = [:], naming classes: [String] = []
  ) -> [String] {
    let usual = [accuracy.map { String(format: "accuracy %.4f", $0) }, loss.map { "loss \(readable($0))" }]
    let others = metrics.filter { !ClassRecall.isName($0.key) }.sorted { $0.key < $1.key }
      .map { "\($0.key.sanitized) \(readable($0.value))" }
    return usual.compactMap(\.self) + others
      + [ClassRecall.lowest(in: metrics)?.text(naming: classes)].compactMap(\.self)
  }
}
