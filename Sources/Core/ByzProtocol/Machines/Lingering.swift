/// The end of a run for one node. After its last step, it serves its peers until all are done, or have had enough time.
struct Lingering {
  private let peers: [NodeID]
  /// The peers that are neither done nor convicted.
  private var unfinished: Set<NodeID>
  /// The `done` or `left` message that the node sent to its peers; nil until it lingers.
  private var farewell: Message?
  /// Whether the node has finished. It then ignores all events.
  private(set) var isOver = false

  init(for peers: [NodeID]) {
    self.peers = peers
    unfinished = Set(peers)
  }

  var hasBegun: Bool { farewell != nil }

  mutating func begin(saying farewell: Message = .done, forMilliseconds milliseconds: Int) -> [Action] {
    self.farewell = farewell
    return [.send(farewell, to: peers), .schedule(.linger, afterMilliseconds: milliseconds)]
      + (unfinished.isEmpty ? end() : [])
  }

  /// Stops waiting for a peer that is done, has left or is convicted.
  mutating func release(_ peer: NodeID) -> [Action] {
    unfinished.remove(peer)
    return unfinished.isEmpty ? end() : []
  }

  /// Waits again for a peer that had left.
  mutating func expect(_ peer: NodeID) { unfinished.insert(peer) }

  /// Finishes the node if it lingers.
  mutating func end() -> [Action] {
    guard hasBegun, !isOver else { return [] }
    isOver = true
    return [.finish]
  }

  /// Repeats the farewell, if any. A peer that has reconnected or still sends requests may have missed it.
  func resendDone(to peer: NodeID) -> [Action] { farewell.map { [.send($0, to: [peer])] } ?? [] }
}
