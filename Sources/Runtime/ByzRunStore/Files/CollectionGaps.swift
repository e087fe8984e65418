import ByzProtocol
import ByzSystem
import ByzText
import ByzTopology

/// What `collect` has missed. A partner can withhold files or present old ones, so the directory keeps this for those
/// who use its model later.
package struct CollectionGaps: Codable {
  /// The nodes of which files are missing, or are from before the end of the run.
  package var incompleteNodes: [String] = []

  package init() {}

  func warnings(in topology: Topology) -> [String] {
    let nodes = topology.quorums.nodeIDs.map(\.description).filter(incompleteNodes.contains)
    if nodes.isEmpty { return [] }
    return [
      "the collected run is incomplete: files of \(nodes.joined(separator: ", ")) are missing, or are from before "
        + "the end of the run; ask their own sites for a new archive of \(executableName) collect --pack"
    ]
  }
}

extension RunDirectory {
  package var gapsFile: String { "\(path)/collection.json" }

  /// Why the run may have a newer model than this directory, in sentences; none unless `collect` has made it.
  ///
  /// - Parameter step: that of the model which is taken as the run's last; nil if none is.
  package func collectionWarnings(in topology: Topology, lastModelAt step: Int? = nil) -> [String] {
    guard let data = read(gapsFile, atMost: 1 << 20) else { return [] }
    guard let gaps = try? JSON.value(CollectionGaps.self, in: data) else {
      return ["\(gapsFile) is damaged, so the collected run may be incomplete; collect it again"]
    }
    guard let step, step < topology.training.steps else { return gaps.warnings(in: topology) }
    let older =
      "this is the model of step \(step) of \(topology.training.steps); the run may have a newer one, whose files were "
      + "not collected"
    return [older] + gaps.warnings(in: topology)
  }
}
