/// Which checkpoints the servers have on their disks, so that each can keep the newest one that a quorum has.
///
/// A run can continue only from a step that enough servers have. If some disks are full, the other servers would go on
/// replacing their old checkpoints until no such step is left. So each server lists its disk for the others whenever
/// it has tried to save a checkpoint.
///
/// Attackers that list too little only make a server keep one old file. If they list too much, q_ps - f_ps honest
/// servers still have the step, which is as many as have made it.
struct DiskListings {
  private let id: NodeID
  private let quorum: Int
  /// The last listing of each server. It replaces the previous one, since files are deleted.
  private var listings: [NodeID: Set<Int>] = [:]
  private var commonStep: Int?

  init(of id: NodeID, quorum: Int) {
    self.id = id
    self.quorum = quorum
  }

  /// Records the listing of `server`, and tells the node if it must now keep another checkpoint.
  mutating func note(_ steps: Set<Int>, at server: NodeID) -> [Action] {
    listings[server] = steps
    let common = listings[id]?.filter { step in listings.values.count { $0.contains(step) } >= quorum }.max()
    guard let common, common != commonStep else { return [] }
    commonStep = common
    return [.keepCheckpoint(step: common)]
  }
}
