import ByzAdversary
import ByzAggregation
import ByzProtocol
import ByzTopology

/// The conditions under which `Documentation/protocol.md` promises something.
///
/// They follow from the times in a topology alone, and never from what the nodes did. Otherwise a protocol that keeps
/// a worker late would be excused because the worker is late.
extension Topology {
  /// Whether servers agree on inputs and, apart from restarts, outages and cuts, a message between any two takes
  /// less than half of Delta, and nodes keep their vectors for a round trip.
  package var isTimely: Bool {
    let hasBoundedDelays =
      schedule.late == nil && schedule.loss == nil && schedule.adversary == nil && schedule.bandwidth == nil
      && schedule.slowLinks.isEmpty && !failures.contains(where: \.degradesLinks)
    guard agreesOnInputs, hasBoundedDelays, !isBeyondBounds, schedule.leaves.isEmpty, settings.retainedSteps >= 3,
      CustomFunction(aggregation.rule) == nil, nodes.values.allSatisfy({ $0.workShare == nil })
    else { return false }
    let configuration = protocolConfiguration
    let farthestPair = quorums.serverIDs.map { schedule.slow[$0] ?? 0 }.sorted().suffix(2)
    let hop = farthestPair.reduce(schedule.delay.upperBound, +)
    // A fetch takes three hops from the others' decision.
    let stepsPerHop = min(Double(settings.retainedSteps) / 2, Double(configuration.agreementReach - 2) / 3)
    return 2 * hop < Double(configuration.agreementDeltaMilliseconds) && hop <= stepsPerHop * fastestGradient
  }

  /// The honest workers that every step must use: their gradient and four messages take at most 1 + `grace_share` times
  /// as long as the fastest honest worker's gradient. Empty unless the run is timely, and has no failures.
  package var promptWorkers: [NodeID] {
    guard isTimely, schedule.deliversSoon, !hasPassingFailures else { return [] }
    let configuration = protocolConfiguration
    let allowance = settings.graceShare * fastestGradient
    let neededGrace = allowance + Double(configuration.maxAgreementDelayMilliseconds)
    guard neededGrace <= Double(settings.graceMilliseconds) else { return [] }
    return honestWorkers.filter { worker in
      let latency = schedule.delay.upperBound + (schedule.slow[worker] ?? 0)
      let isHeardAtStart = 2 * latency <= Double(settings.startGraceMilliseconds)
      return isHeardAtStart && gradient(of: worker) + 4 * latency <= fastestGradient + allowance
    }
  }

  private var honestWorkers: [NodeID] { quorums.workerIDs.filter(isHonest) }

  /// In milliseconds, with all local steps.
  private func gradient(of worker: NodeID) -> Double {
    Double(training.localSteps) * (schedule.workerGradients[worker] ?? schedule.gradient)
  }

  private var fastestGradient: Double { honestWorkers.map(gradient).min() ?? 0 }
}
