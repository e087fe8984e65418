/// Keeps a node that has completed the run from ending while the run may still need it.
///
/// A node that has ended is not started again. If it ended while too many servers were down, these could never
/// complete. So it waits until q_ps servers have completed the run, in any generation, and repeats steps with them if
/// necessary. It gives up when nothing has happened for 100 times as long as it lingers otherwise.
struct Completion {
  private let configuration: ProtocolConfiguration
  /// The nodes that have completed the run or left it.
  private var finished: Set<NodeID> = []
  private var waits = 0
  /// The node's last checkpoint when it completed the run; nil until then.
  var checkpoints: [Checkpoint]?

  private static let maxWaits = 100

  init(_ configuration: ProtocolConfiguration) { self.configuration = configuration }

  mutating func note(_ node: NodeID) { finished.insert(node) }

  mutating func noteProgress() { waits = 0 }

  var timer: Action { .schedule(.linger, afterMilliseconds: configuration.settings.lingerMilliseconds) }

  var hasServers: Bool { finished.count { $0.role == .server } >= configuration.quorums.servers.quorum }

  /// Whether the training loop of an honest worker still waits for the final model. Only servers know that.
  var hasWaitingLoop: Bool {
    let workers = configuration.quorums.workers
    return configuration.hasOwnLoops && workers.count - finished.count { $0.role == .worker } > workers.byzantine
  }

  /// Counts a wait in which nothing happened, and returns whether it was the last.
  mutating func givesUp() -> Bool {
    waits += 1
    return waits >= Self.maxWaits
  }
}
