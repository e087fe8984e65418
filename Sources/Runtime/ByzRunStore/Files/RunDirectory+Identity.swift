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

  /// The topology with which `node` was last started without a launcher; nil if it has stored none.
  package func ownTopology(of node: NodeID) throws -> Topology? {
    let file = path(of: .topology, node)
    guard access(file, F_OK) == 0 else { return nil }
    let text = String(decoding: try contents(of: file, atMost: Topology.maxBytes), as: UTF8.self)
    return try Topology(yaml: text, file: file)
  }

  /// The `keptFields` of the first node here that has stored a topology. Use them only for the user's own directory.
  package func keptFieldsOfNodes() throws -> [String] {
    for node in presentNodes.sorted() {
      if let topology = try ownTopology(of: node) { return topology.keptFields }
    }
    return []
  }

  /// Stores the topology of `node`. An unchanged one needs no room on the disk.
  package func write(_ topology: Topology, of node: NodeID) throws {
    let file = path(of: .topology, node)
    let data = Data(topology.yaml.utf8)
    if read(file, atMost: Topology.maxBytes) != data { try replaceFile(at: file, with: data) }
  }

  /// Whether most nodes that have a summary in `directories` have run with the digest and the terms of `topology`.
  package static func haveRun(_ topology: Topology, in directories: [RunDirectory]) -> Bool {
    let digest = topology.digestText
    let votes = topology.quorums.nodeIDs.compactMap { node in
      directories.lazy.compactMap { directory in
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
