import ByzText

/// A fault that is no attack: something that can happen to an honest node, such as a restart or a slow link.
///
/// A topology, `--fault` and `byzsgd inject` all give it in the same words, such as `pause:step=100,ms=2000`.
package struct InjectedFailure: Hashable, Codable, Sendable {
  /// The failure's name in the catalogue.
  package enum Kind: String, CaseIterable, Codable, Sendable {
    case crash, restart, pause, partition, slow, drop, duplicate, reorder
  }

  package let kind: Kind
  /// Those that were given, without the defaults of the others.
  private let parameters: [String: Double]

  /// A failure with valid `parameters`.
  package init(_ kind: Kind, _ parameters: [String: Double] = [:]) {
    self.kind = kind
    self.parameters = parameters
  }

  /// Nil if `specification` names an attack.
  package init?(_ specification: Specification) {
    guard let kind = Kind(rawValue: specification.name) else { return nil }
    self.init(kind, specification.parameters)
  }

  private var declared: [Parameter] { FaultCatalogue.named(kind.rawValue)?.parameters ?? [] }

  /// Whether the catalogue permits the parameters. Check this after decoding, before all other properties.
  package var isValid: Bool { declared.violation(of: parameters, for: kind.rawValue) == nil }

  /// The value of a parameter, or its default; nil if it has neither.
  subscript(name: String) -> Double? { parameters[name] ?? declared.first { $0.name == name }?.defaultValue }

  /// It begins as soon as the node has completed this many steps.
  package var step: Int { Int(self["step"] ?? 0) }

  /// How long it lasts; nil if it never ends.
  package var milliseconds: Int? {
    let value =
      switch kind {
      case .crash: Double?.none
      case .restart: self["after_ms"]
      case .pause, .partition: self["ms"]
      case .slow, .drop, .duplicate, .reorder: self["for_ms"]
      }
    return value.map { Int($0) }
  }

  package var endsProcess: Bool { kind == .crash || kind == .restart }

  /// Whether the links keep working, but treat messages badly.
  package var degradesLinks: Bool { [.slow, .drop, .duplicate, .reorder].contains(kind) }

  /// Whether the node has no checkpoints after its restart.
  package var losesCheckpoints: Bool { self["lose_checkpoints"] == 1 }

  /// Whether the node loses something for good. It then takes one of the f places that a quorum can spare.
  package var isPermanent: Bool { kind == .crash || losesCheckpoints || kind == .drop && milliseconds == nil }

  /// Nodes whose partitions have the same group still reach each other; nil if the node reaches none.
  package var group: Int? { self["group"].map { Int($0) } }

  /// The longest time by which it delays a message, in milliseconds.
  package var maxDelayMilliseconds: Double { degradesLinks ? (self["ms"] ?? 0) + (self["spread_ms"] ?? 0) : 0 }
}

extension InjectedFailure: CustomStringConvertible {
  package var description: String { Specification(name: kind.rawValue, parameters: parameters).description }
}
