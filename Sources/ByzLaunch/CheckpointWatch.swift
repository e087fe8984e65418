import ByzProtocol
import ByzRecord
import ByzSystem
import ByzText
import ByzTopology

/// Finds failed checkpoints in the nodes' logs.
struct CheckpointWatch {
  /// The logs of nodes without a reported failure.
  private var logs: [(node: NodeID, lines: TailReader)]
  /// The failures of earlier launches, with their times. A log that is trimmed is read again.
  private var earlier: Set<String> = []
  private var lastCheck = MonotonicTime.now

  private static let milliseconds = 2_000

  /// Ignores the log lines of earlier launches.
  init(of topology: Topology, in directory: RunDirectory) {
    let limit = NodeFile.log.limit(in: topology)
    logs = topology.quorums.nodeIDs.map { node in
      (node, TailReader(path: directory.log(of: node), beneath: directory.path, atMost: limit))
    }
    var earlier: Set<String> = []
    for index in logs.indices {
      logs[index].lines.read { line in
        let text = String(decoding: line, as: UTF8.self)
        if RunDirectory.checkpointFailure(inLogLine: text) != nil { earlier.insert(text) }
      }
    }
    self.earlier = earlier
  }

  /// A message about new failures; nil if there are none. Each node is reported once.
  mutating func newFailures(now: MonotonicTime = .now) -> String? {
    guard now.milliseconds - lastCheck.milliseconds >= Self.milliseconds else { return nil }
    lastCheck = now
    var failures: [(node: NodeID, reason: String)] = []
    for index in logs.indices {
      var reason: String?
      logs[index].lines.read { [earlier] line in
        let text = String(decoding: line, as: UTF8.self)
        if reason == nil && !earlier.contains(text) { reason = RunDirectory.checkpointFailure(inLogLine: text) }
      }
      if let reason { failures.append((logs[index].node, reason)) }
    }
    guard let first = failures.first else { return nil }
    logs.removeAll { log in failures.contains { $0.node == log.node } }
    let names = failures.map(\.node.description).joined(separator: ", ")
    return "\(names): checkpoints fail, retrying: \(first.reason.sanitized)"
  }
}
