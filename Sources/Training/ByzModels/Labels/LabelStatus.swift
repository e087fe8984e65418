/// Whether a worker adjusts its labels, or why it does not. It describes the site's data, so partners do not get it.
package enum LabelStatus: String, Codable, CaseIterable, Sendable {
  case adjusted
  /// See `OffsetFactor`.
  case features
  case alike, small
  case noReference = "no_reference"
  case notAsked = "not_asked"
  /// A Python program reports these.
  case loss, softmax, targets, sampler
  case localLayers = "local_layers"

  /// Why the labels are not adjusted; nil if they are.
  package var reason: String? {
    switch self {
    case .adjusted: nil
    case .features: "the features explain the class frequencies"
    case .alike: "the classes are about as frequent as at the other sites"
    case .small: "too few examples, or too mild a skew"
    case .noReference: "no reference has come from the servers"
    case .notAsked: "the program does not call adjust"
    case .loss: "the loss is not a plain cross-entropy"
    case .softmax: "the model ends in a softmax; let it return logits"
    case .targets: "the examples do not have one class and one row of logits each"
    case .sampler: "the DataLoader has its own sampler"
    case .localLayers: "the model has local layers"
    }
  }
}
