import ByzProtocol
import ByzText

extension Parameter {
  static let backdoorTarget = integer("target", 0, in: 0...1e9, "the class that examples with the trigger should get")
  static let triggerSize = Parameter(
    name: "size", defaultValue: 0.1, explanation: "by how much the trigger changes each pixel, as a share of white",
    range: 0.0001...1)
  static let relabelSource = integer("source", 1, in: 0...1e9, "the class whose examples get another label")
  static let relabelTarget = integer("target", 7, in: 0...1e9, "the label that they get")
  static let attackedLabel = integer(
    "label", nil, in: 0...1e9, "the one class that the model should lose; by default it attacks all")
}

extension Specification {
  /// How a worker with this fault changes its examples; nil if it does not.
  package var poison: Poison? {
    func number(_ parameter: Parameter) -> Double { parameters[parameter.name] ?? parameter.defaultValue ?? 0 }
    func value(_ parameter: Parameter) -> Int { Int(exactly: number(parameter)) ?? 0 }
    let label = parameters[Parameter.attackedLabel.name].map { _ in value(.attackedLabel) }
    return switch name {
    case "label-flip": .flippedLabels
    case "backdoor": .backdoor(target: value(.backdoorTarget), size: number(.triggerSize))
    case "relabel": .relabel(source: value(.relabelSource), target: value(.relabelTarget))
    case "lock-out": label.map { .margin(label: $0) }
    case "spare-public": .publicGap(label: label)
    default: nil
    }
  }
}

extension FaultSpecification {
  /// How the node changes its examples; nil if it does not. Of several poisons, a targeted one is preferred.
  package var poison: Poison? {
    let poisons = parts.compactMap(\.poison)
    return poisons.first(where: \.isTargeted) ?? poisons.first
  }

  /// Whether the worker knows the distribution of the honest data. It then draws from all examples of a common data
  /// set, and not only from its share.
  package var usesAllExamples: Bool { has(.usesAllExamples) }
}
