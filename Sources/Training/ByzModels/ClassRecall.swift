import ByzText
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
    all(in: metrics).min { ($0.value, $0.label) < ($1.value, $1.label) }
  }

  /// For example `lowest recall 0.9312 (class 'ill')`.
  func text(naming classes: [String]) -> String {
    "lowest recall \(String(format: "%.4f", value)) (\(Self.className(of: label, among: classes)))"
  }

  /// What a reader calls the class `label`. The `names` are untrusted, and may be missing.
  package static func className(of label: Int, among names: [String]) -> String {
    names.indices.contains(label) ? "class '\(names[label].shown())'" : "class \(label)"
  }

  private static func all(in metrics: [String: Double]) -> [ClassRecall] {
    metrics.compactMap { name, value in label(in: name).map { ClassRecall(label: $0, value: value) } }
  }

  private static func label(in name: String) -> Int? {
    name.hasPrefix(prefix) ? Int(name.dropFirst(prefix.count)) : nil
  }
}
