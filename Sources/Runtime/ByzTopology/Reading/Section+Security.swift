import ByzCrypto
import ByzProtocol
import ByzSchema
import ByzText

/// The value of `security`, which is checked against the nodes' addresses and keys.
struct SecurityValues {
  private let field: Field
  /// The given value; nil if the nodes' keys decide.
  private let wanted: Security?

  init(_ field: Field) {
    self.field = field
    wanted = field.choice(of: Security.self)
  }

  /// `curve` if there are keys, unless `none` is given. Reports missing and shared keys, and reachable servers without
  /// protection.
  func check(_ listing: [ListedNode], of quorums: Quorums) -> Security {
    if wanted == Security.none { return .none }
    let keyed = Set(listing.filter { $0.placement.publicKey != nil }.map { $0.id })
    if !keyed.isEmpty || wanted == .curve {
      reportMissingKeys(of: quorums.nodeIDs.filter { !keyed.contains($0) })
      reportSharedKeys(listing)
      return .curve
    }
    for entry in listing where entry.id.role == .server {
      let reachable = [(entry.placement.address, NodeKey.address), (entry.placement.bind, .bind)]
      for case (let address?, let key) in reachable where !AddressSyntax.isLocal(address) {
        entry.section[key].report(
          "'\(address.shown())' can be reached from other hosts, where anyone could impersonate the nodes: make keys "
            + "with \(executableName) keys (or propose, if others take part), or set security: none")
        return .none
      }
    }
    return .none
  }

  private func reportMissingKeys(of keyless: [NodeID]) {
    guard let first = keyless.first else { return }
    let names = keyless.count == 1 ? "\(first) has" : "\(first) and \(keyless.count - 1) more nodes have"
    field.report(
      "\(names) no public_key: list every node under nodes, and make keys with \(executableName) keys (or propose, if "
        + "others take part), or set security: none")
  }

  private func reportSharedKeys(_ listing: [ListedNode]) {
    // Nodes are identified by their link keys, and two public keys can have the same one.
    var owners: [LinkKey: NodeID] = [:]
    for entry in listing {
      if let key = entry.placement.publicKey, let owner = owners.updateValue(entry.id, forKey: key.linkKey) {
        entry.section[.publicKey].report("this is already the key of \(owner)")
      }
    }
  }
}
