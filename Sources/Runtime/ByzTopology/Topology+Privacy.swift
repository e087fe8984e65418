import ByzProtocol
import ByzPythonBridge

extension Topology {
  /// What `training.privacy` cannot be combined with, as a sentence; nil if all fits.
  var privacyProblem: String? {
    guard training.privacy != nil else { return nil }
    guard model.hasProcess else {
      return
        "needs a PyTorch program, since PyTorch computes the gradients of single examples; "
        + "see topologies/examples/digits/private.yaml"
    }
    if model.loop.drawsOwnBatches {
      return "needs a program that calls byzsgd.train; a script with byzsgd.join can use Opacus itself, see "
        + "Documentation/privacy.md"
    }
    if protocolKind == .synchronous {
      return "the filters of a synchronous run may compute several gradients of one batch, and private batches never "
        + "repeat; use protocol: agreed"
    }
    if hasStepLimit {
      return
        "cannot be combined with step_limit_ms, since servers could send a model that is slow on certain examples, "
        + "and would see the restart; leave the limit out"
    }
    return nodes.filter { $0.value.workShare != nil }.keys.min().map {
      "the noise is planned for full batches and all local steps, so \($0) cannot have the field work; leave it out"
    }
  }
}
