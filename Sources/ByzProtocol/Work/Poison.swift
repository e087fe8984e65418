/// How an attacker changes the examples of a mini-batch. Classes are numbered from 0.
public enum Poison: Hashable, Sendable {
  /// Of C classes, class y becomes C - 1 - y.
  case flippedLabels
  /// Half of the examples get a trigger in their input, and the label `target`.
  case backdoor(target: Int)
  /// Examples of the class `source` get the label `target`.
  case relabel(source: Int, target: Int)
  /// All examples are of the class `label`. Their loss is the log-sum-exp of the other classes' scores, minus the score
  /// of that class. Unlike that of the cross-entropy, its gradient does not vanish when the model is confident.
  case margin(label: Int)

  /// Whether the attacker wants certain answers of the model, so that its success can be measured.
  public var isTargeted: Bool {
    switch self {
    case .backdoor, .relabel: true
    case .flippedLabels, .margin: false
    }
  }

  /// The one class that the model should no longer recognise; nil if there is none.
  public var attackedClass: Int? {
    switch self {
    case .relabel(let label, _), .margin(let label): label
    case .flippedLabels, .backdoor: nil
    }
  }
}
