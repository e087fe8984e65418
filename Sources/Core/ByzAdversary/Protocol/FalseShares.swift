import ByzProtocol

/// Claims that all examples are of one class, to move the reference of the label adjustment towards it.
struct FalseShares: Fault {
  static let description = FaultDescription(
    "false-shares",
    [.integer("label", nil, in: 0...1e9, "the class that it claims, at most the last one; by default the rarest")],
    traits: [.sendsHonestVectors], summary: "lies about the shares of the classes",
    details: "A worker reports that all its examples are of one class, and a server sends that as its reference. "
      + "This needs training.balance: adjusted. It changes no vector, so combine it with an attack that does."
  ) { setting in
    FalseShares(
      label: setting.optional("label").map { Int($0) },
      servers: setting.node.role == .worker ? setting.configuration.quorums.serverIDs : [])
  }

  /// Nil until it has seen a reference, unless the user has chosen the class.
  private(set) var label: Int?
  /// The receivers of a worker's reports; empty for a server.
  let servers: [NodeID]

  mutating func rewrite(_ action: Action) -> [Action] {
    guard case .send(.classShares(let shares), let receivers) = action else { return [action] }
    if servers.isEmpty { aim(at: shares) }
    return claim(like: shares, to: receivers) ?? [action]
  }

  /// A worker answers each reference, since an attacker that computes no gradients has no report to change.
  mutating func intercept(_ event: Event) -> Interception {
    guard case .received(.classShares(let reference), let sender, _) = event, servers.contains(sender) else {
      return Interception(events: [event])
    }
    aim(at: reference)
    return Interception(events: [event], actions: claim(like: reference, to: [sender]) ?? [])
  }

  private mutating func aim(at reference: ClassShares) {
    label = label ?? reference.values.min().flatMap(reference.values.firstIndex)
  }

  private func claim(like shares: ClassShares, to receivers: [NodeID]) -> [Action]? {
    let claimed = label.map { min($0, shares.values.count - 1) }
    return ClassShares(proportionalTo: shares.values.indices.map { $0 == claimed ? 1 : 0 }).map {
      [.send(.classShares($0), to: receivers)]
    }
  }
}
