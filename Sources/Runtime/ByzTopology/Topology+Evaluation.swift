import ByzNumerics
import ByzProtocol
import ByzPythonBridge

extension Topology {
  /// In the order of their numbers; empty if the program does not name them.
  package var classNames: [String] { model.names.classes }

  /// Whether each site trains some layers for itself. The servers then cannot measure a complete model.
  package var hasLocalLayers: Bool { model.tensors.contains(where: \.isLocal) }

  /// The step at which workers measure how good the model is at the start; nil if the servers do that. A script may be
  /// unable to validate before its loop has begun.
  package var initialValidationStep: Int? {
    guard hasLocalLayers else { return nil }
    return model.loop == .script ? 1 : 0
  }
}
