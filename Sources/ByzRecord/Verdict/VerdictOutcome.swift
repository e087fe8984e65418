import ByzSystem

/// What a verdict says of a model. The raw value is its name in JSON.
package enum VerdictOutcome: String, Encodable {
  /// A check has failed.
  case poor
  /// There were enough examples, and no check has failed.
  case noSign = "no_sign"
  /// No check has failed, but a poor model might have got the same results.
  case tooFewExamples = "too_few_examples"

  /// The exit status of `verdict` and `evaluate`. No command that runs nodes has it: supervisors would restart them,
  /// and peers would see that.
  package var exitStatus: Int32 {
    switch self {
    case .poor: ExitStatus.poorModel
    case .noSign: ExitStatus.completed
    case .tooFewExamples: ExitStatus.tooFewExamples
    }
  }
}
