import ByzAdversary
import ByzAggregation
import ByzProtocol
import ByzSimulation
import ByzText
import ByzTopology

extension Swarm {
  /// The random scenario of `seed` whose servers agree on inputs. In half of them, faults also attack signatures.
  ///
  /// Three of five are timely and have no failures (`Topology.isTimely`). One of five is timely apart from restarts,
  /// outages and cuts. The others are as hostile as those of `scenario(seed:steps:isAgreed:servers:)`.
  static func agreeingScenario(
    seed: UInt64, steps: Int? = nil, servers: Int? = nil, precisions: [Precision] = Precision.allCases
  ) -> Topology {
    var draw = Draw(seed: seed)
    draw.kind = .agreed
    draw.serverCount = servers
    var own = draw.stream(.agreement)
    draw.reliesOnSignatures = own.happens(0.5)
    let steps = steps ?? own.length()
    var topology = scenario(seed: seed, steps: steps, of: own.agreeingQuorums(), continuing: draw)
    topology.settings.kind = .agreed
    topology.settings.deltaMilliseconds = own.pick([2, 10, 50])
    topology.settings.memoryCheckEvery = own.pick([1, 2, 3])
    own.drawPrecision(of: &topology, from: precisions)
    guard topology.agreesOnInputs else { return topology }
    draw.placeWorkersAtServers(in: &topology)
    draw.drawOptimizer(of: &topology)
    let hostile = topology.schedule
    let kind = own.integer(0...9)
    if kind < 8 { own.makeTimely(&topology, hasFailures: kind >= 6) }
    if kind == 6 { own.addEarlyFailures(like: hostile, to: &topology) }
    own.attackAgreement(in: &topology, share: kind < 8 ? 0.8 : 0.3)
    draw.awaitAllWorkers(in: &topology)
    if kind == 7 { own.restartNearTheEnd(in: &topology) }
    return topology
  }
}

extension Draw {
  /// Mostly four or five servers, since relays take long with two Byzantine ones.
  fileprivate mutating func agreeingQuorums() -> Quorums {
    let servers = servers(tolerating: happens(0.15) ? 2 : 1)
    let byzantineWorkers = pick([0, 1, 1, 2, 2, 2])
    let workers = count(from: 3 * byzantineWorkers + 1, to: 10)
    return Quorums(
      servers: servers, workers: (workers, byzantineWorkers),
      workerQuorum: happens(0.8) ? nil : 2 * byzantineWorkers + 1)
  }

  /// In half of the scenarios, each server is a site, and most workers are at one of these.
  fileprivate func placeWorkersAtServers(in topology: inout Topology) {
    var draw = stream(.homes)
    guard draw.happens(0.5) else { return }
    let servers = topology.quorums.serverIDs
    for server in servers {
      // A topology file that lists its servers needs their addresses.
      topology.nodes[server] = NodePlacement(address: "ipc:///tmp/\(server)", site: "site-\(server.index)")
    }
    for worker in topology.quorums.workerIDs where draw.happens(0.8) {
      topology.nodes[worker]?.site = "site-\(draw.pick(servers).index)"
    }
  }

  /// Puts the momentum at the servers in a quarter of the scenarios. Half of these use Adam or Yogi. Without
  /// Byzantine workers, half use `fedavg`.
  fileprivate func drawOptimizer(of topology: inout Topology) {
    var draw = stream(.optimizer)
    if draw.happens(0.25) { topology.training.momentum = Momentum(coefficient: 0.9, form: .dampened, at: .server) }
    if topology.quorums.workers.byzantine == 0, draw.happens(0.5) { topology.rule = FederatedAveraging() }
    if topology.training.momentum?.location == .server, draw.happens(0.5) {
      topology.training.momentum = Momentum(coefficient: 0.9, form: draw.pick([.adam, .yogi]), at: .server)
    }
  }

