import ByzText
import ByzWorkload

/// The length of a run that equals a script alone.
package enum ScriptLength {
  /// The script's optimizer steps with the first worker's data, and the `training.steps` that cover them.
  case known(optimizerSteps: Int, steps: Int)
  case unknown(reason: String)

  /// Runs the script of `topology` up to its first step. Nil if the model has no training loop of its own.
  package init?(in topology: Topology) {
    let worker = topology.quorums.workerIDs[0]
    guard topology.model.loop.mayEndEarly, let model = topology.model(of: worker).python else { return nil }
    do {
      let localSteps = topology.training.localSteps
      self =
        try model.stepsAlone(of: worker.index, in: WorkloadRun(of: worker, in: topology)).map {
          .known(optimizerSteps: $0, steps: ($0 + localSteps - 1) / localSteps)
        } ?? .unknown(reason: "the script does not say how many epochs it has, or its data have no length")
    } catch {
      self = .unknown(reason: "its first step failed here: \("\(error)".harmless)")
    }
  }

  package var sentence: String {
    switch self {
    case .known(let optimizerSteps, let steps):
      "training.steps: \(steps) equals the script alone, which takes \(optimizerSteps) steps of its optimizer with the "
        + "data of the first worker; training.steps is that number divided by local_steps"
    case .unknown(let reason): "the value of training.steps that equals the script alone is unknown: \(reason)"
    }
  }
}
