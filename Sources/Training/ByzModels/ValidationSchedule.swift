/// Decides with which gradients a worker measures the global model on its own data: at intervals, and at the end.
package struct ValidationSchedule: Sendable {
  private let every: Int
  private let steps: Int
  private let gradientsPerStep: Int
  private var lastStep = -1
  /// A further step at which to measure; nil for none.
  package var extraStep: Int?

  /// - Parameters:
  ///   - every: the interval, in steps of the protocol.
  ///   - steps: the number of models that the worker gets, with the final one.
  ///   - gradientsPerStep: how many gradients the worker requests in a full step.
  package init(every: Int, steps: Int, gradientsPerStep: Int) {
    self.every = every
    self.steps = steps
    self.gradientsPerStep = gradientsPerStep
  }

  /// Whether to measure before the gradient with this number. Only a step's first gradient is at the global model. A
  /// worker that skips a step measures in its next one.
  package mutating func isDue(before gradient: Int) -> Bool {
    let step = gradient / gradientsPerStep
    defer { lastStep = step }
    return step != lastStep && (step / every > max(0, lastStep) / every || step == steps - 1 || step == extraStep)
  }
}
