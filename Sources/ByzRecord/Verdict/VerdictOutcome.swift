import ByzSystem

/// What a verdict says of a model. The raw value is its name in JSON.
package enum VerdictOutcome: String, Encodable {
  /// A requirement clearly fails. Or there is none, and the model is plainly useless.
  case poor
  /// The site has stated requirements, and all of them hold.
  case accepted
  case notJudged = "not_judged"

  /// Nothing is accepted without an outcome.
  static func worst(of outcomes: [VerdictOutcome]) -> VerdictOutcome {
    [.poor, .notJudged, .accepted].first(where: outcomes.contains) ?? .notJudged
  }

  /// The exit status of `verdict` and `evaluate`. No command that runs nodes has it: supervisors would restart them,
  /// and peers would see that.
  package var exitStatus: Int32 {
    switch self {
    case .poor: ExitStatus.poorModel
    case .accepted: ExitStatus.completed
    case .notJudged: ExitStatus.notJudged
    }
  }
}

/// An outcome, with its reason as a sentence without its subject, the model.
typealias Judgement = (outcome: VerdictOutcome, reason: String)
