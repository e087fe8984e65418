import ByzNumerics
import ByzProtocol

/// The gradients of a built-in network, whose worker also measures models on examples that it has held out.
final class ValidatingSource: GradientSource {
  private let source: NetworkGradientSource
  private let evaluator: NetworkEvaluator
  private var schedule: ValidationSchedule?

  /// - Parameter heldOut: at least one example, and none on which `source` trains.
  init(_ source: NetworkGradientSource, heldOut: Dataset, schedule: ValidationSchedule?) {
    self.source = source
    self.schedule = schedule
    evaluator = NetworkEvaluator(model: source.model, dataset: heldOut)
  }

  var labels: LabelAdjuster? { source.labels }

  func gradient(at parameters: Vector, step: Int, draw: Int, poison: Poison?, work: WorkSize?) throws
    -> GradientSample
  {
    var result = try source.gradient(at: parameters, step: step, draw: draw, poison: poison, work: work)
    if draw == 0, schedule?.isDue(before: step) == true { result.validation = evaluator.evaluate(parameters) }
    return result
  }

  func finish(with parameters: Vector) -> Evaluation? { evaluator.evaluate(parameters) }
}
