import ByzAdversary
import ByzProtocol

extension Topology {
  /// The addresses at which faulty servers forward what they receive to accomplices: beside the server's own socket, or
  /// as the topology says.
  package var buses: [NodeID: String] {
    let servers = FaultPlan(faults).leakingServers.compactMap { server -> (NodeID, String)? in
      let placement = nodes[server] ?? NodePlacement()
      return (placement.bus ?? placement.address.flatMap(Self.bus(besideSocketAt:))).map { (server, $0) }
    }
    return Dictionary(uniqueKeysWithValues: servers)
  }

  /// The bus beside a server's socket; nil without a socket, or if the path would be too long.
  private static func bus(besideSocketAt address: String) -> String? {
    guard address.hasPrefix("ipc://") else { return nil }
    let path = "\(address.dropFirst(6)).bus"
    return path.utf8.count <= AddressSyntax.maxSocketPathBytes ? "ipc://\(path)" : nil
  }
}
