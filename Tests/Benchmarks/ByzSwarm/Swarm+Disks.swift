import ByzAdversary
import ByzProtocol
import ByzTopology

extension Swarm {
  /// The random scenario of `seed` in which disks fill.
  static func disksScenario(seed: UInt64, steps: Int, precisions: [Precision]) -> Topology {
    var draw = Draw(seed: seed).stream(.failures)
    let kind: Kind = draw.pick([.agreed, .agreed, .agreed, .hostile, .paper, .synchronous])
    return fillingDisks(in: scenario(of: kind, seed: seed, steps: steps, precisions: precisions))
  }

  /// `topology` with full disks at one server, at some or at all: at once, as on a shared disk, or one after the other.
  /// Servers that would lose their checkpoints in other ways keep them.
  static func fillingDisks(in topology: Topology) -> Topology {
    var draw = Draw(seed: topology.seed).stream(.disks)
    var topology = topology
    let servers = topology.quorums.serverIDs
    let steps = topology.training.steps
    topology.settings.checkpointEvery = draw.integer(1...max(1, steps / 8))
    topology.schedule.restarts.removeAll { !$0.hasDisk && $0.node.role == .server }
    for index in topology.schedule.outages.indices { topology.schedule.outages[index].joining.subtract(servers) }
    let gradients = topology.schedule.gradient * Double(topology.training.localSteps)
    let length = min(1e7, Double(steps) * (gradients + 2 * topology.schedule.delay.upperBound))
    let shared = draw.happens(0.5) ? draw.time(within: length) : nil
    for server in draw.pick([[draw.pick(servers)], draw.some(of: servers), servers]) {
      topology.schedule.fullDisks[server] = shared ?? draw.time(within: length)
    }
    return topology
  }
}
