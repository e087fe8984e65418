import ByzCrypto
import ByzProtocol
import ByzSystem
import ByzTopology

extension KeyDirectory {
  /// Makes the keys that `nodes` lack here, and returns the public keys of all.
  package func makeSecretKeys(of nodes: [NodeID]) throws -> [NodeID: PublicKey] {
    let keys = try nodes.map { try holdsSecretKey(of: "\($0)") ? secretKey(of: "\($0)") : makeSecretKey(of: "\($0)") }
    return Dictionary(uniqueKeysWithValues: zip(nodes, keys.map(\.publicKey)))
  }

  /// - Throws: also if `topology`, the file at `path`, lists another public key for `node`.
  package func key(of node: NodeID, in topology: Topology, at path: String) throws -> SecretKey {
    try checkingUsage { try secretKey(of: node, matching: topology.publicKeys[node], in: path) }
  }
}
