import ByzModels
import ByzProtocol

/// Which part of the program computes a step's gradients, applies weight decay and clipping, and determines the
/// servers' step size. Decided only here, for all kinds of models.
///
/// | model | `local_steps` gradients | decay and clipping | servers' step |
/// | --- | --- | --- | --- |
/// | one gradient a step | its source | the worker's machine | eta |
/// | several gradients a step | `LocalSteps`, with one call of the source each | `LocalSteps` | eta for each |
/// | own optimizer | its source, in one call | its source | eta times as far as the workers moved |
package struct GradientPlan {
  /// How often a step calls the source of gradients.
  package let calls: Int
  package let gradientsPerCall: Int
  package let machineTraining: TrainingParameters
  /// The work of which a worker can do a share. A program with its own loop chooses its batches itself.
  package let full: WorkSize

  package init(_ training: TrainingParameters, on model: any Workload) {
    var left = training
    if model.hasOwnOptimizer {
      left.localSteps = 1
      let outer = training.learningRate
      left.learningRate = LearningRate(
        initial: outer.initial, decaySteps: outer.decaySteps.map { $0 / Double(training.localSteps) })
      left.warmupSteps = 0
      left.cooldownSteps = training.cooldownSteps / training.localSteps
    }
    if model.hasOwnOptimizer || training.localSteps > 1 {
      left.weightDecay = 0
      left.gradientClip = nil
    }
    machineTraining = left
    full = WorkSize(batch: model.loop.drawsOwnBatches ? 1 : training.batch, localSteps: training.localSteps)
    (calls, gradientsPerCall) = model.hasOwnOptimizer ? (1, training.localSteps) : (training.localSteps, 1)
  }
}
