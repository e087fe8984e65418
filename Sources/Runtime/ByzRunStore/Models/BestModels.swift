import ByzMetrics
import ByzModels
import ByzNumerics
import ByzProtocol
import ByzTopology
import Foundation
import Synchronization

/// A server's `checkpoint.keep_best` best models, by its own evaluations. The last step's model is never among them,
/// since its checkpoint has it. A model stays when the run goes back behind its step. If the step is repeated, the
/// better model stays, so that attackers cannot destroy it by a short rollback.
///
/// A worker keeps one model in the same way, by its own validations.
///
/// The data may have changed between two processes. So a server measures its kept models again. A worker's script
/// cannot, so it gives up its model if the final model of a shorter run gets another result than before.
///
/// Only `write` touches the disk, and it may run on another thread. A model that is displaced before is never written.
package final class BestModels: Sendable {
  private struct Entry {
    let step: Int
    let cost: Double
    /// Nil once it is written.
    var model: Vector?
    /// Tells models of a repeated step apart.
    let id = UUID()
  }

  private let node: NodeID
  private let file: NodeFile
  private let topology: Topology
  private let directory: RunDirectory
  private let entries: Mutex<[Entry]>
  private let writing = Mutex(())
  /// The last step that a server has measured on other data than today's.
  private let lastOutdatedStep: Mutex<Int?>
  /// The last validation of a worker's previous process; nil if results can differ on the same data.
  private let previousValidation: Validation?

  /// By how much a repeated measurement may differ on the same data, as a share of its value.
  private static let tolerance = 1e-3

  /// Continues with the models that earlier processes of `node` have written.
  package init(of node: NodeID, in topology: Topology, directory: RunDirectory) {
    self.node = node
    self.topology = topology
    self.directory = directory
    let file = node.role == .server ? NodeFile.best : .ownBest
    self.file = file
    let steps = directory.steps(of: file, node, in: topology)
    let costs =
      node.role == .server && !steps.isEmpty
      ? directory.costs(of: node, in: topology) : directory.notedCosts(in: file, of: node, in: topology)
    entries = Mutex(steps.map { Entry(step: $0, cost: costs[$0] ?? .infinity) })
    lastOutdatedStep = Mutex(directory.lastOutdatedStep(of: node, in: topology))
    let isRepeatable = node.role == .worker && !topology.hasLocalLayers && !topology.model.hasOwnRounds
    previousValidation = isRepeatable ? directory.lastValidation(of: node, in: topology) : nil
  }

  /// Measures the models of a server's earlier processes. If a result has changed, the new ones replace all earlier
  /// measurements. Call it before `note`.
  package func measureAgain(with evaluate: (Vector) -> Evaluation) {
    let kept = entries.withLock { $0 }
    let measured = kept.map { entry in
      guard let model = try? directory.parameters(in: file, of: node, step: entry.step, in: topology),
        let cost = cost(of: evaluate(model))
      else { return entry }
      return Entry(step: entry.step, cost: cost, model: model)
    }
    guard zip(kept, measured).contains(where: { Self.differ($0.cost, $1.cost) }) else { return }
    lastOutdatedStep.withLock { $0 = directory.costs(of: node, in: topology).keys.max() }
    entries.withLock { $0 = measured }
  }

  private func cost(of result: Evaluation) -> Double? {
    topology.training.bestBy.cost(accuracy: result.accuracy, loss: result.loss, metrics: result.metrics)
  }

  /// Attackers can cause another model at the same step, so the model must be the one with which the worker has ended.
  private func showsOtherData(_ cost: Double, of model: Vector, step: Int) -> Bool {
    guard let last = previousValidation, last.step == step,
      let previous = topology.training.bestBy.cost(accuracy: last.accuracy, loss: last.loss, metrics: last.metrics)
    else { return false }
    return Self.differ(previous, cost)
      && (try? directory.parameters(in: .finalModel, of: node, step: step, in: topology)) == model
  }

  private static func differ(_ left: Double, _ right: Double) -> Bool {
    abs(left - right) > tolerance * max(abs(left), abs(right))
  }

  /// Keeps `model` if it is among the best. Of equally good models, it keeps the later one.
  package func note(_ result: Evaluation, of model: Vector, step: Int) {
    let training = topology.training
    let maxCount = min(topology.settings.keptBestModels, node.role == .server ? .max : 1)
    // A server's step without a line in the metrics could not be ranked.
    guard maxCount > 0, step < training.steps, node.role == .worker || training.keepsEvaluation(of: step),
      let cost = cost(of: result)
    else { return }
    let isOutdated = showsOtherData(cost, of: model, step: step)
    entries.withLock { entries in
      if isOutdated { entries = [] }
      guard !entries.contains(where: { $0.step == step && $0.cost < cost }) else { return }
      let all = entries.filter { $0.step != step } + [Entry(step: step, cost: cost, model: model)]
      entries = Array(all.sorted { ($0.cost, $1.step) < ($1.cost, $0.step) }.prefix(maxCount))
    }
  }

  /// Deletes the files of displaced models, and then writes new ones, each atomically. A worker deletes its only model
  /// last.
  ///
  /// - Throws: what the disk refuses. The next call tries again.
  package func write() throws {
    try writing.withLock { _ in
      let wanted = entries.withLock { $0 }
      func removeDisplaced() { directory.removeFiles(of: file, node, in: topology, keeping: Set(wanted.map(\.step))) }
      if node.role == .server { removeDisplaced() }
      for entry in wanted {
        guard let model = entry.model else { continue }
        var metadata = directory.metadata(of: node, step: entry.step, in: topology)
        metadata[topology.training.bestBy.noteKey] = "\(entry.cost)"
        metadata[RunDirectory.outdatedKey] = lastOutdatedStep.withLock { $0?.description }
        try Safetensors.write(
          [Safetensors.TensorGroup(vector: model, tensors: topology.model.tensors)],
          metadata: metadata,
          to: directory.path(of: file, node, step: entry.step))
        entries.withLock { entries in
          if let index = entries.firstIndex(where: { $0.id == entry.id }) { entries[index].model = nil }
        }
      }
      if node.role == .worker { removeDisplaced() }
    }
  }
}
