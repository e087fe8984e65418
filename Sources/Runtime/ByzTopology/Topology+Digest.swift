import ByzAggregation
import ByzProtocol
import ByzSchema
import ByzSystem
import ByzText
import CSodium
import Foundation

package func sha256(of text: String) -> [UInt8] { sha256(of: Array(text.utf8)) }

package func sha256(of bytes: [UInt8]) -> [UInt8] {
  var hash = [UInt8](repeating: 0, count: Int(crypto_hash_sha256_BYTES))
  // libsodium's function always returns 0.
  _ = crypto_hash_sha256(&hash, bytes, UInt64(bytes.count))
  return hash
}

/// The SHA-256 of a file of any size. `path` may be a link.
package func sha256(ofFileAt path: String) throws(Failure) -> [UInt8] {
  var state = crypto_hash_sha256_state()
  crypto_hash_sha256_init(&state)
  do {
    let file = try UntrustedFile(realPath(path))
    let pieceBytes = 1 << 20
    for offset in stride(from: 0, to: file.size, by: pieceBytes) {
      let piece = Array(try file.part(from: offset, atMost: pieceBytes))
      crypto_hash_sha256_update(&state, piece, UInt64(piece.count))
    }
  } catch {
    throw Failure(description: "cannot read \(path.sanitized): \(error)")
  }
  var hash = [UInt8](repeating: 0, count: Int(crypto_hash_sha256_BYTES))
  crypto_hash_sha256_final(&state, &hash)
  return hash
}

extension Topology {
  /// The field `format` of the topologies that this release stores. `EarlierReleases` says when to raise it.
  package static let formatVersion = 6

  static let formats = EarlierReleases.firstFormat...formatVersion

  /// The SHA-256 of everything that all nodes of a run must agree on. Nodes with different digests cannot train
  /// together.
  ///
  /// It covers the run's id, the seed, the workload, the protocol, the shared fields, the rule, the
  /// ids of the nodes of each role with its bound and quorum, and the public keys if links are protected.
  ///
  /// It does not cover what may differ between nodes: the run's name, paths, the contents of data files, addresses,
  /// faults, timeouts and the interval of evaluations.
  package var digest: [UInt8] { sha256(of: digestInput) }

  /// The digest in hexadecimal.
  package var digestText: String { digest.hexadecimal }

  /// The rule with only the file name of a Python function, since its directory may differ between hosts.
  package var portableRule: AggregationSpecification {
    AggregationSpecification(
      rule: aggregation.rule.movingCode { CodeFile.name(of: $0) }, preAggregations: aggregation.preAggregations)
  }

  /// The text that `digest` hashes: a line for each value. Numbers have the fewest digits that restore the same bits,
  /// on every platform.
  ///
  /// Signatures cover its hash, so the text of a stored run must never change. See `EarlierReleases`.
  package var digestInput: String {
    spelled(["byzsgd topology 4"] + Self.fields.digestLines(of: self)).map { "\($0)\n" }.joined()
  }

  /// `lines` as the digest and the terms have them. Without escapes, a proposer could add lines, such as keys, by the
  /// name of a tensor.
  func spelled(_ lines: [String]) -> [String] {
    format == EarlierReleases.firstFormat ? lines : lines.map(\.asOneLine)
  }
}
