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

  package func hasFinalModel(of node: NodeID, in topology: Topology) -> Bool {
    (try? open(path(of: .result(of: node), node, step: topology.training.steps))) != nil
  }
}

extension Topology {
  /// Whether the servers vote, and have the keys to sign their final model.
  package var givesCertificate: Bool { agreesOnInputs && security == .curve }
}
