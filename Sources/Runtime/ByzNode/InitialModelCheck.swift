import ByzModels
import ByzNumerics
import ByzProtocol
import ByzPythonBridge
import ByzTopology
import Logging

/// Warns in a worker's log, once for each server, if that starts from an unexpected model.
struct InitialModelCheck {
  private let topology: Topology
  private let logger: Logger
  /// The servers that need no further check.
  private var checked: Set<NodeID> = []
  /// The first initial model that arrived, in a run whose servers read it from a file.
  private var first: (server: NodeID, norm: Double)?

  init(in topology: Topology, logger: Logger) {
    self.topology = topology
    self.logger = logger
  }

  /// - Parameter step: the worker's step when the model of step 0 has arrived.
  mutating func check(_ model: Vector, of server: NodeID, at step: Int, using gradients: Gradients) {
    // An app would need a second process to tell its initial model, so it compares that itself.
    if topology.model.hasOwnRounds, topology.initialModel == nil { return }
    if topology.initialModel != nil {
      compareWithFirst(model, of: server)
    } else if step == 0, topology.model.isUserDefined, gradients.canTellInitialModel {
      compareWithProgram(model, of: server, on: gradients.thread)
    }
  }

  private mutating func compareWithFirst(_ model: Vector, of server: NodeID) {
    guard let first else { return self.first = (server, model.norm) }
    guard abs(model.norm - first.norm) > 1e-6 * first.norm, checked.insert(server).inserted else { return }
    logger.warning(
      "\(server) and \(first.server) start from different models: one is faulty, or has another file as initial_model")
  }

  /// All nodes use the same seed, but versions of a library can draw different numbers from it.
  private mutating func compareWithProgram(
    _ model: Vector, of server: NodeID, on thread: WorkThread<any GradientSource>
  ) {
    guard model.count == topology.model.dimension, checked.insert(server).inserted else { return }
    thread.perform { [topology, logger] _ in
      guard let own = try? topology.model.initialParameters(seed: topology.seed),
        let difference = topology.model.tensors.difference(between: own, and: model)
      else { return }
      logger.warning("the initial model of \(server) differs from that of the program here: \(difference)")
    }
  }
}
