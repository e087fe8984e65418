import ByzAdversary
import ByzProtocol
import ByzSimulation
import ByzText
import ByzTopology

extension Swarm {
  /// The random scenario of `seed` whose servers agree on inputs. Half of them are signed.
  ///
  /// Two of five are timely (`AgreementChecker`), and one of five is timely apart from restarts, outages and cuts. The
  /// others are as hostile as those of `scenario(seed:steps:isSigned:)`.
  static func agreeingScenario(seed: UInt64, steps: Int? = nil) -> Topology {
    var draw = Draw(seed: seed)
    var own = draw.stream(.agreement)
    draw.isSigned = own.happens(0.5)
    var topology = scenario(seed: seed, steps: steps, of: own.agreeingQuorums(), continuing: draw)
    topology.settings.wantsAgreement = true
    topology.settings.delay = DelayBound(milliseconds: own.pick([2, 10, 50]), floorMilliseconds: 0)
    topology.settings.memoryCheckEvery = own.pick([1, 2, 3])
    guard topology.agreesOnInputs else { return topology }
    let kind = own.integer(0...4)
    if kind <= 2 { own.makeTimely(&topology, hasFailures: kind == 2) }
    own.attackAgreement(in: &topology, share: kind <= 2 ? 0.8 : 0.3)
    return topology
  }
}

extension Draw {
  /// Mostly five servers, since relays take long with two Byzantine ones.
  fileprivate mutating func agreeingQuorums() -> Quorums {
    let byzantineServers = happens(0.15) ? 2 : 1
    let byzantineWorkers = pick([0, 1, 1, 2, 2, 2])
    let servers = count(from: 3 * byzantineServers + 2, to: 9)
    let workers = count(from: 3 * byzantineWorkers + 1, to: 10)
    return Quorums(
      servers: (servers, byzantineServers), workers: (workers, byzantineWorkers),
      workerQuorum: happens(0.8) ? nil : 2 * byzantineWorkers + 1)
  }

  /// In half of these scenarios, Delta is longer than ten undisturbed steps.
  fileprivate mutating func makeTimely(_ topology: inout Topology, hasFailures: Bool) {
    let drawn = topology.schedule
    let hop = pick([0.5, 1, 4])
    // With the longer gradients, the grace period is long enough for all workers to be prompt.
    let gradient = pick([hop, 4 * hop, 32 * hop + 16, 32 * hop + 16])
    var schedule = Schedule(delay: pick([0.1, hop])...hop, gradient: gradient)
    if happens(0.3) { schedule.slow[pick(topology.quorums.workerIDs)] = pick([1, 10]) * gradient }
    let distance = !hasFailures && happens(0.3) ? pick([1, 3]) * gradient : 0
    if distance > 0 { schedule.slow[pick(topology.quorums.serverIDs)] = distance }
    let step = gradient + 5 * hop
    if hasFailures {
      // All are over early, so that there is time for the repair.
      let scale = Double(topology.training.steps) * step / 4 / max(1, drawn.lastFailure)
      schedule.restarts = drawn.restarts.map {
        Schedule.Restart($0.node, at: ($0.at * scale).rounded(), after: $0.after, hasDisk: $0.hasDisk)
      }
      schedule.outages = drawn.outages.map { Schedule.Outage(at: ($0.at * scale).rounded(), after: $0.after) }
      let from = time(within: 5 * step)
      let cut = Schedule.Cut(
        [pick(topology.quorums.serverIDs)], from: from, to: from + (5 * step).rounded(), isLossy: true)
      schedule.cuts = [cut]
    }
    topology.schedule = schedule
    topology.training.localSteps = 1
    topology.settings.delay.milliseconds = Int(happens(0.5) ? pick([11, 30]) * step : pick([2, 6]) * (hop + distance))
    topology.settings.graceMilliseconds = 10_000
    topology.settings.graceShare = 0.25
    topology.settings.lingerMilliseconds = 10_000_000
    topology.settings.retainedSteps = max(3, topology.settings.retainedSteps)
  }

  /// With the probability `share`, as many nodes as may be Byzantine attack the agreement, beside their other faults.
  fileprivate mutating func attackAgreement(in topology: inout Topology, share: Float) {
    guard happens(share) else { return }
    let attack = pick([
      Specification(name: "false-votes", parameters: ["share": pick([0.3, 0.7, 1])]),
      Specification(name: "false-votes"), Specification(name: "shut-out", parameters: ["servers": pick([1, 2])]),
    ])
    let quorums = topology.quorums
    for (nodes, group) in [(quorums.serverIDs, quorums.servers), (quorums.workerIDs, quorums.workers)] {
      let faulty = nodes.filter { topology.faults[$0] != nil }
      // A node that loses its disk counts as faulty, too.
      let mayAdd = topology.schedule.restarts.allSatisfy(\.hasDisk) && topology.schedule.leaves.isEmpty
      let added = shuffled(nodes.filter { !faulty.contains($0) }).prefix(mayAdd ? group.byzantine - faulty.count : 0)
      for node in faulty + added {
        let others = node.role == .worker && happens(0.3) ? [Specification(name: "split")] : []
        let kept = happens(0.4) ? topology.faults[node]?.parts ?? [] : []
        let claim = happens(0.2) ? [Specification(name: "complain")] : []
        let withholding = Specification(name: "withheld-models", parameters: ["share": pick([0, 0.5, 1])])
        let last = node.role == .server && happens(0.3) ? [withholding] : []
        topology.faults[node] = FaultSpecification(claim + (kept.isEmpty ? others : kept) + [attack] + last)
      }
    }
  }
}

extension Schedule {
  fileprivate var lastFailure: Double { (restarts.map(\.at) + outages.map(\.at)).max() ?? 0 }
}
