import ByzAdversary
import ByzProtocol
import ByzRunStore
import ByzTopology

/// Crashes, restarts and new generations.
extension Simulation {
  /// Crashes the node of a planned restart.
  ///
  /// Where servers can agree on generations, any number of nodes may crash if they keep their disks. Otherwise the
  /// crash is postponed while it would exceed the declared number of faults.
  func stop(_ plan: Int) throws {
    let restart = topology.schedule.restarts[plan]
    let node = roster.number(restart.node)
    let isFree = restart.hasDisk && configuration.quorums.hasServerMajority
    guard nodes[node].condition == .running, isFree || !nodes[node].isSettled else { return }
    unsettle(node)
    if !isFree {
      // Servers need each other to agree on the step from which they resume.
      let areResuming =
        !topology.schedule.outages.isEmpty && nodes.indices.contains { isHonest[$0] && nodes[$0].step == 0 }
      guard mayFail(node), !areResuming else {
        queue.insert(.stop(plan), at: now + VirtualTime(milliseconds: max(restart.after, 1)))
        return
      }
      nodes[node].honestAgainAt = roster.peers(of: node).filter { isHonest[$0] }.map { nodes[$0].step }.max() ?? 0
    }
    try announce(InjectedFailure(.restart, ["after_ms": restart.after.rounded()]), of: node)
    try crash(node, isOrderly: restart.hasDisk ? nil : true)
    queue.insert(.start(node, hasDisk: restart.hasDisk), at: now + VirtualTime(milliseconds: restart.after))
  }

  /// Kills the process of a node with the failure `restart`, however many other nodes are faulty.
  func kill(_ node: Int, losingCheckpoints: Bool) throws {
    unsettle(node)
    try crash(node, isOrderly: false)
    nodes[node].wasKilled = true
    guard losingCheckpoints else { return }
    for checkpoint in nodes[node].disk.checkpoints { nodes[node].disk.loseCheckpoint(of: checkpoint.step) }
    certificates?.forget(roster.id(node))
  }

  /// Waits for `node` again.
  private func unsettle(_ node: Int) {
    guard nodes[node].isSettled else { return }
    nodes[node].isSettled = false
    nodes[node].hasLeft = false
    if isHonest[node] { unfinishedNodes += 1 }
  }

  /// - Parameter isOrderly: whether the node can save its state; nil for half of the crashes. Some of the others lose
  ///   the checkpoint that they saved last.
  private func crash(_ node: Int, isOrderly: Bool?) throws {
    if isOrderly ?? (network.uniform() < 0.5) {
      save(nodes[node].machine.checkpoints, of: node)
    } else if let step = nodes[node].unsyncedStep, network.uniform() < 0.3 {
      nodes[node].disk.loseCheckpoint(of: step)
    }
    nodes[node].condition = .down
    nodes[node].resultAt = nil
    nodes[node].endedAt = nil
    nodes[node].hasDeadline = false
    nodes[node].hasGivenUp = false
    nodes[node].unsyncedStep = nil
    nodes[node].pausedUntil = .start
    nodes[node].wasKilled = false
    nodes[node].failures?.endProcess()
    nodes[node].incarnation += 1
    recovery.stop(node)
    try trace(.stopped, at: node)
  }

  /// Stops all nodes, also finished ones, and resumes the run under a new id.
  func stopAll(_ plan: Int) throws {
    let outage = topology.schedule.outages[plan]
    for node in roster.all where isHonest[node] || nodes[node].condition != .ended {
      try announce(InjectedFailure(.restart, ["after_ms": outage.after.rounded()]), of: node)
      try crash(node, isOrderly: outage.isOrderly ? true : nil)
      if outage.joining.contains(roster.id(node)) { nodes[node].disk = Disk() }
      nodes[node].honestAgainAt = nil
      nodes[node].step = 0
      nodes[node].isSettled = false
      nodes[node].hasLeft = false
      let delay = outage.after * (1 + Double(network.uniform()))
      queue.insert(.start(node, hasDisk: true), at: now + VirtualTime(milliseconds: delay))
    }
    outages += 1
    firstSignedAt = nil
    signatures = IdealSignatures(
      isHonest: isHonest, roster: roster, execution: outages, signsGenerations: hooks.signsGenerations)
    for node in roster.all { nodes[node].disk = nodes[node].disk.withoutRecords }
    unfinishedNodes = isHonest.count { $0 }
    lastProgress = now
    checker.resume()
    certificates = CertificateChecker(configuration) { isHonest[roster.number($0)] }
    recovery.beginExecution()
  }

  func start(_ node: Int, hasDisk: Bool) throws {
    let isRestart = nodes[node].incarnation > 0
    if isRestart {
      guard nodes[node].condition == .down else { return }
      try reboot(node, hasDisk: hasDisk)
      agreement?.noteRestart()
    } else {
      recovery.begin(0, with: [0], by: node, at: now)
    }
    nodes[node].disk.promised = nodes[node].disk.promised ?? CrossGenerationState.Durable()
    try feed(.start, to: node)
    for peer in roster.all where isRestart && peer != node && roster.areLinked(peer, node) {
      let delay = topology.schedule.delay.upperBound
      queue.insert(.reconnection(of: node, at: peer), at: now + VirtualTime(milliseconds: delay))
    }
  }

  private func reboot(_ node: Int, hasDisk: Bool) throws {
    if !hasDisk {
      nodes[node].disk = Disk()
      nodes[node].disk.isReplacement = true
      nodes[node].diskLosses += 1
      certificates?.forget(roster.id(node))
    }
    // Every other time only the process ended, and not the host.
    if nodes[node].wasKilled || nodes[node].incarnation % 2 == 1 {
      let disk = nodes[node].disk
      nodes[node].disk.reserved = disk.reserved.map { min($0, disk.signed) }
    }
    hooks.disk(&nodes[node].disk)
    // A supervisor always passes --resume; a person may forget it.
    let isResuming = hasDisk || nodes[node].diskLosses % 2 == 0
    let checkpoints = try isResuming ? savedCheckpoints(of: node) : nil
    let generation = nodes[node].disk.promised?.generations.entered ?? 0
    nodes[node].machine = try newMachine(of: node, resuming: checkpoints, after: nodes[node])
    nodes[node].session = newSession(of: node, in: generation)
    nodes[node].condition = .running
    nodes[node].step = 0
    nodes[node].hasSentVector = false
    checker.restart(node, isResuming: isResuming)
    recovery.begin(generation, with: checkpoints?.map(\.step) ?? [0], by: node, at: now)
  }

  private func savedCheckpoints(of node: Int) throws -> [Checkpoint] {
    let saved = nodes[node].disk.checkpoints
    let initial = try InitialModel(of: topology).checkpoint(of: roster.id(node), besides: nodes[node].disk.steps)
    return (initial.map { [$0] } ?? []) + saved
  }

  func enter(_ generation: Int, saving retained: [Checkpoint], by node: Int) throws {
    // Links forget the vectors in flight, and nodes the statements that they have not reported.
    if isHonest[node] { reportUnconvicted() }
    duplicateDetector = nil
    save(retained, of: node)
    nodes[node].session.enter(generation: generation)
    nodes[node].hasSentVector = false
    nodes[node].unsyncedStep = nil
    checker.restart(node, isResuming: true)
    let checkpoints = try savedCheckpoints(of: node).updated(with: retained)
    recovery.begin(generation, with: checkpoints.map(\.step), by: node, at: now)
    try feed(.restored(checkpoints), to: node)
  }
}
