import ByzModels
import ByzNumerics
import ByzProtocol

/// The gradients of a program that calls `byzsgd.train`. One process computes any step and any draw.
final class ProgramGradients: DescendingSource {
  private let worker: PythonWorker
  /// The last step whose own mini-batch was requested.
  private var lastStep: Int?
  /// The result of `lastStep` in a private run. A new generation usually repeats only that step, and the worker must
  /// not pay for it again: attackers that cause generations would use up its reserve.
  private var paidSample: GradientSample?

  init(_ worker: PythonWorker) { self.worker = worker }

  func gradient(at parameters: Vector, step: Int, draw: Int, poison: Poison?, work: WorkSize?) throws -> GradientSample
  {
    if draw == 0, let lastStep, step < lastStep, worker.run.state != nil, worker.model.hasOwnOptimizer {
      // The next process loads the optimizer of the earlier step.
      worker.model.release()
    }
    return try payingOnce(for: step, draw: draw) {
      let request = worker.makeRequest(step: step, draw: draw, poison: poison, work: work)
      return try worker.sample(in: worker.perform(request, at: parameters), draw: draw, work: work)
    }
  }

  func meanGradient(
    at parameters: Vector, step: Int, draw: Int, poison: Poison?, work: WorkSize?, localSteps: Int,
    along descent: Descent
  ) throws -> GradientSample? {
    guard worker.model.program.descends else { return nil }
    return try payingOnce(for: step, draw: draw) {
      // Validation and saving count gradients, and the step's last one stands for all.
      var request = worker.makeRequest(step: (step + 1) * localSteps - 1, draw: draw, poison: poison, work: work)
      request.step = step
      request.descent = descent
      request.localSteps = work?.localSteps ?? localSteps
      request.fullLocalSteps = localSteps
      // A mean needs no extrapolation if the work is reduced.
      return try worker.sample(in: worker.perform(request, at: parameters), draw: draw, work: nil)
    }
  }

  func finish(with parameters: Vector) throws -> Evaluation? {
    // Servers could learn of private examples from the time that a validation takes on their weights.
    guard worker.run.privacy == nil, worker.model.program.mayValidate else { return nil }
    return try worker.finish(with: parameters, of: worker.run.steps)
  }

  func awaitEnd(unless isCancelled: () -> Bool) { worker.model.program.publishOutput() }

  var finalWarnings: [String] { worker.finalWarnings }

  var labels: LabelAdjuster? { worker.labels }

  private func payingOnce(for step: Int, draw: Int, _ compute: () throws -> GradientSample) throws -> GradientSample {
    guard draw == 0 else { return try compute() }
    if step == lastStep, let paidSample { return paidSample }
    lastStep = step
    let sample = try compute()
    if worker.run.privacy != nil { paidSample = sample.repeated }
    return sample
  }
}
