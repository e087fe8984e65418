import ByzProtocol
import Foundation

/// What becomes of the learning rate when a run with this topology is resumed.
extension Topology {
  /// The assignment, as in `--set`, that continues the run's cooldown unless the user chooses another. One that covers
  /// half of the run also covers half of a longer or shorter run. Any other one keeps its length.
  package var continuedCooldown: String {
    let isDefault = training.cooldownSteps == training.defaultCooldownSteps
    return "training.cooldown_steps=\(isDefault ? "null" : "\(training.cooldownSteps)")"
  }

  /// Says what the learning rate does if the run continues with `next`; nil if its schedule stays the same.
  ///
  /// - Parameter step: the number of steps that the run has completed; nil if that is unknown.
  package func scheduleChange(to next: Topology, after step: Int?) -> String? {
    let new = next.training
    guard new.gradientCount != training.gradientCount || new.cooldownSteps != training.cooldownSteps else { return nil }
    if model.hasOwnOptimizer {
      return "the program's own optimizer decides the learning rate; a schedule that depends on the number of steps "
        + "now spans \(new.steps) steps instead of \(training.steps)"
    }
    let cooldown =
      new.cooldownSteps == 0
      ? "has no cooldown"
      : "falls towards 0 from step \((new.gradientCount - new.cooldownSteps) / new.localSteps) to step \(new.steps)"
    let field = "(training.cooldown_steps: \(new.cooldownSteps))"
    guard let step, 1..<new.steps ~= step else { return "the learning rate now \(cooldown) \(field)" }
    return "the learning rate was \(training.rateText(at: step - 1)) before step \(step); it continues with "
      + "\(new.rateText(at: step)), and \(cooldown) \(field)"
  }
}

extension TrainingParameters {
  fileprivate func rateText(at step: Int) -> String { String(format: "%.3g", rate(at: step) / Double(localSteps)) }
}
