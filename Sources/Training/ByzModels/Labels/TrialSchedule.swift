import ByzProtocol

/// Says on which gradients a worker tries both values of its `OffsetFactor`.
package struct TrialSchedule {
  /// The first step with a trial. Before it, the model is still learning how frequent the classes are.
  private var firstStep: Int
  /// False after a restart, when the model has already been trained with the adjustment.
  private var hasSeenStart = false
  private let gradientsPerStep: Int
  private let interval: Int
  /// The step of the last gradient, and how many it has had.
  private var current = (step: -1, gradients: 0)

  /// Later batches of a step show a model that has adapted to the site. `FIRST_BATCHES` in Python is the same.
  private static let firstBatches = 4
  /// In a long run, one of so many steps has a trial.
  private static let maxInterval = 10

  package init(in run: WorkloadRun) {
    let steps = run.training.steps
    firstStep = steps / 5
    gradientsPerStep = max(1, run.steps / max(1, steps))
    interval = min(Self.maxInterval, run.training.fiftieth)
  }

  /// Call it once for each of the worker's own gradients.
  mutating func isDue(at gradient: Int, isAdjusted: Bool) -> Bool {
    let step = gradient / gradientsPerStep
    current = (step, step == current.step ? current.gradients + 1 : 1)
    if step == 0 { hasSeenStart = true }
    // The next step may be the first with a reference, and only the model after that has been trained with it.
    if !isAdjusted, hasSeenStart { firstStep = max(firstStep, step + 2) }
    return isAdjusted && step >= firstStep && step.isMultiple(of: interval) && current.gradients <= Self.firstBatches
  }
}
