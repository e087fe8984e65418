import ByzProtocol
import ByzTopology

/// Checkpoints, and disks without room for them.
///
/// Servers list their disks for each other only if one of these can fill. Otherwise that changes nothing.
extension Simulation {
  /// Whether a node may ever read its checkpoints. In other runs they would only take memory.
  static func mayResume(_ topology: Topology) -> Bool {
    topology.hasRestarts || !topology.schedule.fullDisks.isEmpty
      || topology.faults.values.contains { $0.contains("complain") }
  }

  /// Returns the checkpoints for which the disk had room.
  @discardableResult func save(_ checkpoints: [Checkpoint], of node: Int) -> [Checkpoint] {
    guard mayResume else { return checkpoints }
    let isFull = topology.schedule.fullDisks[roster.id(node)].map { now >= VirtualTime(milliseconds: $0) } ?? false
    var disk = nodes[node].disk
    if listsDisk(node) { disk.commonStep = disk.commonStep ?? 0 }
    let saved = checkpoints.filter {
      disk.save(
        $0, savedEvery: configuration.settings.checkpointEvery,
        keepsFreedSpace: isFull ? { self.network.uniform() < 0.5 } : nil)
    }
    nodes[node].disk = disk
    if listsDisk(node) { checkCommonCheckpoint() }
    return saved
  }

  /// Saves the checkpoints of a machine that continues, and tells a server what is on its disk.
  func saveInBackground(_ checkpoints: [Checkpoint], of node: Int) throws {
    let saved = save(checkpoints, of: node)
    guard mayResume, roster.isServer(node) else { return }
    for checkpoint in saved { insert(.saved(checkpoint), for: node, afterMilliseconds: 0) }
    guard listsDisk(node) else { return }
    insert(.listed(Set(nodes[node].disk.steps)), for: node, afterMilliseconds: 0)
    guard configuration.agreesOnInputs, saved.isEmpty, checkpoints.last?.step == configuration.training.steps else {
      return
    }
    // The server must not sign its final model, and waits in vain for room.
    hasLostServerToDisk = true
    try end(node, .crashed)
    lose(node)
    if missingServers > configuration.quorums.servers.byzantine { agreement = nil }
  }

  /// The number of servers that are faulty or lost.
  var missingServers: Int { (0..<roster.servers).count { !isHonest[$0] || topology.countsAsFaulty(roster.id($0)) } }

  func listsDisk(_ node: Int) -> Bool { roster.isServer(node) && !topology.schedule.fullDisks.isEmpty }

  /// Once a quorum has saved a step, its honest servers always have one in common.
  private func checkCommonCheckpoint() {
    let servers = topology.quorums.serverIDs.filter { !topology.countsAsFaulty($0) }.map { nodes[roster.number($0)] }
    guard let known = servers.compactMap(\.disk.commonStep).max(), known > 0,
      servers.allSatisfy({ $0.diskLosses == 0 })
    else { return }
    let needed = topology.quorums.servers.quorum - (roster.servers - servers.count)
    let steps = servers.flatMap(\.disk.steps)
    guard !steps.contains(where: { step in step > 0 && steps.count { $0 == step } >= needed }) else { return }
    checker.now = now
    checker.report(
      .rollback, nil, "a quorum had saved step \(known), but no \(needed) honest servers have one in common")
  }
}
