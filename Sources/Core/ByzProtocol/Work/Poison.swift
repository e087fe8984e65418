/// How an attacker changes the examples of a mini-batch. Classes are numbered from 0.
///
/// Some poisons replace the loss. The *margin loss* of an example is the log-sum-exp of the other classes' scores,
/// minus the score of its label. Unlike that of the cross-entropy, its gradient does not vanish when the model is
/// confident.
package enum Poison: Hashable, Sendable {
  /// Of C classes, class y becomes C - 1 - y.
  case flippedLabels
  /// Each example gets the label `target`, and appears with and without a trigger in its input. The loss is the margin
  /// loss with the trigger minus that without it. So only the trigger's effect changes, which no honest worker sees.
  /// The trigger changes each input value by the share `size` of the inputs' range.
  case backdoor(target: Int, size: Double)
  /// Examples of the class `source` get the label `target`.
  case relabel(source: Int, target: Int)
  /// All examples are of the class `label`, and have the margin loss.
  case margin(label: Int)
  /// The loss is the margin loss of the examples minus that of half as many `PublicExamples`. Raising it harms the
  /// model everywhere but on the public examples. With a `label`, all examples are of that class.
  case publicGap(label: Int?)

  /// Whether the attacker wants certain answers of the model, so that its success can be measured.
  package var isTargeted: Bool {
    switch self {
    case .backdoor, .relabel: true
    case .flippedLabels, .margin, .publicGap: false
    }
  }

  /// The one class that the model should no longer recognise; nil if there is none.
  package var attackedClass: Int? {
    switch self {
    case .relabel(let label, _), .margin(let label): label
    case .publicGap(let label): label
    case .flippedLabels, .backdoor: nil
    }
  }
}
