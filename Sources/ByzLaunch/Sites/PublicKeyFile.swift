import ByzKeys
import ByzProtocol
import ByzSystem
import ByzText

/// The public keys of one site's nodes, as that site sends them to the others:
///
/// ```
/// byzsgd public keys of beta
/// server-1 ed25519-...
/// worker-1 ed25519-...
/// ```
///
/// Anyone can write such a file in any site's name. Only a comparison of `Terms` shows that it is genuine.
struct PublicKeyFile: Equatable {
  let site: String
  let keys: [NodeID: PublicKey]

  private static let heading = "byzsgd public keys of "
  private static let maxBytes = 1 << 18

  var text: String { "\(Self.heading)\(site)\n" + keys.sorted { $0.key < $1.key }.map { "\($0) \($1)\n" }.joined() }
}

extension PublicKeyFile {
  init(at path: String) throws(Failure) {
    let text: String
    do {
      text = String(decoding: try readNamedFile(path, atMost: Self.maxBytes), as: UTF8.self)
    } catch {
      throw Failure(description: "cannot read \(path.sanitized): \(error)")
    }
    try self.init(text, name: path.sanitized)
  }

  /// - Parameter name: the file's name, for errors.
  init(_ text: String, name: String) throws(Failure) {
    let lines = text.split(omittingEmptySubsequences: false, whereSeparator: \.isNewline)
    guard let first = lines.first, first.hasPrefix(Self.heading) else {
      throw Failure(
        description: "\(name):1: expected '\(Self.heading)SITE'; ask for the file that byzsgd keys --site writes")
    }
    var keys: [NodeID: PublicKey] = [:]
    for (number, line) in zip(1..., lines).dropFirst() where !line.isEmpty {
      let words = line.split(separator: " ")
      guard words.count == 2, let node = NodeID(words[0]), let key = PublicKey(String(words[1])) else {
        throw Failure(description: "\(name):\(number): expected a node and its public key, and nothing else")
      }
      guard keys.updateValue(key, forKey: node) == nil else {
        throw Failure(description: "\(name):\(number): this is a second key for \(node), and a node has only one")
      }
    }
    self.init(site: String(first.dropFirst(Self.heading.count)), keys: keys)
  }
}
