import ByzCrypto
import ByzProtocol
import ByzSystem
import ByzText
import ByzTopology
import Foundation

extension KeyDirectory {
  /// The directory `keys` beside the topology at `path`.
  package static func beside(topology path: String) -> KeyDirectory {
    KeyDirectory(path: "\(path.throughLastSlash)keys")
  }

  /// The secret key of `id`.
  ///
  /// - Throws: also if it does not match `listed`, the public key of `id` in the topology at `path`.
  package func secretKey(of id: NodeID, matching listed: PublicKey?, in path: String) throws -> SecretKey {
    let secret = try secretKey(of: "\(id)")
    guard let listed, listed != secret.publicKey else { return secret }
    throw Failure(
      description: "the secret key \(file(of: "\(id)")) does not match \(path): its public key is \(secret.publicKey), "
        + "but the topology lists \(listed) for \(id); replace the secret key, or correct all copies of the topology")
  }
}

/// Assigns keys to the nodes that lack one in a topology file. Everything is checked before anything is written.
package struct KeyAssignment {
  /// Whether a node has a key pair, or gets one.
  package enum Decision: Hashable, Sendable {
    /// The topology file has the node's public key, and the key directory its secret key.
    case complete
    /// The topology file has the node's public key, but the key directory lacks its secret key.
    case elsewhere
    /// The key directory has the node's secret key, and its public key is added to the topology file.
    case published
    /// The node gets a new key pair.
    case generated
    /// The node has no key and gets none, since it was not selected.
    case missing
  }

  /// Which nodes have keys, and which get new ones.
  package let decisions: [NodeID: Decision]
  /// The topology with the new keys; nil while nodes lack keys.
  package let topology: Topology?

  private let draft: TopologyDraft
  private let directory: KeyDirectory
  private let text: String
  private var secrets: [NodeID: SecretKey] = [:]

  /// Decides which nodes get new keys.
  ///
  /// - Parameters:
  ///   - path: the topology file.
  ///   - directory: the directory of the secret keys.
  ///   - nodes: the nodes that need a key; nil for all.
  /// - Throws: `TopologyError`, `KeyFailure`, or `Failure` if a secret key does not match the public key in
  ///   the file.
  package init(file path: String, directory: KeyDirectory, nodes: Set<NodeID>? = nil) throws {
    let draft = try TopologyDraft(file: path)
    try draft.checkNodesAreListed()
    if let unknown = nodes?.filter({ draft.topology.nodes[$0] == nil }).min() {
      throw Failure(description: "there is no node '\(unknown)' in \(path)")
    }
    var decisions: [NodeID: Decision] = [:]
    var keys: [NodeID: PublicKey] = [:]
    for (id, placement) in draft.topology.nodes.sorted(by: { $0.key < $1.key }) {
      let hasSecret = directory.holdsSecretKey(of: "\(id)")
      if let known = placement.publicKey {
        if hasSecret { _ = try directory.secretKey(of: id, matching: known, in: path) }
        decisions[id] = hasSecret ? .complete : .elsewhere
      } else if nodes?.contains(id) == false {
        decisions[id] = .missing
      } else {
        let secret = hasSecret ? try directory.secretKey(of: "\(id)") : SecretKey()
        if !hasSecret { secrets[id] = secret }
        keys[id] = secret.publicKey
        decisions[id] = hasSecret ? .published : .generated
      }
    }
    text = keys.isEmpty ? draft.text : try draft.inserting(keys)
    topology = decisions.values.contains(.missing) ? nil : try Topology(yaml: text, file: path)
    self.decisions = decisions
    self.draft = draft
    self.directory = directory
  }

  package var newKeys: [PublicKey] { secrets.values.map(\.publicKey) }

  /// Writes the new secret keys, then the topology.
  package func write() throws {
    for (id, secret) in secrets.sorted(by: { $0.key < $1.key }) { try directory.write(secret, of: "\(id)") }
    if text != draft.text { try editFile(at: draft.path, from: draft.text, to: text) }
  }
}
