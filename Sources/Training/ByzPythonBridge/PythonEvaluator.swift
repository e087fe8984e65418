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
      if let problem { throw PythonError(program: program, problem: problem) }
      var evaluation = Evaluation(accuracy: accuracy, loss: loss ?? .nan, metrics: metrics.compactMapValues(\.self))
      evaluation.warnings = warnings ?? []
      evaluation.sample = sample
      evaluation.hasLoss = hasLoss ?? true
      return evaluation
    }

    private var problem: String? {
      if let accuracy, !(0...1 ~= accuracy) {
        return "the accuracy must be from 0 to 1, not \(accuracy)"
      }
      if let name = metrics.keys.first(where: { !Evaluation.isMetricName($0) }) {
        return "the name of the metric '\(name.shown())' must have 1 to 64 printable ASCII characters"
      }
      if sample?.isPossible == false { return "the sample of a validation has a negative or impossible number" }
      let limit = Evaluation.maxMetrics
      return metrics.count > limit ? "there are \(metrics.count) metrics, more than the maximum of \(limit)" : nil
    }
  }

  func evaluate(_ parameters: Vector) throws -> Evaluation {
    // Only workers come to the evaluations of an app.
    if model.isFlowerApp {
      return try Answer(loss: nil, accuracy: nil, metrics: [:], hasLoss: false).evaluation(by: model.program.path)
    }
    let (answer, _): (Answer, Vector) = try model.perform(
      PythonRequest(
        task: .evaluate, threads: run.threads, batch: run.batch, poison: run.targetedPoison.map(PythonPoison.init),
        staysAtSite: run.staysAtSite ? true : nil, path: run.dataPath ?? model.dataPath,
        limitMilliseconds: run.stepLimitMilliseconds),
      seed: run.seed, at: parameters)
    return try answer.evaluation(by: model.program.path)
  }
}
