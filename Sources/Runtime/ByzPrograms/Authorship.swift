import ByzCrypto
import ByzSystem
import ByzText
import ByzTopology
import Foundation
import Synchronization

/// This account's records of the topologies and keys that it has made. Without one, a topology that names other hosts
/// or sites is a partner's proposal.
///
/// A record is an empty file whose name is a hash of the fact. Each fact includes a path, so that a partner gains
/// nothing by sending a topology back. A record that cannot be written only leaves the program in its sandbox.
package enum Authorship {
  /// Whether this process has admitted its program as the user's own. The topology of its run is then recorded, too.
  package static let isRunOwn = Atomic(false)

  /// Records the present text of the topology at `path`, and that the user has chosen its code.
  package static func record(fileAt path: String) {
    guard let text = fact(ofFileAt: path) else { return }
    record(text)
    for file in (try? TopologyDraft(file: path))?.topology.code() ?? [] { recordChoice(of: file, in: path) }
  }

  /// Whether this account has accepted a proposal. It then has data to protect, and gets files from partners.
  package static var isSite: Bool { access(siteFile, F_OK) == 0 }

  package static func recordSite() { create(siteFile) }

  static func recordChoice(of file: CodeFile, in path: String) { record(fact(of: file, in: path)) }

  /// Whether the user has chosen that the topology or grid at `path` runs `file`, with its present arguments.
  static func hasChosen(_ file: CodeFile, in path: String) -> Bool {
    hasWritten(path) || isRecorded(fact(of: file, in: path))
  }

  /// Records a new key of the topology at `path`.
  package static func record(_ key: PublicKey, in path: String) {
    record(fact(of: key, in: TopologyFile(path: path).directory))
  }

  package static func hasWritten(_ path: String) -> Bool { fact(ofFileAt: path).map(isRecorded) == true }

  /// Whether all nodes have keys that were made for a topology in `directory`.
  package static func hasMadeKeys(of topology: Topology, in directory: String) -> Bool {
    topology.nodes.values.allSatisfy { node in node.publicKey.map { isRecorded(fact(of: $0, in: directory)) } == true }
  }

  private static func fact(ofFileAt path: String) -> String? {
    (try? sha256(ofFileAt: path)).map { "file \($0.hexadecimal) \(realPath(path))" }
  }

  private static func fact(of key: PublicKey, in directory: String) -> String { "key \(key) \(realPath(directory))" }

  /// It outlasts edits of a topology's other fields. A grid's axes can set anything, so there the whole text counts.
  private static func fact(of file: CodeFile, in path: String) -> String {
    let topology = try? TopologyDraft(file: path).topology
    let arguments = topology.map { $0.argumentLines(of: $0.quorums.nodeIDs) } ?? [fact(ofFileAt: path) ?? ""]
    return (["code \(realPath(file.path))", realPath(path)] + arguments).joined(separator: "\n")
  }

  private static var siteFile: String { "\(stateDirectory)/site" }

  private static func file(of fact: String) -> String { "\(stateDirectory)/own/\(sha256(of: fact).hexadecimal)" }

  private static func isRecorded(_ fact: String) -> Bool { access(file(of: fact), F_OK) == 0 }

  private static func record(_ fact: String) { create(file(of: fact)) }

  private static func create(_ file: String) {
    _ = makeDirectories(parentDirectory(of: file))
    try? Data().write(to: URL(filePath: file))
  }
}
