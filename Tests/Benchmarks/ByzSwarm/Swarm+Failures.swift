import ByzAdversary
import ByzProtocol
import ByzText
import ByzTopology

extension Swarm {
  /// The random scenario of `seed` with one to six injected failures, each on one or more nodes. They replace the
  /// restarts, outages and departures of a scenario of another kind.
  static func failuresScenario(seed: UInt64, steps: Int, precisions: [Precision]) -> Topology {
    var draw = Draw(seed: seed).stream(.failures)
    let kinds: [Kind] = [.agreed, .agreed, .agreed, .agreed, .hostile, .hostile, .paper, .synchronous]
    var topology = scenario(of: draw.pick(kinds), seed: seed, steps: steps, precisions: precisions)
    topology.schedule.restarts = []
    topology.schedule.outages = []
    topology.schedule.leaves = [:]
    // Over slow links, a waiting server repeats its messages once in Delta. A step must not take thousands of these.
    let minDelta = Int(topology.schedule.gradient / 5)
    if topology.agreesOnInputs {
      topology.settings.deltaMilliseconds = max(topology.settings.deltaMilliseconds, minDelta)
    }
    var remaining = draw.integer(1...6)
    while remaining > 0 {
      let previous = topology.faults
      let failure = draw.failure(in: topology)
      for node in draw.victims(in: topology) { topology.addIfTolerated(failure, to: node) }
      if topology.faults != previous { remaining -= 1 }
    }
    return topology
  }
}

extension Draw {
  private static let maxFailureMilliseconds = 300_000.0

  /// Mostly one node or a few, and sometimes all nodes, or all attackers.
  fileprivate mutating func victims(in topology: Topology) -> [NodeID] {
    let nodes = topology.quorums.nodeIDs
    switch integer(0...9) {
    case 0, 1: return shuffled(nodes)
    case 2: return topology.attackers
    case 3, 4, 5: return self.some(of: nodes)
    default: return [pick(nodes)]
    }
  }

  fileprivate mutating func failure(in topology: Topology) -> Specification {
    let kinds = InjectedFailure.Kind.allCases.filter { $0 != .restart || topology.quorums.hasServerMajority }
    let kind = pick(kinds)
    let length = milliseconds(ofSteps: [0.1, 1, 3, 20], in: topology)
    let delay = milliseconds(ofSteps: [0.1, 0.5, 3], in: topology)
    var parameters: [String: Double] = ["step": Double(integer(0...topology.training.steps))]
    switch kind {
    case .crash: break
    case .restart:
      parameters["after_ms"] = length
      if happens(0.2) { parameters["lose_checkpoints"] = 1 }
    case .pause: parameters["ms"] = length
    case .partition:
      parameters["ms"] = length
      if happens(0.4) { parameters["group"] = Double(integer(1...2)) }
    case .slow:
      parameters["ms"] = delay
      if happens(0.5) { parameters["spread_ms"] = delay }
    case .drop, .duplicate: parameters["share"] = Double(integer(1...5)) / 10
    case .reorder: parameters["ms"] = delay
    }
    if InjectedFailure(kind).degradesLinks, happens(0.7) { parameters["for_ms"] = length }
    return Specification(name: kind.rawValue, parameters: parameters)
  }

  /// About the time of one of these numbers of steps; at least 1.
  private mutating func milliseconds(ofSteps counts: [Double], in topology: Topology) -> Double {
    let gradients = topology.schedule.gradient * Double(topology.training.localSteps)
    let step = gradients + 2 * topology.schedule.delay.upperBound
    let time = step * pick(counts)
    return min(time.rounded(.up), Self.maxFailureMilliseconds)
  }
}

extension Topology {
  /// Gives `node` this failure, unless more nodes of its role would then count as faulty than may be Byzantine.
  fileprivate mutating func addIfTolerated(_ failure: Specification, to node: NodeID) {
    var changed = self
    changed.faults[node] = FaultSpecification((faults[node]?.parts ?? []) + [failure])
    let faulty = quorums.nodeIDs.filter(changed.countsAsFaulty)
    if weakQuorums(in: faulty).isEmpty { self = changed }
  }
}
