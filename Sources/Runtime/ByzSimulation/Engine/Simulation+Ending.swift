import ByzAdversary
import ByzProtocol
import ByzTopology

/// When a run is over, and whether the protocol has promised more than its nodes have got.
extension Simulation {
  /// The honest nodes that wait for a result, or have given up.
  var nodesWithoutResult: [Int] {
    roster.all.filter { isHonest[$0] && (!nodes[$0].isSettled || nodes[$0].hasGivenUp) }
  }

  func noteResult(of node: Int) {
    nodes[node].disk.promised?.hasCompleted = true
    nodes[node].resultAt = now
    if isHonest[node] {
      lastProgress = now
      // From now on, this node compares no signatures that could convict a peer.
      reportUnconvicted()
    }
    settle(node)
  }

  /// Whether there was no progress for much longer than a request and its reply take.
  ///
  /// Servers wait twice as long in each generation, so a run also stalls if long generations do not get it further.
  var isStalled: Bool {
    let timeout = VirtualTime(microseconds: 2 * recovery.maxGenerationTime.microseconds)
    guard now > max(lastProgress, planEnd) + quietTime + timeout || recovery.futileGenerations > 1 else { return false }
    // A search for violations need not wait until the nodes give up.
    return endsAtViolation || !nodesWithoutResult.contains { nodes[$0].hasDeadline && nodes[$0].condition == .running }
  }

  /// Whether the servers await a momentum that they can never get, so that no grace period or generation can help.
  ///
  /// All honest servers are at one step, none has that momentum, and its worker has ended or is convicted by them all.
  /// The usual quiet time still passes first, in which a defect could make the step without that worker.
  var awaitsLostWorker: Bool {
    guard configuration.quorums.workers.awaitsAll, now > max(lastProgress, planEnd) + usualQuietTime else {
      return false
    }
    let servers = (0..<roster.servers).filter { isHonest[$0] }.map { nodes[$0] }
    guard servers.count >= configuration.quorums.servers.quorum, let step = servers.first?.step,
      step < configuration.training.steps, servers.allSatisfy({ $0.step == step })
    else { return false }
    let isOneLost = configuration.quorums.workerIDs.contains { worker in
      let isConvicted = servers.allSatisfy { server in server.disk.proofs.contains { $0.author == worker } }
      guard isConvicted || nodes[roster.number(worker)].condition == .ended else { return false }
      return !servers.contains { $0.machine.holds(.momentum, of: step, by: worker) }
    }
    return isOneLost && excuseForStall == .awaitedWorker
  }

  /// Why the protocol does not promise the `nodesWithoutResult` one; nil if it does.
  var excuseForStall: StallExcuse? {
    let late = nodesWithoutResult
    let finished = roster.all.filter { isHonest[$0] && nodes[$0].resultAt != nil }
    if !finished.isEmpty, late.allSatisfy({ hasFailure(of: $0) { $0.kind == .drop && $0.isPermanent } }) {
      return .lossyLinks
    }
    let holders = finished.filter { certificates != nil || roster.isServer($0) }
    if late.contains(where: { holders.count >= holdersNeeded(by: $0) }) {
      let hadItsChance = late.contains { node in
        holders.count { roster.areLinked($0, node) && couldServe($0, node) } >= holdersNeeded(by: node)
      }
      return hadItsChance ? nil : .lateReturn
    }
    if mayStall { return .workersLeft }
    if hasLostServerToDisk, missingServers > configuration.quorums.servers.byzantine { return .fullDisks }
    let workers = configuration.quorums.workers
    if workers.awaitsAll, configuration.quorums.workerIDs.contains(where: topology.countsAsFaulty) {
      return .awaitedWorker
    }
    let hasCrashes = topology.hasRestarts
    if certificates == nil, !finished.isEmpty {
      let hasGeneration = nodes.contains { $0.disk.promised?.generations.ready ?? 0 > 0 }
      if hasCrashes || hasGeneration { return .endWithoutCertificates }
    }
    if certificates?.haveServersDisagreed == true, !topology.isTimely { return .differentModels }
    if late.contains(where: { nodes[$0].hasGivenUp }) {
      if topology.isBeyondBounds { return .beyondBounds }
      let outage = VirtualTime(milliseconds: Ending.maxOutage / .milliseconds(1))
      if let firstSignedAt, failuresEnd > firstSignedAt + outage { return .longOutage }
    }
    // Without crashes, nodes still have the signed models that those without a checkpoint need.
    return hasCrashes && recovery.hasReportedUnavoidableWait ? .tooFewCheckpoints : nil
  }

  private func hasFailure(of node: Int, where isIncluded: (InjectedFailure) -> Bool) -> Bool {
    topology.faults[roster.id(node)]?.failures.contains(where: isIncluded) ?? false
  }

  /// From how many peers with a result `node` can get its own. Without certificates, it needs the usual median.
  private func holdersNeeded(by node: Int) -> Int {
    let quorums = configuration.quorums
    if certificates != nil || quorums.servers.byzantine == 0 { return 1 }
    return roster.isServer(node) ? quorums.adoptionQuorum : quorums.servers.quorum
  }

  /// Whether `holder` was reachable with its result for long enough to give it to `node`, or had no right to exit.
  private func couldServe(_ holder: Int, _ node: Int) -> Bool {
    guard let resultAt = nodes[holder].resultAt else { return false }
    let linger = VirtualTime(milliseconds: Double(configuration.settings.lingerMilliseconds))
    // A node that has lost its disk, or had no room for its result, may have said that it is done.
    let disk = nodes[node].disk
    let lacksRoom =
      disk.promised?.hasCompleted == true && listsDisk(node)
      && !disk.steps.contains(configuration.training.steps)
    let hasForgotten = nodes[node].diskLosses > 0 || hasFailure(of: node, where: \.losesCheckpoints) || lacksRoom
    if let exit = nodes[holder].endedAt, exit < resultAt + linger, !hasForgotten { return true }
    guard let end = [nodes[holder].endedAt, nodes[node].endedAt].compactMap(\.self).min() else { return true }
    let turns = VirtualTime(milliseconds: Double(roster.all.count * configuration.settings.retryMilliseconds))
    return end > max(resultAt, failuresEnd) + Self.settlingTime(network, configuration) + turns
  }

  /// When the last planned failure is over.
  private var failuresEnd: VirtualTime {
    VirtualTime(microseconds: planEnd.microseconds - 1000 * configuration.settings.startGraceMilliseconds)
  }

  func reportStall() {
    let late = nodesWithoutResult
    let lastStep = configuration.training.steps
    let names = late.map { "\(roster.id($0)) at step \(nodes[$0].step)" }.joined(separator: ", ")
    checker.now = now
    if certificates != nil, late.contains(where: { nodes[$0].hasGivenUp }) {
      checker.report(.certificate, nil, "no certificate for \(names)")
    } else {
      checker.report(.liveness, nil, "stalled without the result of step \(lastStep): \(names)")
    }
  }
}
