import ByzAdversary
import ByzAggregation
import ByzModels
import ByzNode
import ByzProtocol
import ByzSystem
import ByzTopology

/// The training of a run with only one site's workers, under a trusted server that averages.
///
/// It is simulated in this process and sends nothing. So it needs no noise, and spends no privacy budget.
package struct TrainingAlone {
  private let federated: Topology
  private let workers: [NodeID]
  /// Whether a step whose loss or gradient is not finite is an error. A run skips such steps.
  package var isStrict = false

  /// - Parameter workers: at least one worker of `topology`.
  package init(_ topology: Topology, workers: [NodeID]) {
    federated = topology.with {
      // Only the final model is of interest.
      $0.training.evaluateEvery = topology.training.steps
      // Their proposer could otherwise spoil the model with which the global one is compared.
      $0.training.publicExamples = nil
      if topology.training.balance == .adjusted { $0.training.balance = .none }
    }
    self.workers = workers
  }

  /// The run of the machines. Gradients come from the workers of `federated`, which so keep their shares of the data.
  private var alone: Topology {
    var training = federated.training
    training.privacy = nil
    var topology = Topology(
      name: federated.name, seed: federated.seed, model: federated.model, training: training,
      quorums: Quorums(servers: (1, 0), workers: (workers.count, 0)),
      rule: federated.rule.isWeighted ? federated.rule : Average())
    topology.initialModel = federated.initialModel
    return topology
  }

  /// Trains, and returns the quality of the final model for each worker that has validation data.
  ///
  /// - Parameter progress: gets the number of completed steps. If it throws an error, the training ends.
  package func run(progress: @escaping (Int) throws -> Void = { _ in }) throws -> [NodeID: Evaluation] {
    let common = CommonExamples()
    let sources = try workers.map { try GradientPlan.source(of: $0, in: federated, sharing: common, staysAtSite: true) }
    let simulation = try Simulation(
      of: alone,
      observer: { event in
        switch event.what {
        case .reported(.updated(let step, _, _, _, _)): try progress(step)
        case .reported(.nonFinite(let step)) where isStrict:
          throw Failure(
            description: "the loss or the gradient of step \(step) is not finite; look for missing values in your data")
        case .failed(let reason): throw Failure(description: reason)
        case .ended(.diverged): throw Failure(description: "the model became infinite or NaN")
        default: break
        }
      }, gradients: { sources[$0.index] })
    _ = try simulation.run()
    guard let last = simulation.checkpoint(of: .server(0)), last.step == federated.training.steps,
      let model = last.model
    else { throw Failure(description: "the training ended before its last step") }
    var results: [NodeID: Evaluation] = [:]
    for (worker, source) in zip(workers, sources) { results[worker] = try source.finish(with: model) }
    return results
  }
}
