import ByzNumerics
import ByzProtocol
import ByzTopology

extension RunDirectory {
  /// The model with which `worker` has ended: the median of a quorum of servers' models after the last step, in the
  /// precision in which they travel. It is as trustworthy as that worker.
  ///
  /// - Throws: if the worker has not got that model, or its file is damaged.
  public func finalModel(of worker: NodeID, in topology: Topology) throws -> Vector {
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

  /// Whether a running `worker` may be busy with the final model. Of a worker on another host, only the validations
  /// are here.
  package func mayValidateFinalModel(_ worker: NodeID, in topology: Topology) -> Bool {
    let training = topology.training
    if steps(of: .finalModel, worker, in: topology).contains(training.steps) { return true }
    return lastValidation(of: worker, in: topology).map { training.steps - $0.step <= training.evaluateEvery } ?? false
  }
}
