import ByzCrypto
import ByzProtocol
import ByzSystem
import ByzText
import ByzTopology
import Foundation

/// The public keys of the nodes of one site or host, as it sends them to the proposer:
///
/// ```
/// byzsgd public keys of beta
/// server-1 ed25519-...
/// worker-1 ed25519-...
/// ```
///
/// Anyone can write such a file in any site's name. Only the call in which sites compare a proposal's fingerprint shows
/// that it is genuine.
package struct PublicKeyFile: Equatable {
  let site: String
  var keys: [NodeID: PublicKey]

  private static let heading = "byzsgd public keys of "
  private static let maxBytes = 1 << 18

  var text: String { "\(Self.heading)\(site)\n" + keys.sorted { $0.key < $1.key }.map { "\($0) \($1)\n" }.joined() }
}

extension PublicKeyFile {
  init(at path: String) throws(Failure) {
    let data: Data
    do { data = try readNamedFile(path, atMost: Self.maxBytes) } catch {
      throw Failure(description: "cannot read \(path.sanitized): \(error)")
    }
    guard let text = String(validating: data, as: UTF8.self) else {
      throw Failure(description: "\(path.sanitized) is not UTF-8 text; save the file with the encoding UTF-8")
    }
    try self.init(text: text, name: path.sanitized)
  }

  /// - Parameter name: the file's name, for errors.
  init(text: String, name: String) throws(Failure) {
    let lines = zip(1..., text.wordsByLine).filter { !$1.isEmpty }
    guard let first = lines.first?.1.joined(separator: " "), first.hasPrefix(Self.heading) else {
      throw Failure(
        description: "\(name):1: expected '\(Self.heading)SITE'; ask for the file that \(executableName) accept writes")
    }
    self.init(site: String(first.dropFirst(Self.heading.count)), keys: [:])
    for (number, words) in lines.dropFirst() {
      guard words.count == 2, let node = NodeID(words[0].lowercased()), let key = PublicKey(words[1]) else {
        throw Failure(description: "\(name):\(number): expected a node and its public key, and nothing else")
      }
      guard keys.updateValue(key, forKey: node) == nil else {
        throw Failure(description: "\(name):\(number): this is a second key for \(node), and a node has only one")
      }
    }
  }

  /// Adds the keys in `files` to the topology at `path`. It replaces none, and writes nothing after an error.
  package static func add(_ files: [String], toTopologyAt path: String) throws {
    let draft = try TopologyDraft(file: path)
    var known = draft.topology.nodes.compactMapValues(\.publicKey).mapValues { (key: $0, source: path) }
    var added: [NodeID: PublicKey] = [:]
    for (name, file) in try files.map({ ($0.sanitized, try PublicKeyFile(at: $0)) }) {
      try file.checkNodes(in: draft, named: name)
      for (node, key) in file.keys.sorted(by: { $0.key < $1.key }) where known[node]?.key != key {
        if let other = known[node] {
          throw Failure(
            description: "\(name) and \(other.source) have different keys for \(node); ask \(file.site.shown()) which "
              + "one it has now. To replace one in the topology, first delete that public_key there")
        }
        if let (owner, other) = known.first(where: { $0.value.key.linkKey == key.linkKey }) {
          throw Failure(
            description: "\(name): the key of \(node) is that of \(owner) in \(other.source); each node needs its own")
        }
        known[node] = (key, name)
        added[node] = key
      }
    }
    if !added.isEmpty { try editFile(at: path, from: draft.text, to: draft.inserting(added)) }
  }

  private func checkNodes(in draft: TopologyDraft, named name: String) throws(Failure) {
    let expected = (try? draft.topology.nodes(ofSite: site)) ?? []
    guard expected.isEmpty || Set(expected) != Set(keys.keys) else { return }
    func list(_ nodes: [NodeID]) -> String {
      nodes.isEmpty ? "no node" : nodes.map(\.description).joined(separator: ", ").sanitized
    }
    throw Failure(
      description: "\(name) has keys for \(list(keys.keys.sorted())), but in \(draft.path), the site "
        + "\(site.shown()) has \(list(expected)); its sender has another topology, or claims nodes of others")
  }
}
