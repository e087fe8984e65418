import ByzProtocol
import ByzSystem
import ByzTopology
import Foundation

/// Which run a directory has, and which release wrote it.
extension RunDirectory {
  /// Whether an earlier release wrote the run's topology.
  package var isOfEarlierRelease: Bool {
    read(topology, atMost: Topology.maxBytes)?.starts(with: "format: \(Topology.formatVersion)\n".utf8) == false
  }

  /// The topology with which `node` began its run without a launcher; nil if it has stored none.
  package func ownTopology(of node: NodeID) throws -> Topology? {
    let file = path(of: .topology, node)
    guard access(file, F_OK) == 0 else { return nil }
    let text = String(decoding: try contents(of: file, atMost: Topology.maxBytes), as: UTF8.self)
    return try Topology(yaml: text, file: file)
  }

  /// The `keptFields` that most nodes in `directories` have stored. Use them only for the user's own directories.
  package static func keptFieldsOfNodes(in directories: [RunDirectory]) -> [String] {
    let votes = directories.flatMap { directory in
      directory.presentNodes.map { (try? directory.ownTopology(of: $0))?.keptFields ?? [] }
    }
    return votes.first { fields in 2 * votes.count { $0 == fields } > votes.count } ?? []
  }

  /// Stores the topology with which `node` begins a run. A resumed node keeps the first, so that no mistake sticks.
  package func write(_ topology: Topology, of node: NodeID, isResumed: Bool) throws {
    let file = path(of: .topology, node)
    if !isResumed || access(file, F_OK) != 0 { try replaceFile(at: file, with: Data(topology.yaml.utf8)) }
  }

  /// Whether most nodes that have a summary have run with the digest and the terms of `topology`.
  ///
  /// - Parameter directories: those that may speak for a node.
  package static func haveRun(_ topology: Topology, in directories: (NodeID) -> [RunDirectory]) -> Bool {
    let digest = topology.digestText
    let votes = topology.quorums.nodeIDs.compactMap { node in
      directories(node).lazy.compactMap { directory in
        directory.uncheckedSummary(of: node, in: topology).map {
          $0.topologyDigest == digest && directory.hasTerms(of: topology, at: node)
        }
      }.first
    }
    return 2 * votes.count { $0 } > votes.count
  }

  /// Whether `node` has run with the settings that the terms of `topology` have, or without terms.
  package func hasTerms(of topology: Topology, at node: NodeID) -> Bool {
    terms(of: node, in: topology).map { $0.settings == topology.settingTerms } ?? true
  }

  /// The summary of `node`, whichever run it is of.
  func uncheckedSummary(of node: NodeID, in topology: Topology) -> NodeSummary? {
    read(summary(of: node), atMost: NodeFile.summary.limit(in: topology)).flatMap {
      try? JSON.value(NodeSummary.self, in: $0)
    }
  }
}
