import ByzProtocol
import ByzSystem
import ByzTopology
import Foundation

extension RunDirectory {
  package func hasSummary(of node: NodeID) -> Bool { access(summary(of: node), F_OK) == 0 }

  /// How the process of `node` exited; nil if it was not supervised, or is running again after a restart.
  package func readExit(of node: NodeID) -> NodeExit? {
    let nodeExit = read(exitFile(of: node), atMost: NodeExit.maxBytes).flatMap {
      NodeExit(String(decoding: $0, as: UTF8.self))
    }
    return nodeExit == .restarted ? nil : nodeExit
  }

  /// Records how the process of `node` ended. Ignores failures, since a full disk must not hide how other nodes end.
  package func write(_ nodeExit: NodeExit, of node: NodeID) {
    if let text = nodeExit.text { try? replaceFile(at: self.exitFile(of: node), with: Data(text.utf8)) }
  }

  /// Whether the summary of `node` says that it has completed a run with another digest.
  package func hasResultOfOtherTopology(_ node: NodeID, than topology: Topology) -> Bool {
    resultDigest(of: node, in: topology).map { $0 != topology.digestText } ?? false
  }

  /// The digest of the run that `node` has completed according to its summary; nil if it has completed none.
  package func resultDigest(of node: NodeID, in topology: Topology) -> String? {
    uncheckedSummary(of: node, in: topology).flatMap { $0.outcome == .completed ? $0.topologyDigest : nil }
  }

  /// The step in the summary of `node`, or without one, in its metrics.
  func lastStep(of node: NodeID, in topology: Topology) -> Int {
    if let summary = readSummary(of: node, in: topology) { return summary.step }
    var metrics = metricsFollower(of: node, in: topology)
    metrics.update()
    return metrics.step
  }
}
