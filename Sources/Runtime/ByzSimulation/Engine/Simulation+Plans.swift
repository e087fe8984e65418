import ByzAdversary
import ByzProtocol
import ByzTopology

/// Planned crashes and cuts, and the times that follow from the plan.
extension Simulation {
  func schedulePlans() {
    for (index, restart) in topology.schedule.restarts.enumerated() {
      queue.insert(.stop(index), at: VirtualTime(milliseconds: restart.at))
    }
    for (index, outage) in topology.schedule.outages.enumerated() {
      queue.insert(.outage(index), at: VirtualTime(milliseconds: outage.at))
    }
    for (index, cut) in topology.schedule.cuts.enumerated() {
      queue.insert(.cut(index), at: VirtualTime(milliseconds: cut.from))
      if cut.isLossy { scheduleReconnections(after: cut) }
    }
  }

  func scheduleReconnections(after cut: Schedule.Cut) {
    let back = VirtualTime(milliseconds: cut.to + topology.schedule.delay.upperBound)
    let separated = roster.all.filter { !cut.nodes.contains(roster.id($0)) && !cut.spared.contains(roster.id($0)) }
    for inside in roster.all where cut.nodes.contains(roster.id(inside)) {
      if separated.count == roster.all.count - 1 { queue.insert(.newLinks(of: inside), at: back) }
      for outside in separated where roster.areLinked(inside, outside) {
        queue.insert(.reconnection(of: inside, at: outside), at: back)
        queue.insert(.reconnection(of: outside, at: inside), at: back)
      }
    }
  }

  /// Whether `node` can fail without more faulty nodes than declared.
  func mayFail(_ node: Int) -> Bool {
    let group = roster.isServer(node) ? configuration.quorums.servers : configuration.quorums.workers
    let faulty = roster.peers(of: node).count { mayBeMissing($0) }
    return !topology.countsAsFaulty(roster.id(node)) && nodes[node].honestAgainAt == nil && faulty < group.byzantine
  }

  private func mayBeMissing(_ node: Int) -> Bool {
    topology.countsAsFaulty(roster.id(node)) || nodes[node].honestAgainAt != nil || nodes[node].hasLeft
  }

  /// Whether the protocol permits a stall: workers have left, the others may be too few, and too few have left for the
  /// servers to stop.
  var mayStall: Bool {
    let workers = roster.all.filter { !roster.isServer($0) }
    let left = workers.filter { nodes[$0].hasLeft }
    return !left.isEmpty && workers.count(where: mayBeMissing) > configuration.quorums.spareWorkers
      && left.count { isHonest[$0] } < configuration.quorums.workers.departuresToStop
  }

  func advance(_ node: Int, to step: Int) throws {
    nodes[node].step = step
    guard isHonest[node] else { return }
    lastProgress = now
    let isSending = nodes[node].hasSentVector || !configuration.areVectorsSigned
    if let target = nodes[node].honestAgainAt, step >= target, isSending { nodes[node].honestAgainAt = nil }
    equivocations?.advanced({ [nodes] in nodes[$0].step }, at: now)
    try silenceFaultyNodesIfDue()
    if roster.isServer(node) { try endWorkersThatLeft(knownTo: node) }
  }

  /// Ends every second worker that has left as soon as no server needs it. A worker that still lingers for
  /// `linger_ms` can tell a restarted server again that it has left.
  private func endWorkersThatLeft(knownTo server: Int) throws {
    guard let departures = nodes[server].disk.promised?.departures, !departures.isEmpty else { return }
    for (worker, step) in departures.sorted(by: { $0.key < $1.key }) where worker.index.isMultiple(of: 2) {
      let number = roster.number(worker)
      guard nodes[number].hasLeft, nodes[number].condition == .running else { continue }
      let generation = nodes[number].session.generation
      let isNeeded = (0..<roster.servers).filter { isHonest[$0] }.map { nodes[$0] }.contains {
        $0.step <= step || $0.disk.promised?.departures[worker] != step || $0.session.generation != generation
      }
      if !isNeeded { try end(number, .finished) }
    }
  }

  private func silenceFaultyNodesIfDue() throws {
    guard let silence = topology.schedule.adversary?.silence, !areFaultyNodesSilent else { return }
    switch silence {
    case .catchUps(let number):
      guard catchUps >= number else { return }
    case .gap(let gap):
      let steps = (0..<roster.servers).filter { isHonest[$0] }.map { nodes[$0].step }
      guard let first = steps.max(), let last = steps.min(), first - last >= gap else { return }
    }
    areFaultyNodesSilent = true
    for node in roster.all where !isHonest[node] && nodes[node].condition == .running { try end(node, .silenced) }
  }

  /// Faults that treat all receivers alike. They delay all honest nodes or none.
  private static let uniformFaults: Set<String> = ["reversed", "random", "crash", "little-is-enough"]

