import ByzSchema
import ByzText

/// The metric by which one evaluated model is better than another.
package struct BestMetric: Hashable, Sendable, CustomStringConvertible {
  /// `loss`, `accuracy`, or the name of another metric of evaluations.
  package let name: String
  /// Whether higher values are better.
  package let isMaximized: Bool

  /// The lowest loss.
  package static let loss = BestMetric(name: "loss", isMaximized: false)
  /// The highest accuracy.
  package static let accuracy = BestMetric(name: "accuracy", isMaximized: true)

  /// As a topology has it, such as `loss` or `max:f1`.
  package var description: String {
    self == .loss || self == .accuracy ? name : "\(isMaximized ? "max" : "min"):\(name)"
  }
}

extension BestMetric {
  /// Parses `description`; nil for other texts.
  init?(_ text: String) {
    if let known = [Self.loss, .accuracy].first(where: { $0.name == text.lowercased() }) {
      self = known
    } else if text.hasPrefix("min:") || text.hasPrefix("max:"), case let name = text.dropFirst(4), !name.isEmpty {
      self.init(name: String(name), isMaximized: text.hasPrefix("max:"))
    } else {
      return nil
    }
  }
}

extension FieldDeclaration<TrainingParameters> {
  static var bestBy: Self {
    FieldDeclaration(
      "best_by", scope: .shared,
      "The metric that decides which [model is the best](../results.md#the-best-model): `loss`, `accuracy`, or another "
        + "metric with its direction, such as `max:f1` or `min:error`.",
      schema: .either(.choice(of: ["accuracy", "loss"]), ["type": "string", "pattern": "^(min|max):.+$"]),
      yaml: { "\($0.bestBy)".yamlScalar },
      read: { field, training in
        guard let text = field.text() else { return }
        guard let metric = BestMetric(text) else {
          field.report("must be loss, accuracy, or a metric with its direction, such as max:f1, not '\(text.shown())'")
          return
        }
        training.bestBy = metric
      })
  }
}