  /// In one of six scenarios, servers await all workers. A faulty worker may then stall the run, which is excused. So
  /// in most of these scenarios, only servers are faulty.
  fileprivate func awaitAllWorkers(in topology: inout Topology) {
    var draw = stream(.awaiting)
    guard draw.integer(0...5) == 0 else { return }
    topology.quorums = topology.quorums.awaitingAllWorkers
    if draw.happens(0.7) { topology.faults = topology.faults.filter { $0.key.role == .server } }
  }

  mutating func drawPrecision(of topology: inout Topology, from precisions: [Precision]) {
    topology.training.precision = pick(precisions)
    // A block is larger than these tiny models, and should take the time that was drawn for one.
    let growth = Double(topology.protocolConfiguration.momentumBytes) / Double(topology.vectorBytes)
    topology.schedule.bandwidth? *= growth
  }

  /// A number of steps. Most runs are short, since the start and the end have the most special cases.
  mutating func length() -> Int { integer(3...pick([5, 5, 12, 12, 30, 60])) }

  /// Gives gradients 1 ms to 10 minutes, each worker its own speed, and each server its own distance.
  fileprivate mutating func makeTimely(_ topology: inout Topology, hasFailures: Bool) {
    let graceShare = pick([4, 4, 0.25, 0.5])
    // A topology cannot plan a failure later than 1e7 ms.
    let maxGradient = hasFailures ? 2.5e6 / (1 + graceShare) / Double(topology.training.steps) : .infinity
    let gradient = pick([1, 5, 20, 20, 100, 1000, 20_000, 120_000, 600_000].filter { $0 <= maxGradient })
    let delay = min(pick([0.5, 1, 4, 20]), happens(0.1) ? gradient : gradient / 32)
    var schedule = Schedule(delay: pick([0.1, 1]) * delay...delay, gradient: gradient)
    let maxDistance = min(pick([7, 40, 100]), 2 * gradient)
    for server in shuffled(topology.quorums.serverIDs).prefix(pick([0, 1, 1, 2, .max])) {
      schedule.slow[server] = pick([0.25, 0.5, 1, 1]) * maxDistance
    }
    var settings = ProtocolSettings(
      kind: .agreed, startGraceMilliseconds: pick([500, 10_000]),
      retryMilliseconds: max(5, Int(gradient / pick([1, 4, 20]))),
      checkpointEvery: pick([1, 3, 10]))
    settings.memoryCheckEvery = topology.settings.memoryCheckEvery
    settings.graceShare = graceShare

    // The slowest prompt workers use nearly all of the slack. In some scenarios, others are far slower.
    let slack = max(0, settings.graceShare * gradient - 4 * delay)
    let lags = [0, 0, 0, 0.5, 0.99, 0.99] + (happens(0.3) ? [1.5, graceShare < 1 ? 8 : 2.5] : [])
    for worker in topology.quorums.workerIDs {
      let lag = pick(lags) * slack
      let distance = happens(0.2) ? min(lag / 4, 100) : 0
      if distance > 0 { schedule.slow[worker] = distance }
      if lag > 0 { schedule.workerGradients[worker] = gradient + lag - 4 * distance }
    }

    let roundTrip = 2 * topology.quorums.serverIDs.map { schedule.slow[$0] ?? 0 }.sorted().suffix(2).reduce(delay, +)
    let delta = max(roundTrip * pick([1, 1, 3]), happens(0.4) ? min(500, 30 * gradient) : 0)
    settings.deltaMilliseconds = Int(delta) + 1
    settings.retainedSteps = max(3, Int((roundTrip / gradient).rounded(.up)))
    topology.schedule = schedule
    topology.settings = settings
    topology.training.localSteps = 1
  }

  /// Adds the restarts and outages of `drawn`, and cuts a server off. All are over early, so that the servers have time
  /// to repair their memories.
  fileprivate mutating func addEarlyFailures(like drawn: Schedule, to topology: inout Topology) {
    let step = topology.usualStep
    let scale = Double(topology.training.steps) * step / 4 / max(1, drawn.lastFailure)
    topology.schedule.restarts = drawn.restarts.map {
      Schedule.Restart($0.node, at: ($0.at * scale).rounded(), after: $0.after, hasDisk: $0.hasDisk)
    }
    topology.schedule.outages = drawn.outages.map { Schedule.Outage(at: ($0.at * scale).rounded(), after: $0.after) }
    let from = time(within: 3 * step)
    let server = pick(topology.quorums.serverIDs)
    topology.schedule.cuts = [Schedule.Cut([server], from: from, to: from + (5 * step).rounded(), isLossy: true)]
  }

