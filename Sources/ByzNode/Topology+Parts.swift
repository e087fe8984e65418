import ByzAdversary
import ByzNumerics
import ByzProtocol
import ByzRecord
import ByzTopology
import ByzWorkload

extension Topology {
  /// What the faulty nodes of a real run know of each other.
  public var faultPlan: FaultPlan { faultPlan(channel: buses.isEmpty ? .none : .bus) }

  /// What the faulty nodes know of each other if they get honest momentums through `channel`.
  package func faultPlan(channel: FaultPlan.Channel) -> FaultPlan {
    FaultPlan(faults, channel: channel, on: model.trainedTensors) {
      CustomFunctions.shared.call($0, of: $1, knowing: $2)
    }
  }

  /// The initial state machine of `id`, wrapped in its fault if it has one. Real and simulated nodes use the same.
  ///
  /// - Parameters:
  ///   - id: the node.
  ///   - checkpoints: its checkpoints of a run that was stopped; nil in a new run.
  ///   - previous: what its previous process has promised; nil if it has no record of this run.
  ///   - configuration: the protocol settings of the run.
  ///   - faultPlan: all faulty nodes, and how they collude.
  ///   - signing: the node's signer and signing record; nil where vectors are not signed.
  package func machine(
    of id: NodeID, resuming checkpoints: [Checkpoint]? = nil, after previous: LastingState.Durable? = nil,
    in configuration: ProtocolConfiguration, faultPlan: FaultPlan, signing: Signing? = nil
  ) throws -> any Machine {
    let honest = try configuration.honestMachine(
      of: id, resuming: checkpoints, after: previous, workShare: nodes[id]?.workShare ?? 1, signing: signing,
      initialModel: initialParameters)
    guard let fault = faults[id] else { return honest }
    return FaultCatalogue.machine(honest, playing: fault, in: configuration, seed: seed, faultPlan: faultPlan)
  }

  /// The source of `worker`'s gradients, on its share of the examples.
  ///
  /// - Parameters:
  ///   - worker: the node.
  ///   - state: the directory in which the user's program keeps the worker's state; nil for none.
  ///   - common: examples that workers of this process share.
  ///   - staysAtSite: whether the results serve only the site's verdict. They have no noise, and must not be sent.
  public func gradientSource(
    of worker: NodeID, keepingIn state: String? = nil, sharing common: CommonExamples? = nil, staysAtSite: Bool = false
  ) throws -> any GradientSource {
    var run = with { if staysAtSite { $0.training.privacy = nil } }.run(of: worker, keepingIn: state, sharing: common)
    run.staysAtSite = staysAtSite
    // Under a limit, the worker has trained on all of its examples, whatever the partition is.
    if staysAtSite && Ledger.isCurrentLimited { run.usesAllExamples = true }
    let source = try model(of: worker).gradientSource(of: worker.index, in: run)
    return GradientPlan(training, on: model).calls == 1
      ? source : LocalSteps(source: source, training: training, statistics: model.statistics)
  }

  /// The evaluator of `server`'s models.
  ///
  /// - Parameters:
  ///   - server: the node.
  ///   - common: examples that nodes of this process share.
  public func evaluator(of server: NodeID, sharing common: CommonExamples? = nil) throws -> any Evaluator {
    try model(of: server).evaluator(in: run(of: server, sharing: common))
  }
}
