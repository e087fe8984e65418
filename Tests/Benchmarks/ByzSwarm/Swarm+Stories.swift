import ByzAdversary
import ByzProtocol
import ByzTopology

/// A *story* is a drawn scenario whose failures come in a certain order. Some bugs of recovery need four or five things
/// to happen one after the other, which independent draws would hardly ever bring about.
extension Draw {
  /// In one of six scenarios, replaces the nodes, the faults and the schedule by those of a story.
  mutating func tellStory(in topology: inout Topology) {
    guard happens(1 / 6) else { return }
    topology.faults = [:]
    topology.training.localSteps = 1
    // With slow steps, the checker has time to see which of them are repeated.
    topology.schedule = Schedule(delay: 0.1...pick([1, 2]), gradient: pick([20, 50]))
    topology.settings.retryMilliseconds = pick([10, 20])
    topology.settings.checkpointEvery = max(1, topology.training.steps / pick([4, 10]))
    var ending = stream(.endings)
    switch integer(0...(kind == .agreed ? 4 : 2)) {
    case _ where ending.happens(0.3): ending.cutLinksAtTheEnd(in: &topology)
    case _ where kind == .agreed && ending.happens(0.25): driveWedge(in: &topology)
    case 0: leaveBeforeOutages(in: &topology)
    case 1: restartServersInTurn(in: &topology)
    case 2: restartAllButFewServers(in: &topology)
    default: stopServersAtDifferentSteps(in: &topology)
    }
    topology.nodes = Dictionary(uniqueKeysWithValues: topology.quorums.nodeIDs.map { ($0, NodePlacement()) })
  }

  /// Workers leave, and then other nodes restart several times. The quorum of workers is small, or all that remain.
  private mutating func leaveBeforeOutages(in topology: inout Topology) {
    let byzantine = integer(1...2)
    let workers = (count: 3 * byzantine + integer(1...5), byzantine: byzantine)
    topology.quorums =
      happens(0.5) && kind == .paper
      ? Quorums(servers: (1, 0), workers: workers, workerQuorum: workers.count)
      : Quorums(servers: servers(tolerating: integer(1...2)), workers: workers, workerQuorum: 2 * byzantine + 1)
    let quorums = topology.quorums
    for worker in shuffled(quorums.workerIDs).prefix(integer(1...quorums.spareWorkers)) {
      topology.schedule.leaves[worker] = integer(0...topology.training.steps / 3)
    }
    var start = 0.0
    for _ in 0..<integer(1...3) {
      start += time(within: topology.duration / 2)
      let absence = pick([1, topology.longAbsence])
      topology.restart(quorums.nodeIDs.filter { _ in happens(0.6) }, at: start, after: absence)
      start += absence
    }
  }

  /// Each server restarts when the previous one is back, as in an update of their hosts.
  private mutating func restartServersInTurn(in topology: inout Topology) {
    var start = time(within: topology.duration / 2)
    for server in chooseServers(playing: "rollback", byzantine: integer(1...2), in: &topology) {
      let absence = milliseconds(upTo: 200)
      topology.restart([server], at: start, after: absence)
      start += absence + time(within: topology.duration / 8)
    }
  }

  /// One or two honest servers survive an outage, and the vote on the newest step needs them.
  private mutating func restartAllButFewServers(in topology: inout Topology) {
    let honest = chooseServers(playing: "rollback", byzantine: integer(1...2), in: &topology)
    let survivors = honest.prefix(integer(1...topology.quorums.servers.byzantine))
    let others = topology.quorums.nodeIDs.filter { !survivors.contains($0) }
    topology.restart(others, at: time(within: topology.duration), after: milliseconds(upTo: 200))
  }