  /// Restarts nodes around the last step. Mostly, they are whole sites, and Byzantine servers are present, too.
  fileprivate mutating func restartNearTheEnd(in topology: inout Topology) {
    let quorums = topology.quorums
    if happens(0.3) { topology.faults = topology.faults.filter { $0.key.role == .worker } }
    let end = Swarm.run(topology, endsAtViolation: true).end.seconds * 1000
    let step = topology.usualStep
    let honest = shuffled(quorums.serverIDs.filter { topology.faults[$0] == nil })
    for server in honest.prefix(pick([1, 1, 2, .max])) {
      let lead = time(within: pick([4 * topology.schedule.delay.upperBound, step, 3 * step]))
      let start = min(1e7, max(0, end - lead))
      let absence = time(within: pick([2 * step, min(300_000, 200 * step)]))
      let worker = NodeID.worker(server.index)
      for node in [server] + (quorums.contains(worker) && happens(0.7) ? [worker] : []) {
        topology.schedule.restarts.append(Schedule.Restart(node, at: start, after: absence, hasDisk: true))
      }
    }
  }

  /// With the probability `share`, as many nodes as may be Byzantine attack the agreement, beside their other faults.
  fileprivate mutating func attackAgreement(in topology: inout Topology, share: Float) {
    guard happens(share) else { return }
    let attack = pick([
      Specification(name: "false-votes", parameters: ["share": pick([0.3, 0.7, 1])]),
      Specification(name: "false-votes"), Specification(name: "shut-out"),
      Specification(name: "shut-out", parameters: ["servers": pick([0, 0, 2])]),
      Specification(name: pick(["straggle", "shut-out"])),
    ])
    let quorums = topology.quorums
    // A server that attacks alone causes no dispute, which would prolong the grace period.
    let areWorkersIdle = happens(0.3)
    for (nodes, group) in [(quorums.serverIDs, quorums.servers), (quorums.workerIDs, quorums.workers)] {
      let faulty = nodes.filter { topology.faults[$0] != nil }
      // A node that loses its disk counts as faulty, too.
      let mayAdd = topology.schedule.restarts.allSatisfy(\.hasDisk) && topology.schedule.leaves.isEmpty
      let added = shuffled(nodes.filter { !faulty.contains($0) }).prefix(mayAdd ? group.byzantine - faulty.count : 0)
      for node in faulty + added where node.role == .server || !areWorkersIdle {
        let others = node.role == .worker && happens(0.3) ? [Specification(name: "split")] : []
        let kept = happens(0.4) ? topology.faults[node]?.parts ?? [] : []
        let claim = happens(0.2) ? [Specification(name: "complain")] : []
        let shows = Double(topology.seed % 7)
        let withholding = Specification(
          name: "withheld-models", parameters: ["share": pick([0, 0.5, 1]), "shows": shows])
        let last =
          node.role == .server && happens(0.5) ? [pick([withholding, Specification(name: "early-votes")])] : []
        let attacksIncrements = topology.training.precision != .float32 && node.role == .server && happens(0.4)
        let ending = attacksIncrements ? [Specification(name: "false-increments")] : last
        topology.faults[node] = FaultSpecification(claim + (kept.isEmpty ? others : kept) + [attack] + ending)
      }
    }
  }
}

extension Topology {
  /// About the milliseconds of a step without attackers.
  fileprivate var usualStep: Double {
    let slowest = schedule.workerGradients.values.reduce(schedule.gradient, max)
    return min(slowest, (1 + settings.graceShare) * schedule.gradient) + 5 * schedule.delay.upperBound
  }
}

extension Schedule {
  fileprivate var lastFailure: Double { (restarts.map(\.at) + outages.map(\.at)).max() ?? 0 }
}
