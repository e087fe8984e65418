import ByzNumerics
import ByzProtocol
import ByzTopology

extension RunDirectory {
  /// The model with which `worker` has ended: the certified one, or a median of the servers' final models.
  /// It is as trustworthy as that worker.
  ///
  /// - Throws: if the worker has not got that model, or its file is damaged.
  package func finalModel(of worker: NodeID, in topology: Topology) throws -> Vector {
    let step = topology.training.steps
    guard steps(of: .finalModel, worker, in: topology).contains(step) else {
      throw RunDirectoryFailure(description: "\(path): \(worker) does not have the final model, that of step \(step)")
    }
    return try parameters(in: .finalModel, of: worker, step: step, in: topology)
  }

  /// Writes the final model of `worker` atomically, and deletes that of a shorter run which this one has continued.
  package func write(finalModel model: Vector, of worker: NodeID, in topology: Topology) throws {
    let step = topology.training.steps
    try makingRoom(for: worker, in: topology) {
      try Safetensors.write(
        [Safetensors.TensorGroup(vector: model, tensors: topology.model.tensors)],
        metadata: metadata(of: worker, step: step, in: topology), to: path(of: .finalModel, worker, step: step))
    }
    removeFiles(of: .finalModel, worker, in: topology, keeping: [step])
  }

  /// What this directory has of the final model.
  ///
  /// - Parameters:
  ///   - nodeOutcomes: those of its own nodes.
  ///   - isSimulated: whether the nodes had no real keys.
  package func finalModel(given nodeOutcomes: [NodeID: NodeOutcome], in topology: Topology, isSimulated: Bool = false)
    -> FinalModel
  {
    let holders = nodeOutcomes.filter { $0.value.state == .completed || hasFinalModel(of: $0.key, in: topology) }.keys
    // A synchronous run may continue with fewer servers than can outvote the Byzantine ones.
    let needed = min(topology.modelsNeeded, topology.quorums.servers.quorum)
    let isSaved = site == nil ? holders.count { $0.role == .server } >= needed : !holders.isEmpty
    guard isSaved else { return .missing }
    if isSimulated, topology.agreesOnInputs {
      let hasResult = nodeOutcomes.contains { topology.isHonest($0.key) && $0.value.state == .completed }
      return hasResult ? .complete : .uncertified
    }
    guard topology.givesCertificate else { return .complete }
    if !hasCertificate(in: topology) { return .uncertified }
    return site == nil || isOwnModelCertified(in: topology) ? .complete : .uncertified
  }

  /// Whether the model that a site would export is the one with a certificate.
  private func isOwnModelCertified(in topology: Topology) -> Bool {
    let nodes = ownNodes(in: topology)
    guard nodes.contains(where: { hasFinalModel(of: $0, in: topology) }),
      let model = try? lastModel(of: nodes, in: topology), model.step == topology.training.steps
    else { return false }
    return isCertified(model.parameters, in: topology)
  }

  func hasFinalModel(of node: NodeID, in topology: Topology) -> Bool {
    (try? open(path(of: .result(of: node), node, step: topology.training.steps))) != nil
  }
}

/// How far a run has come with its final model. This is the one definition of a completed run, and nothing that happens
/// to nodes later changes it.
package enum FinalModel {
  case missing
  /// The model is saved, and lacks its certificate.
  case uncertified
  /// Enough servers have saved the model for an export, or a site has. If the run gives a certificate, it has one.
  case complete
}

extension Topology {
  /// Whether the servers vote, and have the keys to sign their final model.
  package var givesCertificate: Bool { agreesOnInputs && security == .curve }
}