  /// f honest servers stop, and some steps later all honest nodes. One server returns long after the others, while
  /// the attackers replay signed models.
  private mutating func stopServersAtDifferentSteps(in topology: inout Topology) {
    let honest = chooseServers(playing: "divide", byzantine: integer(1...2), in: &topology)
    let byzantine = topology.quorums.servers.byzantine
    let period = Double(topology.settings.checkpointEvery) * topology.schedule.gradient
    let first = time(within: topology.duration / 2)
    let second = first + time(within: period)
    let absence = milliseconds(upTo: 200)
    topology.restart(honest[..<byzantine], at: first, after: second - first + absence)
    topology.restart(honest[byzantine...].dropLast() + topology.quorums.workerIDs, at: second, after: absence)
    topology.restart(honest.suffix(1), at: second, after: absence + topology.longAbsence)
  }

  /// Attackers delay some links, and use that to keep the honest servers apart.
  private mutating func driveWedge(in topology: inout Topology) {
    let quorums = Quorums(servers: servers(tolerating: integer(1...2)), workers: pick([(4, 1), (7, 2)]))
    topology.quorums = quorums
    let wedge = FaultSpecification(name: "wedge", parameters: pick([[:], [:], ["pause": 2], ["withhold": 0]]))
    for node in quorums.serverIDs.suffix(quorums.servers.byzantine)
      + quorums.workerIDs.suffix(quorums.workers.byzantine)
    {
      topology.faults[node] = wedge
    }
    topology.schedule.slowLinks = [.forWedge(in: quorums, delay: pick([100, 1000, 3000]))]
  }

  /// Nodes linger only briefly, and a worker or up to f servers are cut off for nearly as long just before the last
  /// step. The Byzantine servers say that they are done, and withhold their final model from some or all workers.
  private mutating func cutLinksAtTheEnd(in topology: inout Topology) {
    let steps = topology.training.steps
    let servers = happens(0.25) && kind == .paper ? (1, 0) : servers(tolerating: integer(1...2))
    topology.quorums = Quorums(servers: servers, workers: pick([(4, 1), (7, 2)]))
    let byzantine = topology.quorums.servers.byzantine
    let honest = topology.quorums.serverIDs.dropLast(byzantine)
    let toNone = FaultSpecification(name: "silent", parameters: ["from": Double(steps)])
    let toSome = FaultSpecification(name: "partial", parameters: ["share": 0.5, "step": Double(steps)])
    for server in topology.quorums.serverIDs.suffix(byzantine) {
      topology.faults[server] = pick([toNone, toSome, toSome])
    }
    topology.settings.lingerMilliseconds = pick([2000, 5000])
    // With fixed delays, the time of the last step is known well enough.
    let delay = 0.1
    topology.schedule.delay = delay...delay
    let step = topology.schedule.gradient + 2 * delay
    let from = (Double(steps) * step - time(within: step)).rounded(.down)
    let length = pick([0.1, 0.3, 0.6]) * Double(topology.settings.lingerMilliseconds)
    let nodes = happens(0.6) ? shuffled(Array(honest)).prefix(max(1, byzantine)) : [pick(topology.quorums.workerIDs)]
    topology.schedule.cuts = [
      Schedule.Cut(
        Set(nodes), from: from, to: from + length, direction: pick(Schedule.Cut.Direction.allCases), isLossy: true)
    ]
  }

  /// Draws the servers of the run, and returns the honest ones in a drawn order.
  private mutating func chooseServers(playing fault: String, byzantine: Int, in topology: inout Topology) -> [NodeID] {
    topology.quorums = Quorums(servers: servers(tolerating: byzantine), workers: (4, 1))
    let byzantine = topology.quorums.servers.byzantine
    let servers = shuffled(topology.quorums.serverIDs)
    for server in servers.prefix(byzantine) { topology.faults[server] = FaultSpecification(name: fault) }
    return Array(servers.dropFirst(byzantine))
  }
}

extension Topology {
  /// About the milliseconds of an undisturbed story.
  fileprivate var duration: Double { Double(training.steps) * schedule.gradient }

  /// Enough milliseconds for the other nodes to begin a new generation, and to try all their checkpoints in it.
  fileprivate var longAbsence: Double { 70 * Double(settings.retryMilliseconds) }

  fileprivate mutating func restart(_ nodes: some Sequence<NodeID>, at time: Double, after absence: Double) {
    schedule.restarts += nodes.map { Schedule.Restart($0, at: time, after: absence, hasDisk: true) }
  }
}
