import ByzKeys
import ByzProtocol
import ByzSystem
import ByzText
import ByzTopology
import Foundation

/// The files that a node had at one moment. With the node's signature, any party can relay them.
///
/// Its file has the line `heading`, the list as JSON, and a line with the signature of both in Base64.
struct FileList: Codable, Equatable {
  struct Entry: Codable, Equatable {
    var name: String
    /// In bytes. A file that grows may be longer by now.
    var length: Int
    /// The BLAKE2b-256 hash of the first `length` bytes, in hexadecimal.
    var hash: String
    /// The `UntrustedFile.Version` of a large file on the node's own disk. While it stays, so does the hash.
    var version: String?
  }

  /// The digest of the run's topology.
  var run: String
  var node: String
  var generation: Int
  var step: Int
  /// In seconds since 1970. It is later than that of the node's previous list, even if its clock was set back.
  var signedAt: Double
  var files: [Entry]

  /// The text of each `Statement` begins with `byzsgd`. So no signature is valid for both a list and a vector.
  static let heading = Data("files of a byzsgd node, version 1\n".utf8)
  /// 64 bytes in Base64, and a line feed.
  private static let signatureLineBytes = 89

  /// The contents of a list's file.
  static func sign(_ json: Data, with key: SecretKey) -> Data {
    let text = heading + json
    return text + Data(key.sign(Array(text))).base64EncodedData() + Data("\n".utf8)
  }

  /// Whether the node has signed `other` after this list. Steps cannot tell, since a restarted node goes back.
  func isOlder(than other: FileList, in topology: Topology) -> Bool {
    // Without signed vectors, generations begin at 0 again when the whole run is resumed.
    if topology.settings.areVectorsSigned, generation != other.generation { return generation < other.generation }
    return signedAt < other.signedAt
  }
}

extension FileList {
  /// Reads a list of any run. A Byzantine node may have signed any names and numbers.
  ///
  /// - Throws: unless `node` has signed it with its key in `topology`.
  init(_ data: Data, of node: NodeID, in topology: Topology) throws(Failure) {
    guard let key = topology.publicKeys[node] else {
      throw Failure(description: "the topology has no public key of \(node)")
    }
    let text = data.dropLast(Self.signatureLineBytes)
    guard text.starts(with: Self.heading) else { throw Failure(description: "it is not a list of files of version 1") }
    let signature = Data(base64Encoded: Data(data.suffix(Self.signatureLineBytes).dropLast())) ?? Data()
    guard key.isValidSignature(Array(signature), for: Array(text)) else {
      throw Failure(description: "it is not signed with the key of \(node)")
    }
    let json = Data(text.dropFirst(Self.heading.count))
    guard let list = try? JSON.value(FileList.self, in: json), list.node == "\(node)" else {
      throw Failure(description: "it is not a list of the files of \(node)")
    }
    self = list
  }
}

extension UntrustedFile {
  /// The hash of the first `length` bytes, in hexadecimal.
  ///
  /// - Parameter hash: has a beginning of the file, which is not read again, and gets the rest.
  func hash(ofFirst length: Int, continuing hash: IncrementalHash = IncrementalHash()) throws(ReadFailure) -> String {
    while hash.count < length {
      let piece = try part(from: hash.count, atMost: min(1 << 18, length - hash.count))
      guard !piece.isEmpty else { throw ReadFailure("it has fewer than \(length) bytes") }
      piece.withUnsafeBytes { hash.append($0) }
    }
    return hash.value.hexadecimal
  }
}
