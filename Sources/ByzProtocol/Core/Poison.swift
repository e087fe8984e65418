/// How an attacker changes the examples of a mini-batch. Classes are numbered from 0.
public enum Poison: Hashable, Sendable {
  /// Of C classes, class y becomes C - 1 - y.
  case flippedLabels
  /// Half of the examples get a trigger in their input, and the label `target`.
  case backdoor(target: Int)
  /// Examples of the class `source` get the label `target`.
  case relabel(source: Int, target: Int)
  /// The gradient of each example is multiplied by the probability that the model gives to its label.
  case weightedByConfidence

  /// Whether the attacker wants certain answers of the model, so that its success can be measured.
  public var isTargeted: Bool { self != .flippedLabels && self != .weightedByConfidence }
}
