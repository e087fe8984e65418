import ByzAggregation
import ByzNumerics

/// Catching up, for a server that cannot finish its step: it was slow, disconnected or restarted, or a worker has
/// skipped the step, and will never send its momentum.
///
/// The server adopts the coordinate-wise median of at least 2 f_ps + 1 servers' models of one later step. Most of these
/// are honest, so every coordinate is between honest values. For the steps that it has skipped, it serves such medians,
/// since others may still wait for its vectors.
///
/// With q_ps >= 3 f_ps + 1 this is always possible: an honest worker that is past a step has received q_ps models of
/// it, at least 2 f_ps + 1 of them from honest servers.
struct CatchUp {
  /// The models that other servers have sent on request.
  private(set) var models: PeerHistory
  /// Their inputs to gathers that this server has skipped.
  private var gatherModels: PeerHistory
  /// The signed vectors of the last median that this server has adopted or resumed from.
  var keptQuorum = KeptQuorum()
  /// How many servers' vectors a median needs.
  private let quorum: Int
  private let areVectorsSigned: Bool

  init(_ configuration: ProtocolConfiguration) {
    models = PeerHistory(steps: configuration.settings.retainedSteps, commonTo: configuration.quorumOfForwarded)
    gatherModels = PeerHistory(steps: configuration.settings.retainedSteps)
    quorum = configuration.adoptionQuorum
    areVectorsSigned = configuration.areVectorsSigned
  }

  /// If vectors are signed, no node needs medians of skipped steps, and a restarted server could sign a second model of
  /// a step.
  var servesSkippedSteps: Bool { !areVectorsSigned }

  /// The newest step of which enough models have arrived.
  var newestCompleteStep: Int? { models.steps(heldFrom: quorum).first }

  mutating func take(model: Vector, of step: Int, from server: NodeID) -> Rejection? {
    models.take(model, step: step, from: server)
  }

  mutating func take(gatherModel: Vector, of step: Int, from server: NodeID) -> Rejection? {
    gatherModels.take(gatherModel, step: step, from: server)
  }

  /// The median of `inputs`, which are models of `step`. Signed models are kept for other servers.
  mutating func adopt(_ inputs: [(sender: NodeID, vector: Vector)], of step: Int) -> Vector {
    if areVectorsSigned { keptQuorum.keep(inputs, of: step) }
    return coordinatewiseMedian(of: inputs.map(\.vector))
  }

  /// Gives `service` the medians that it lacks of the skipped steps up to `current`, and of their gathers.
  func fillGaps(in service: inout ModelService, upTo current: Int) {
    guard servesSkippedSteps else { return }
    for step in models.steps(heldFrom: quorum) where step <= current && service.models[step] == nil {
      service.models.keep(models.median(of: step), of: step)
    }
    for step in gatherModels.steps(heldFrom: quorum) where service.gatherModels[step] == nil {
      service.gatherModels.keep(gatherModels.median(of: step), of: step)
    }
  }

  mutating func forget(before step: Int) {
    models.forget(before: step)
    gatherModels.forget(before: step)
  }
}
