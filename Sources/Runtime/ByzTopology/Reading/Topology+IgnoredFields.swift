import ByzProtocol
import ByzSchema

extension Topology {
  /// Fields that this run ignores although they are set, a sentence for each reason.
  ///
  /// The section `simulation` is never reported, since real and simulated runs share topologies.
  package var ignoredFields: [String] {
    let servers = quorums.servers
    let changed = changedFields
    let retainedSteps = protocolConfiguration.settings.retainedSteps
    func idle(_ fields: [String], if isIdle: Bool, _ reason: String) -> String? {
      let fields = isIdle ? fields.filter { changed.contains($0) } : []
      if fields.isEmpty { return nil }
      return "\(fields.listed(or: "and")) \(fields.count == 1 ? "has" : "have") no effect: \(reason)"
    }
    // Add new fields here that some runs ignore.
    return [
      idle(
        ["quorum.delta_ms"], if: !agreesOnInputs && !isSynchronous,
        "the run is not synchronous, and its servers do not vote on inputs; leave it out"),
      idle(["quorum.memory_check_every"], if: !agreesOnInputs, "the run's servers do not vote on inputs; leave it out"),
      idle(
        [
          "training.local_learning_rate", "training.warmup_steps", "training.cooldown_steps", "training.gradient_clip",
          "training.weight_decay",
        ], if: model.hasOwnOptimizer, "the program has an optimizer of its own; set it there"),
      idle(
        ["quorum.grace_share"], if: isSynchronous, "a synchronous run waits for workers up to Delta; leave it out"),
      idle(["training.batch"], if: model.loop.drawsOwnBatches, "the program makes its own batches"),
      idle(
        ["training.local_learning_rate"], if: training.localSteps == 1 && !model.hasOwnOptimizer,
        "runs with one local step use training.learning_rate; leave it out"),
      idle(
        ["training.gather_every"], if: servers.count == 1 && !isSynchronous,
        "a single server does not gather; leave it out"),
      idle(
        ["quorum.retained_steps"], if: retainedSteps > settings.retainedSteps,
        "a synchronous run with f_ps = \(servers.byzantine) retains at least \(retainedSteps) steps"),
      idle(
        ["workers.nodes.address", "workers.nodes.bind"], if: true,
        "workers connect to servers, and do not listen; leave it out"),
    ].compactMap(\.self)
  }

  private var changedFields: Set<String> {
    let ofTraining = TrainingParameters.fields.changes(in: training, from: TrainingParameters()).map {
      "training.\($0)"
    }
    let ofQuorum = ProtocolSettings.fields.changes(in: settings, from: ProtocolSettings(kind: protocolKind)).map {
      "quorum.\($0)"
    }
    let workers = quorums.workerIDs.compactMap { nodes[$0] }
    // If a worker has no host, its address says where it runs.
    let ofWorkers = [
      workers.contains { $0.address != nil && $0.resolvedHost == $0.host } ? "workers.nodes.address" : nil,
      workers.contains { $0.bind != nil } ? "workers.nodes.bind" : nil,
    ]
    return Set(ofTraining + ofQuorum + ofWorkers.compactMap(\.self))
  }
}
