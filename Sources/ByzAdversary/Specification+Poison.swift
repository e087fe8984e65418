import ByzProtocol
import ByzText

extension Parameter {
  static let backdoorTarget = integer("target", 0, in: 0...1e9, "the class that examples with the trigger should get")
  static let relabelSource = integer("source", 1, in: 0...1e9, "the class whose examples get another label")
  static let relabelTarget = integer("target", 7, in: 0...1e9, "the label that they get")
  static let turn = Parameter(
    name: "turn", defaultValue: 0.4,
    explanation: "the share of the steps after which it uses its own examples, which must have classes; 1 for never",
    range: 0...1)
}

extension Specification {
  /// How a worker with this fault changes its examples; nil if it does not.
  public var poison: Poison? {
    func value(_ parameter: Parameter) -> Int {
      (parameters[parameter.name] ?? parameter.defaultValue).flatMap { Int(exactly: $0) } ?? 0
    }
    return switch name {
    case "label-flip": .flippedLabels
    case "backdoor": .backdoor(target: value(.backdoorTarget))
    case "relabel": .relabel(source: value(.relabelSource), target: value(.relabelTarget))
    case "dark-growth" where parameters[Parameter.turn.name] != 1: .weightedByConfidence
    default: nil
    }
  }
}

extension FaultSpecification {
  /// How the node changes its examples; nil if it does not. Of several poisons, a targeted one is preferred.
  public var poison: Poison? {
    let poisons = parts.compactMap(\.poison)
    return poisons.first(where: \.isTargeted) ?? poisons.first
  }
}
