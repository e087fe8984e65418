/// Which checkpoints the servers have on their disks, so that each can keep those that the run may need.
///
/// A run can continue only from a step that enough servers have. If some disks are full, the other servers would go on
/// replacing their old checkpoints until no such step is left. So each server lists its disk for the others whenever
/// it has tried to save a checkpoint, and keeps the newest one that a quorum has.
///
/// Attackers could show each server another quorum. So if a disk gets no new checkpoints, its server and each other
/// one also keep the newest periodic checkpoint that both have. That depends on no third server, and each attacker can
/// make a server keep only one more file.
struct DiskListings {
  /// A restarted server first needs two listings of each other one, in order to know which are stuck.
  private static let ownListingsNeeded = 3

  private let id: NodeID
  private let quorum: Int
  private let checkpointEvery: Int
  /// The last listing of each server. It replaces the previous one, since files are deleted.
  private var listings: [NodeID: Set<Int>] = [:]
  /// The servers whose last two listings end with the same step.
  private var stuck: Set<NodeID> = []
  private var ownListings = 0
  /// The newest step that a quorum has; nil until one is known.
  private(set) var commonStep: Int?
  /// The steps that this server shares with single ones; nil until it can know them.
  private(set) var sharedSteps: Set<Int>?

  init(of id: NodeID, in configuration: ProtocolConfiguration) {
    self.id = id
    quorum = configuration.quorums.servers.quorum
    checkpointEvery = configuration.settings.checkpointEvery
  }

  /// Records the listing of `server`, and tells the node if it must now keep other checkpoints.
  mutating func note(_ steps: Set<Int>, at server: NodeID) -> [Action] {
    let previous = listings.updateValue(steps, forKey: server)
    if let previous, previous.max() == steps.max() { stuck.insert(server) } else { stuck.remove(server) }
    if server == id { ownListings += 1 }
    return updateCommonStep() + updateSharedSteps()
  }

  private mutating func updateCommonStep() -> [Action] {
    let common = listings[id]?.filter { step in listings.values.count { $0.contains(step) } >= quorum }.max()
    guard let common, common != commonStep else { return [] }
    commonStep = common
    return [.keepCheckpoint(step: common)]
  }

  private mutating func updateSharedSteps() -> [Action] {
    guard ownListings >= Self.ownListingsNeeded, let own = listings[id] else { return [] }
    let periodic = own.filter { $0 > 0 && $0.isMultiple(of: checkpointEvery) }
    let partners = listings.filter { stuck.contains(id) || stuck.contains($0.key) }
    let shared = Set(partners.values.compactMap { periodic.intersection($0).max() })
    guard shared != sharedSteps else { return [] }
    sharedSteps = shared
    return [.keepSharedCheckpoints(steps: shared)]
  }
}
