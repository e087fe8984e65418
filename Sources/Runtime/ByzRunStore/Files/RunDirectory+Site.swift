import ByzProtocol
import ByzSystem
import ByzText
import ByzTopology
import Foundation

extension RunDirectory {
  private var siteFile: String { "\(path)/site" }

  /// The site whose nodes have run here; nil if the directory is for all nodes.
  ///
  /// The name may come from an attacker, like the rest of the directory.
  package var site: String? {
    read(siteFile, atMost: 1024).map { String(decoding: $0, as: UTF8.self).trimmingCharacters(in: .newlines) }
  }

  /// Whether this is a site's run that came from a proposal, which then also continues it.
  package var hasProposal: Bool { site != nil && access("\(path)/../../accepted.proposal", F_OK) == 0 }

  package var howToResumeSite: String {
    "to continue: \(executableName) "
      + (hasProposal ? "accept accepted.proposal --launch" : "resume \(Self.shown(path).shellQuoted)")
  }

  /// Records that only the nodes of `site` run here, and closes the directory to other users.
  package func mark(asOfSite site: String) throws {
    try makePrivate(path)
    try replaceFile(at: siteFile, with: Data("\(site)\n".utf8))
  }

  /// The nodes that this directory is for: those of `site`, or all if `topology` has no such site.
  package func ownNodes(in topology: Topology) -> [NodeID] {
    (try? topology.nodes(ofSite: site)) ?? topology.quorums.nodeIDs
  }

  /// Whether the nodes have only files that other sites may get, as after `collect` from the archives of sites.
  package var isShareable: Bool {
    !presentNodes.isEmpty && presentNodes.allSatisfy { sharedNames(of: $0).count == names(of: $0).count }
  }

  /// The files that other sites may get, relative to this directory.
  package var shareableFiles: [String] {
    presentNodes.flatMap { node in sharedNames(of: node).map { "nodes/\(node)/\($0)" } }
      .filter { (try? open("\(path)/\($0)")) != nil }
  }

  private func sharedNames(of node: NodeID) -> [String] {
    names(of: node).filter { NodeFile.kind(of: $0)?.audience(at: node.role) == .partners }
  }

  /// Like `reopen`, but nodes that have completed the run of `topology` keep their results. Their peers may have ended,
  /// so they could not complete it again.
  package func reopenSite(for topology: Topology) throws(RunDirectoryFailure) {
    for node in ownNodes(in: topology) where !hasCompleted(node, in: topology) { try reopen(for: node) }
  }
}
