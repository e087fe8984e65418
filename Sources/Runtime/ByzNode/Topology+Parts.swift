import ByzAdversary
import ByzNumerics
import ByzProtocol
import ByzPythonBridge
import ByzTopology

extension Topology {
  /// What the attackers of a real run know of each other.
  package var faultPlan: FaultPlan { faultPlan(channel: buses.isEmpty ? .none : .bus) }

  /// What the attackers know of each other if they get honest momentums through `channel`.
  package func faultPlan(channel: FaultPlan.Channel) -> FaultPlan {
    var plan = FaultPlan(faults, channel: channel) {
      CustomFunctions.shared.call($0, of: $1, knowing: $2)
    }
    plan.slowLinks = schedule.slowLinks
    return plan
  }

  /// The initial state machine of `id`, wrapped in its attack if it has one. Real and simulated nodes use the same.
  ///
  /// - Parameters:
  ///   - id: the node.
  ///   - checkpoints: its checkpoints of a run that was stopped; nil in a new run.
  ///   - previous: what its previous process has promised; nil if it has no record of this run.
  ///   - configuration: the protocol settings of the run.
  ///   - faultPlan: all attackers, and how they collude.
  ///   - signing: the node's signer and signing record; nil where vectors are not signed.
  ///   - initialParameters: returns theta_0. Only a server without checkpoints calls it.
  package func machine(
    of id: NodeID, resuming checkpoints: [Checkpoint]? = nil, after previous: CrossGenerationState.Durable? = nil,
    in configuration: ProtocolConfiguration, faultPlan: FaultPlan, signing: Signing? = nil,
    initialParameters: () throws -> Vector
  ) throws -> any Machine {
    var own = configuration
    // Attacks change vectors, and would have no effect on most workers otherwise.
    own.sendsWholeModels = !isHonest(id)
    let honest = try own.honestMachine(
      of: id, resuming: checkpoints, after: previous, workShare: nodes[id]?.workShare ?? 1, signing: signing,
      initialModel: initialParameters)
    guard let fault = faults[id]?.attack else { return honest }
    return FaultCatalogue.machine(honest, playing: fault, in: configuration, seed: seed, faultPlan: faultPlan)
  }
}
