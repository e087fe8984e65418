import ByzProtocol

/// Says on which gradients a worker tries both values of its `OffsetFactor`.
package struct TrialSchedule {
  private let steps: Int
  private let gradientsPerStep: Int
  private let interval: Int
  /// The step of the last gradient, and how many it has had.
  private var current = (step: -1, gradients: 0)

  /// Later batches of a step show a model that has adapted to the site. `FIRST_BATCHES` in Python is the same.
  private static let firstBatches = 4
  /// In a long run, one of so many steps has a trial.
  private static let maxInterval = 10

  package init(in run: WorkloadRun) {
    steps = run.training.steps
    gradientsPerStep = max(1, run.steps / max(1, steps))
    interval = min(Self.maxInterval, run.training.fiftieth)
  }

  /// Call it once for each of the worker's own gradients. The first fifth of a run has no trials, since a model that
  /// is still learning how frequent the classes are would mislead them.
  mutating func isDue(at gradient: Int) -> Bool {
    let step = gradient / gradientsPerStep
    current = (step, step == current.step ? current.gradients + 1 : 1)
    return step >= steps / 5 && step.isMultiple(of: interval) && current.gradients <= Self.firstBatches
  }
}
