import ByzProtocol
import ByzSchema

extension Topology {
  /// The fields that ask for another training than the described model gets, as a sentence; nil if there are none.
  var overriddenFieldsProblem: String? { hasServerRateField ? overriddenFields.first : nil }

  private var overriddenFields: [String] {
    let ofOptimizer = ["local_learning_rate", "warmup_steps", "gradient_clip", "weight_decay"]
    let hasRate = hasServerRateField && !training.isServerRate
    return sentences([
      (
        (ofOptimizer + (hasServerRateField ? [] : ["cooldown_steps"])).map { "training.\($0)" }, model.hasOwnOptimizer,
        "the program has an optimizer of its own; set that there, and leave it out of the topology"
      ),
      (["training.batch"], model.loop.drawsOwnBatches, "the program makes its own batches; leave it out"),
      (
        ["training.server_learning_rate"], model.isDescribed && !model.hasOwnOptimizer,
        "the model has no optimizer of its own; write training.learning_rate"
      ),
    ]) + (hasRate && model.hasOwnOptimizer ? [Self.leftoverRate] : [])
  }

  private static let leftoverRate =
    "training.learning_rate has no effect: the program has an optimizer of its own; leave it out. To let the servers "
    + "scale that optimizer's steps, write training.server_learning_rate"

  /// Fields that tune a mechanism which this run does not have, a sentence for each reason. The run is right without
  /// them, and one topology may serve several variants.
  ///
  /// The section `simulation` is never reported, since real and simulated runs share topologies.
  package var ignoredFields: [String] {
    let servers = quorums.servers
    let retainedSteps = protocolConfiguration.settings.retainedSteps
    // Add new fields here that some runs ignore.
    return sentences([
      (
        ["quorum.delta_ms"], !agreesOnInputs && !isSynchronous,
        "the run is not synchronous, and its servers do not vote on inputs; leave it out"
      ),
      (["quorum.memory_check_every"], !agreesOnInputs, "the run's servers do not vote on inputs; leave it out"),
      (["quorum.grace_share"], isSynchronous, "a synchronous run waits for workers up to Delta; leave it out"),
      (
        ["training.local_learning_rate"], training.localSteps == 1 && !model.hasOwnOptimizer,
        "runs with one local step use training.learning_rate; leave it out"
      ),
      (
        ["training.precision"], model.isDescribed && !hasLargeTensor,
        "the model has no tensor of \(Precision.minRoundedElements) numbers or more to round; leave it out"
      ),
      (
        ["training.gather_every"], servers.count == 1 && !isSynchronous, "a single server does not gather; leave it out"
      ),
      (
        ["quorum.retained_steps"], retainedSteps > settings.retainedSteps,
        "a synchronous run with f_ps = \(servers.byzantine) retains at least \(retainedSteps) steps"
      ),
      (
        ["workers.nodes.address", "workers.nodes.bind"], true,
        "workers connect to servers, and do not listen; leave it out"
      ),
    ]) + (hasServerRateField ? [] : overriddenFields)
  }

  /// A sentence for each row that applies, if any of its fields is set.
  private func sentences(_ rows: [(fields: [String], isIdle: Bool, reason: String)]) -> [String] {
    let changed = changedFields
    return rows.filter(\.isIdle).compactMap { row in
      let fields = row.fields.filter(changed.contains)
      if fields.isEmpty { return nil }
      return "\(fields.listed(or: "and")) \(fields.count == 1 ? "has" : "have") no effect: \(row.reason)"
    }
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
