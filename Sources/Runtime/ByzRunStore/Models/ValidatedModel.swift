import ByzModels
import ByzNumerics
import ByzProtocol

/// The model that a worker has just validated, until its machine reports where that model came from.
///
/// In a synchronous run, it may be a single server's model that has only passed the filters. A hostile server could
/// make that one good on the validation data and give it a backdoor, so it must never become the worker's best model.
package struct ValidatedModel {
  package let result: Evaluation
  package let model: Vector
  package let step: Int

  package init(_ result: Evaluation, of model: Vector, step: Int) {
    self.result = result
    self.model = model
    self.step = step
  }
}

extension ValidatedModel? {
  /// Returns the model if `report` shows that it is a median of a quorum, or that f + 1 servers have sent it.
  /// Forgets it once the worker has used or rejected it.
  package mutating func take(ifTrustedBy report: Report) -> ValidatedModel? {
    switch report {
    case .estimated(let step, _, _, let source, _):
      defer { self = nil }
      return self?.step == step && source != .filtered ? self : nil
    case .rejected:
      self = nil
      return nil
    case .updated, .adopted, .resumed, .nonFinite, .counted, .compared, .forged, .inputs:
      return nil
    }
  }
}
