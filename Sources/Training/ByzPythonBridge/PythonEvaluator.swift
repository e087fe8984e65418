import ByzModels
import ByzNumerics
import ByzText

/// Lets a user's program measure models.
struct PythonEvaluator: Evaluator {
  let model: PythonModel
  let run: WorkloadRun

  struct Answer: Decodable {
    let loss, accuracy: Double?
    let metrics: [String: Double?]
    var warnings: [String]?
    var sample: ValidationSample?
    /// Tells a loss that is not finite from a missing one. JSON has null for both.
    var hasLoss: Bool?

    enum CodingKeys: String, CodingKey {
      case loss, accuracy, metrics, warnings, sample
      case hasLoss = "has_loss"
    }

    /// The evaluation in this answer.
    ///
    /// - Throws: an error for a value that no evaluation gives, which would invalidate the node's summary.
    func evaluation(by program: String) throws(PythonError) -> Evaluation {
      var evaluation = Evaluation(accuracy: accuracy, loss: loss ?? .nan, metrics: metrics.compactMapValues(\.self))
      evaluation.warnings = warnings ?? []
      evaluation.sample = sample
      evaluation.hasLoss = hasLoss ?? true
      if let problem = evaluation.problem { throw PythonError(program: program, problem: problem) }
      return evaluation
    }
  }

  func evaluate(_ parameters: Vector) throws -> Evaluation {
    // Only workers come to the evaluations of an app.
    if model.isFlowerApp { return .withoutData }
    let (answer, _): (Answer, Vector) = try model.perform(
      PythonRequest(
        task: .evaluate, settings: ProgramSettings(of: model, in: run), batch: run.batch,
        poison: run.targetedPoison.map(PythonPoison.init),
        limitMilliseconds: run.stepLimitMilliseconds),
      seed: run.seed, at: parameters)
    return try answer.evaluation(by: model.program.path)
  }
}
