import ByzCrypto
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
/// Such files may be concatenated, so that one site can pass all of them on.
///
/// Anyone can write such a file in any site's name. Only a comparison of `Terms` shows that it is genuine.
struct PublicKeyFile: Equatable {
  let site: String
  var keys: [NodeID: PublicKey]

  private static let heading = "byzsgd public keys of "
  private static let maxBytes = 1 << 18

  var text: String { "\(Self.heading)\(site)\n" + keys.sorted { $0.key < $1.key }.map { "\($0) \($1)\n" }.joined() }
}

extension PublicKeyFile {
  static func parts(ofFileAt path: String) throws(Failure) -> [PublicKeyFile] {
    let text: String
    do {
      text = String(decoding: try readNamedFile(path, atMost: Self.maxBytes), as: UTF8.self)
    } catch {
      throw Failure(description: "cannot read \(path.sanitized): \(error)")
    }
    return try parts(of: text, name: path.sanitized)
  }

  /// - Parameter name: the file's name, for errors.
  static func parts(of text: String, name: String) throws(Failure) -> [PublicKeyFile] {
    let lines = text.split(omittingEmptySubsequences: false, whereSeparator: \.isNewline)
    guard text.hasPrefix(heading) else {
      throw Failure(
        description:
          "\(name):1: expected '\(Self.heading)SITE'; ask for the file that \(executableName) keys --site writes")
    }
    var parts: [PublicKeyFile] = []
    for (number, line) in zip(1..., lines) where !line.isEmpty {
      if line.hasPrefix(heading) {
        parts.append(PublicKeyFile(site: String(line.dropFirst(heading.count)), keys: [:]))
        continue
      }
      let words = line.split(separator: " ")
      guard words.count == 2, let node = NodeID(words[0]), let key = PublicKey(String(words[1])) else {
        throw Failure(description: "\(name):\(number): expected a node and its public key, and nothing else")
      }
      guard parts[parts.count - 1].keys.updateValue(key, forKey: node) == nil else {
        throw Failure(description: "\(name):\(number): this is a second key for \(node), and a node has only one")
      }
    }
    return parts
  }
}
