/// Keeps a node that has completed the run from ending while the run may still need it.
///
/// A node that has ended is not started again. If it ended while too many servers were down, these could never
/// complete. So it waits until q_ps servers have completed the run, in any generation, or for 100 times as long as it
/// lingers otherwise.
struct Completion {
  private let configuration: ProtocolConfiguration
  /// The servers that have completed the run or left it.
  private var servers: Set<NodeID> = []
  private var waits = 0
  /// The node's checkpoints when it completed the run; nil until then.
  private(set) var checkpoints: [Checkpoint]?

  private static let maxWaits = 100

  init(_ configuration: ProtocolConfiguration) { self.configuration = configuration }

  mutating func note(_ peer: NodeID) {
    if peer.role == .server { servers.insert(peer) }
  }

  mutating func complete(_ node: NodeID, with checkpoints: [Checkpoint]) {
    self.checkpoints = checkpoints.suffix(1)
    note(node)
  }

  var timer: Action { .schedule(.linger, afterMilliseconds: configuration.settings.lingerMilliseconds) }

  /// Counts a wait that is over, and returns whether another one must follow.
  mutating func waitsAgain() -> Bool {
    waits += 1
    return servers.count < configuration.quorums.servers.quorum && waits < Self.maxWaits
  }
}
