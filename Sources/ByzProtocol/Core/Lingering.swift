/// The end of a run for one node. After the last step, it serves its peers until all are done, or have had enough time.
struct Lingering {
  private let peers: [NodeID]
  /// The peers that are neither done nor convicted.
  private var unfinished: Set<NodeID>
  private var hasBegun = false
  /// Whether the node has finished. It then ignores all events.
  private(set) var isOver = false

  init(for peers: [NodeID]) { (self.peers, unfinished) = (peers, Set(peers)) }

  mutating func begin(forMilliseconds milliseconds: Int) -> [Action] {
    hasBegun = true
    return [.send(.done, to: peers), .schedule(.linger, afterMilliseconds: milliseconds)]
      + (unfinished.isEmpty ? end() : [])
  }

  /// Stops waiting for a peer that is done or convicted.
  mutating func release(_ peer: NodeID) -> [Action] {
    unfinished.remove(peer)
    return unfinished.isEmpty ? end() : []
  }

  /// Finishes the node if it lingers.
  mutating func end() -> [Action] {
    guard hasBegun, !isOver else { return [] }
    isOver = true
    return [.finish]
  }

  /// A peer that has reconnected or still sends requests may not know that this node is done.
  func resendDone(to peer: NodeID) -> [Action] { hasBegun ? [.send(.done, to: [peer])] : [] }
}
