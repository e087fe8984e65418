import ByzText

/// The fault of a node as a topology or `--fault` gives it: `reversed:scale=10`, or several joined by plus signs,
/// `reversed:until=100 + sign-flip:from=100`. Attacks rewrite a message in this order, and then failures can delay it.
package struct FaultSpecification: Hashable, Sendable {
  package let parts: [Specification]

  package static let adviceOnJoining = "join several faults with ' + ', including the spaces"

  /// One or more faults of the same node.
  package init(_ parts: [Specification]) {
    precondition(!parts.isEmpty, "a fault has at least one part")
    self.parts = parts
  }

  /// One fault.
  package init(name: String, parameters: [String: Double] = [:]) {
    self.init([Specification(name: name, parameters: parameters)])
  }

  /// The faults that make the node Byzantine; nil if it is honest.
  package var attack: FaultSpecification? {
    let attacks = parts.filter { InjectedFailure($0) == nil }
    return attacks.isEmpty ? nil : FaultSpecification(attacks)
  }

  /// The other faults.
  package var failures: [InjectedFailure] { parts.compactMap { InjectedFailure($0) } }

  /// Whether one of the faults has this name.
  package func contains(_ name: String) -> Bool { parts.contains { $0.name == name } }

  func has(_ trait: FaultDescription.Trait) -> Bool {
    parts.contains { FaultCatalogue.named($0.name)?.traits.contains(trait) == true }
  }

  /// Whether the node calls the run's aggregation rule, which may be a user's code.
  package var callsRule: Bool { parts.contains(where: \.searches) }
}

extension Specification {
  /// Whether this fault finds its vector by a `DirectionSearch` against the run's aggregation rule.
  var searches: Bool { parameters["search"].map { $0 == 1 } ?? (FaultCatalogue.named(name)?.searches == true) }
}

extension FaultSpecification: CustomStringConvertible {
  package var description: String { parts.map(\.description).joined(separator: " + ") }
}