  /// Whether a synchronous step certainly never misses an honest node. This needs a Delta above the longest
  /// possible step, a network with nothing but normal delays and slow nodes, and faults that treat all receivers
  /// alike.
  package static func holdsDelta(_ topology: Topology) -> Bool {
    let schedule = topology.schedule.scaled(forLocalSteps: topology.training.localSteps)
    guard topology.isSynchronous,
      topology.faults.values.flatMap(\.parts).allSatisfy({ uniformFaults.contains($0.name) }),
      schedule.deliversSoon, schedule.late == nil, schedule.loss == nil, schedule.slowLinks.isEmpty
    else { return false }
    return Double(topology.settings.deltaMilliseconds) >= 2 * maxStepTime(schedule, topology.quorums)
  }

  /// Checks convictions, where vectors are signed and all messages arrive soon.
  static func equivocations(
    _ topology: Topology, _ network: SimulatedNetwork, _ configuration: ProtocolConfiguration
  ) -> EquivocationChecker? {
    guard topology.areVectorsSigned, topology.schedule.deliversSoon, !topology.hasPassingFailures else { return nil }
    let transit = 3 * network.maxDelay(bytes: 4 * configuration.length(of: .gatherModel), vectors: 0)
    return EquivocationChecker(configuration, transit: VirtualTime(milliseconds: transit))
  }

  /// The longest step in milliseconds: a worker requests a model from each server in turn, computes a gradient each
  /// time, and sends its momentum.
  package static func maxStepTime(_ schedule: Schedule, _ quorums: Quorums) -> Double {
    let hop = schedule.delay.upperBound + 2 * (schedule.slow.values.max() ?? 0)
    return Double(quorums.servers.count + 1) * (2 * hop + 2 * schedule.gradient)
  }

  /// The time without progress after which a run has stalled.
  static func quietTime(_ network: SimulatedNetwork, _ configuration: ProtocolConfiguration, after planEnd: VirtualTime)
    -> VirtualTime
  {
    let settings = configuration.settings
    let vectors = 4 * configuration.settings.retainedSteps * configuration.quorums.nodeIDs.count
    let retryPause = Double(configuration.hooks.maxRetryFactor * settings.retryMilliseconds)
    let round = network.maxDelay(bytes: 4 * configuration.length(of: .gatherModel), vectors: vectors) + retryPause
    // A planned failure may have delayed the quorum. A synchronous run waits for Delta several times in a step.
    // The grace period of a gather adds an eighth.
    let longestGrace = Int(1.25 * (1 + settings.graceShare) * (40 * round + 1000 * planEnd.seconds))
    let grace =
      configuration.isSynchronous ? 20 * settings.deltaMilliseconds : min(longestGrace, settings.graceMilliseconds)
    // Servers can give up one after the other, in a step and in its gather.
    let agreeing = 2 * configuration.quorums.servers.count * configuration.agreementTimeoutMilliseconds
    return VirtualTime(milliseconds: 40 * round + Double(grace + agreeing))
  }

  /// The time within which servers that have all started agree on the newest step that they all have.
  static func settlingTime(_ network: SimulatedNetwork, _ configuration: ProtocolConfiguration) -> VirtualTime {
    let servers = configuration.quorums.servers
    let hop = network.maxDelay(bytes: 4 * configuration.dimension, vectors: 4 * configuration.quorums.nodeIDs.count)
    // Servers that forward checkpoints may first request steps in turns that only Byzantine ones make seem complete.
    let retries = configuration.areVectorsSigned && servers.quorum <= 3 * servers.byzantine ? 50 : 2
    return VirtualTime(milliseconds: 8 * hop + Double(retries * configuration.settings.retryMilliseconds))
  }

  /// When the last planned event is over, including the grace period of step 0.
  static func planEnd(_ schedule: Schedule, _ settings: ProtocolSettings) -> VirtualTime {
    let plans =
      schedule.cuts.map(\.to) + schedule.restarts.map { $0.at + $0.after }
      + schedule.outages.map { $0.at + 2 * $0.after }
    return VirtualTime(milliseconds: (plans.max() ?? 0) + Double(settings.startGraceMilliseconds))
  }
}

extension Schedule {
  var keepsLinks: Bool { restarts.isEmpty && outages.isEmpty && !cuts.contains(where: \.isLossy) }

  /// Whether every message arrives after a random delay alone.
  var deliversSoon: Bool { cuts.isEmpty && restarts.isEmpty && outages.isEmpty && adversary == nil && bandwidth == nil }

  /// The schedule for workers that compute several gradients in a step. `gradient` becomes the slowest one's total
  /// time.
  package func scaled(forLocalSteps localSteps: Int) -> Schedule {
    var schedule = self
    schedule.gradient = workerGradients.values.reduce(gradient, max) * Double(localSteps)
    return schedule
  }
}
