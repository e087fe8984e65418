import ByzAggregation
import ByzProtocol
import ByzWorkload

/// What nodes need for a model, in bytes. Data, activations, frozen layers and the programs themselves come on top.
package struct Footprint: Equatable, Sendable {
  /// The vectors at the peak of a step: in memory, or as files.
  package var vectors = 0.0
  /// The tensors of a user's program: weights, and gradients on a worker; and the inputs of a rule in Python.
  package var tensors = 0.0
  /// The state of a program's own optimizer, if that is Adam.
  package var optimizer = 0.0
  /// One checkpoint, and all checkpoints, best models and saved optimizers that are kept.
  package var checkpoint = 0.0, checkpoints = 0.0
}

extension Topology {
  /// The size of a vector in full precision.
  package var vectorBytes: Int { 4 * model.dimension }

  /// What `nodes` need together among honest peers.
  package func footprint(of nodes: [NodeID]) -> Footprint {
    nodes.map { footprint(of: $0.role) }.reduce(into: Footprint()) { sum, one in
      for part in [\Footprint.vectors, \.tensors, \.optimizer, \.checkpoint, \.checkpoints] {
        sum[keyPath: part] += one[keyPath: part]
      }
    }
  }

  package func footprint(of role: Role) -> Footprint {
    let (vector, hasProgram) = (Double(vectorBytes), !model.sources.isEmpty)
    let hasMomentum = training.momentum?.location == (role == .server ? .server : .worker)
    let saved =
      role == .server ? 1.0 + (hasMomentum ? 1 : 0) + (rule.usesPreviousAggregate ? 1 : 0) : hasMomentum ? 1 : 0
    let optimizer = role == .worker && model.hasOwnOptimizer ? 2.0 : 0
    let periodic = settings.checkpointEvery > 0 ? (training.steps - 1) / settings.checkpointEvery : 0
    let best = role == .server ? min(settings.keptBestModels, (training.steps - 1) / training.evaluateEvery) : 0
    let kept = saved * Double(min(periodic, 4) + 1) + Double(best) + optimizer * Double(min(periodic, 3) + 2)
    let ruleInputs = role == .server && CustomFunction(aggregation.rule) != nil ? quorums.workers.count + 1 : 0
    return Footprint(
      // A program keeps its initial model.
      vectors: vector * (vectorCount(of: role) + (hasProgram ? 1 : 0)),
      tensors: vector * Double((hasProgram ? (role == .server ? 1 : 2) : 0) + ruleInputs),
      optimizer: vector * optimizer,
      checkpoint: vector * saved, checkpoints: vector * kept)
  }

  /// In vectors of full precision.
  private func vectorCount(of role: Role) -> Double {
    let (servers, workers) = (Double(quorums.servers.count), Double(quorums.workers.count))
    let retained = Double(protocolConfiguration.settings.retainedSteps)
    let travelling = training.precision == .bfloat16 ? 0.5 : 1
    // The models and their median, or the median, the gradient and the momentum; and the momentums of R steps.
    guard role == .server else { return max(servers * travelling + 1, 3) + retained * travelling }
    let deviations = rule.hasMemory && !rule.usesPreviousAggregate && quorums.workers.byzantine > 0 ? workers : 0
    // The momentums with two stages of the aggregate and the new model, or the models of a gather and their median,
    // and a new deviation.
    let step = max(workers * travelling + 3, servers + 1 + min(1, deviations))
    return step + deviations + retained * (travelling < 1 ? 1.5 : 1) + 1
  }

  /// How many more bytes of vectors hostile peers can make a node hold, at most.
  ///
  /// For each of them: two unfinished ones; R of each kind, and any forwarded ones, in the queue of a busy node; and
  /// twice 2 R + 1, which wait for their step or for the peer to read them.
  package func hostileBytes(at role: Role) -> Double {
    let retained = protocolConfiguration.settings.retainedSteps
    let queued = VectorKind.allCases.count * retained + (settings.areVectorsSigned ? 2 * quorums.servers.count : 0)
    let peers = quorums.servers.byzantine + (role == .server ? quorums.workers.byzantine : 0)
    return Double(vectorBytes) * Double(peers * (2 + queued + 2 * (2 * retained + 1)))
  }
}
