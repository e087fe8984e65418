import ByzProtocol

/// Says on which gradients a worker tries both values of its `OffsetFactor`.
package struct TrialSchedule {
  /// The first step with a trial. Before it, the model is still learning how frequent the classes are.
  private let firstStep: Int
  private let gradientsPerStep: Int
  private let interval: Int
  /// The step of the last gradient, and how many it has had.
  private var current = (step: -1, gradients: 0)

  /// Later batches of a step show a model that has adapted to the site. `FIRST_BATCHES` in Python is the same.
  private static let firstBatches = 4
  /// Step 0 has no reference, so this is the first step whose model has been trained with the adjustment.
  private static let minFirstStep = 2
  /// In a long run, one of so many steps has a trial.
  private static let maxInterval = 10

  package init(in run: WorkloadRun) {
    let steps = run.training.steps
    firstStep = max(Self.minFirstStep, steps / 5)
    gradientsPerStep = max(1, run.steps / max(1, steps))
    interval = min(Self.maxInterval, run.training.fiftieth)
  }

  /// Call it once for each of the worker's own gradients.
  mutating func isDue(at gradient: Int) -> Bool {
    let step = gradient / gradientsPerStep
    current = (step, step == current.step ? current.gradients + 1 : 1)
    return step >= firstStep && step.isMultiple(of: interval) && current.gradients <= Self.firstBatches
  }
}
