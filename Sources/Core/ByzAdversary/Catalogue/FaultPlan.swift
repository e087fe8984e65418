import ByzAggregation
import ByzNumerics
import ByzProtocol

/// The attacks of a run, and how the attackers, which are all accomplices, learn what honest nodes send.
package struct FaultPlan: Sendable {
  /// How accomplices learn honest workers' momentums before they send their own.
  package enum Channel: Sendable {
    /// Accomplices estimate honest momentums.
    case none
    /// Faulty servers forward the momentums that they receive to their accomplices.
    case bus
    /// The simulator shows accomplices a momentum as soon as it is sent. Their own vectors arrive before it.
    case omniscience
  }

  /// The attackers and their attacks.
  package let faults: [NodeID: FaultSpecification]
  /// How accomplices learn honest momentums.
  package let channel: Channel
  /// Calls users' attack functions in Python. Without it, their attacks send the mean of honest momentums.
  let call: CustomFunction.Call?
  /// The links that the attackers delay in a simulated run.
  package var slowLinks: [Schedule.SlowLinks] = []
  let forgeries = ForgeryCache()

  /// The plan of a run, which leaves out the failures among `faults`. By default all nodes are honest.
  package init(
    _ faults: [NodeID: FaultSpecification] = [:], channel: Channel = .none, calling call: CustomFunction.Call? = nil
  ) {
    self.call = call
    self.faults = faults.compactMapValues(\.attack)
    self.channel = channel
  }

  /// Whether `node` is a worker whose fault uses honest momentums.
  package func usesHonestMomentums(_ node: NodeID) -> Bool {
    node.role == .worker && descriptions(of: node).contains { $0.usesHonestMomentums }
  }

  /// The servers that forward honest momentums to accomplices, in order; none if no fault uses them.
  package var leakingServers: [NodeID] {
    guard faults.keys.contains(where: usesHonestMomentums) else { return [] }
    return faults.keys.filter { $0.role == .server }.sorted()
  }

  private func descriptions(of node: NodeID) -> [FaultDescription] {
    faults[node]?.parts.compactMap { FaultCatalogue.named($0.name) } ?? []
  }
}

extension FaultPlan {
  /// How many honest momentums of a step an accomplice waits for; nil if it learns none.
  ///
  /// With `bus`, these and the accomplices' momentums make a quorum. If it waited for more, a server could continue
  /// without it. With `omniscience`, its momentum is always in time, so it can wait for a quorum of honest ones.
  func neededMomentums(in quorums: Quorums) -> Int? {
    let honest = honestWorkers(in: quorums).count
    let quorum = quorums.workers.quorum
    guard honest > 0 else { return nil }
    switch channel {
    case .none: return nil
    case .bus: return min(max(quorum - faults.keys.count { $0.role == .worker }, 1), honest)
    case .omniscience: return min(quorum, honest)
    }
  }

  func honestWorkers(in quorums: Quorums) -> [NodeID] { quorums.workerIDs.filter { faults[$0] == nil } }
}

/// Forwards the honest momentums that a faulty server receives to its accomplices.
struct Leak: Fault {
  let faultPlan: FaultPlan

  mutating func intercept(_ event: Event) -> Interception {
    guard case .received(let message, let sender, _) = event, case .vector(.momentum, _, _) = message,
      faultPlan.faults[sender] == nil
    else { return Interception(events: [event]) }
    return Interception(events: [event], actions: [.leak(message, of: sender)])
  }
}
