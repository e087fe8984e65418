import ByzProtocol
import ByzTopology
import Foundation

/// What a certificate has of the terms of a run between sites. Their other lines follow from the topology.
package struct SignedTerms: Hashable, Sendable {
  /// The SHA-256 of all lines, which the sites have accepted.
  package let hash: [UInt8]
  /// The first lines, with the settings of the run.
  let settings: [String]
  /// The last lines, with the hashes of the program's files and of the initial model.
  let files: [String]
}

extension SignedTerms {
  /// The terms with these first and last lines, and with the members of `topology` between them.
  init(settings: [String], membersOf topology: Topology, files: [String]) {
    let lines = settings + topology.memberTerms + files
    self.init(hash: sha256(of: lines.map { "\($0)\n" }.joined()), settings: settings, files: files)
  }
}

extension Statement.Hash {
  /// What servers sign for a model with this hash: the SHA-256 of it and the hash of `terms`, if the run has terms.
  package func bound(to terms: SignedTerms?) -> Self {
    guard let terms else { return self }
    return sha256(of: bytes + terms.hash).withUnsafeBytes { Self($0.loadUnaligned(as: SIMD4<UInt64>.self)) }
  }
}

extension RunDirectory {
  /// The terms in the directory of `node`; nil if it has run without any.
  package func terms(of node: NodeID, in topology: Topology) -> SignedTerms? {
    guard let data = read(path(of: .terms, node), atMost: NodeFile.terms.limit(in: topology)) else { return nil }
    let lines = String(decoding: data, as: UTF8.self).split(separator: "\n").map(String.init)
    let members = topology.memberTerms
    let settings = lines.prefix { $0 != members.first }
    let files = lines.dropFirst(settings.count + members.count)
    return SignedTerms(settings: Array(settings), membersOf: topology, files: Array(files))
  }
}
