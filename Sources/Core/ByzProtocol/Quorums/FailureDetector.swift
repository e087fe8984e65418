/// Decides which peers a node still waits for when it has its quorum.
///
/// More vectors improve every aggregate, but a silent peer costs the full grace period in every round. A peer that
/// misses three rounds in a row is therefore suspected, and nodes do not wait for it. One vector in time ends the
/// suspicion.
///
/// - In an asynchronous run, a peer is suspected for one round at first. Each further miss doubles that, up to 32
///   rounds. A momentum that is part of the quorum needs no waiting, and so does not cancel earlier misses. Otherwise a
///   worker that is alternately fast and silent would cost the grace period in every second round.
/// - In a synchronous run, all nodes wait for suspected peers in every 32nd round. If only some did, they would be
///   Delta apart in the next round.
struct FailureDetector {
  private struct Suspicion {
    var misses = 0
    var suspectedRounds = 0
  }

  private static let permitted = 3
  private static let period = 32

  private let isSynchronous: Bool
  private var suspicions: [NodeID: Suspicion]
  private var excluded: Set<NodeID> = []

  init(of peers: [NodeID], in kind: ProtocolKind) {
    isSynchronous = kind == .synchronous
    suspicions = Dictionary(uniqueKeysWithValues: peers.map { ($0, Suspicion()) })
  }

  mutating func exclude(_ peer: NodeID) { excluded.insert(peer) }

  /// Waits for `peer` again, and does not count a miss in this round.
  mutating func forgive(_ peer: NodeID) { suspicions[peer] = Suspicion(misses: -1) }

  func isSuspected(_ peer: NodeID, in round: Int) -> Bool {
    if excluded.contains(peer) { return true }
    let record = suspicions[peer] ?? Suspicion()
    return isSynchronous
      ? record.misses >= Self.permitted && round % Self.period != 0 : record.suspectedRounds > 0
  }

  func expectsMore(than present: [NodeID], in round: Int) -> Bool {
    let present = Set(present)
    return present.count < suspicions.count
      && suspicions.keys.contains { !present.contains($0) && !isSuspected($0, in: round) }
  }

  /// - Parameter isEarly: whether a peer's vector arrived before the grace period.
  mutating func record(present: [NodeID], isEarly: (NodeID) -> Bool = { _ in false }) {
    let present = Set(present)
    for (peer, previous) in suspicions {
      if !isSynchronous && present.contains(peer) && isEarly(peer) {
        suspicions[peer]?.suspectedRounds = max(0, previous.suspectedRounds - 1)
      } else {
        record(peer, wasPresent: present.contains(peer))
      }
    }
  }

  mutating func record(_ peer: NodeID, wasPresent: Bool) {
    suspicions[peer] = next(suspicions[peer] ?? Suspicion(), wasPresent: wasPresent)
  }

  private func next(_ record: Suspicion, wasPresent: Bool) -> Suspicion {
    if wasPresent { return Suspicion() }
    if record.suspectedRounds > 0 {
      return Suspicion(misses: record.misses, suspectedRounds: record.suspectedRounds - 1)
    }
    let misses = min(record.misses + 1, 8)
    // After 8 misses, a peer is suspected for `period` rounds, the longest time.
    let isSuspected = misses >= Self.permitted && !isSynchronous
    return Suspicion(misses: misses, suspectedRounds: isSuspected ? 1 << (misses - Self.permitted) : 0)
  }
}
