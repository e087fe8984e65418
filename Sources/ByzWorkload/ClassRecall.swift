import Foundation

/// The share of a class's test examples that a model classifies correctly.
///
/// An `Evaluation` has a metric for each class. Texts and charts show only the lowest.
package struct ClassRecall: Equatable {
  package let label: Int
  package let value: Double

  /// The same as in `Python/byzsgd/_model/classes.py`.
  private static let prefix = "recall_of_class_"

  /// The name of the metric for the class `label`.
  package static func name(of label: Int) -> String { "\(prefix)\(label)" }

  package static func isName(_ name: String) -> Bool { label(in: name) != nil }

  /// The lowest recall among `metrics`, and of several the first class; nil if there is none.
  package static func lowest(in metrics: [String: Double]) -> ClassRecall? {
    metrics.compactMap { name, value in label(in: name).map { ClassRecall(label: $0, value: value) } }
      .min { ($0.value, $0.label) < ($1.value, $1.label) }
  }

  /// For example `lowest recall 0.9312 (class 5)`.
  package var text: String { "lowest recall \(String(format: "%.4f", value)) (class \(label))" }

  private static func label(in name: String) -> Int? {
    name.hasPrefix(prefix) ? Int(name.dropFirst(prefix.count)) : nil
  }
}
