import ByzMetrics
import ByzNumerics
import ByzProtocol
import ByzTopology
import ByzWorkload
import Foundation
import Synchronization

/// A server's `checkpoint.keep_best` best models, by its own evaluations. The last step's model is never among them,
/// since its checkpoint has it. A model stays when the run goes back behind its step. If the step is repeated, the
/// better model stays, so that attackers cannot destroy it by a short rollback.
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

  private let server: NodeID
  private let topology: Topology
  private let directory: RunDirectory
  private let entries: Mutex<[Entry]>
  private let writing = Mutex(())

  /// Continues with the models that earlier processes of `server` have written.
  package init(of server: NodeID, in topology: Topology, directory: RunDirectory) {
    self.server = server
    self.topology = topology
    self.directory = directory
    let steps = directory.steps(of: .best, server, in: topology)
    let costs = steps.isEmpty ? [:] : directory.costs(of: server, in: topology)
    entries = Mutex(steps.map { Entry(step: $0, cost: costs[$0] ?? .infinity) })
  }

  /// Keeps `model` if it is among the best. Of equally good models, it keeps the later one.
  package func note(_ result: Evaluation, of model: Vector, step: Int) {
    let training = topology.training
    let maxCount = topology.settings.keptBestModels
    // A step without a line in the metrics could not be ranked.
    guard maxCount > 0, step < training.steps, training.keepsEvaluation(of: step),
      let cost = training.bestBy.cost(accuracy: result.accuracy, loss: result.loss, metrics: result.metrics)
    else { return }
    entries.withLock { entries in
      guard !entries.contains(where: { $0.step == step && $0.cost < cost }) else { return }
      let all = entries.filter { $0.step != step } + [Entry(step: step, cost: cost, model: model)]
      entries = Array(all.sorted { ($0.cost, $1.step) < ($1.cost, $0.step) }.prefix(maxCount))
    }
  }

  /// Deletes the files of displaced models, and then writes new ones, each atomically.
  ///
  /// - Throws: what the disk refuses. The next call tries again.
  package func write() throws {
    try writing.withLock { _ in
      let wanted = entries.withLock { $0 }
      directory.removeFiles(of: .best, server, in: topology, keeping: Set(wanted.map(\.step)))
      for entry in wanted {
        guard let model = entry.model else { continue }
        var notes = directory.notes(of: server, step: entry.step, in: topology)
        notes[topology.training.bestBy.noteKey] = "\(entry.cost)"
        try Safetensors.write(
          [Safetensors.TensorGroup(vector: model, tensors: topology.model.tensors)],
          notes: notes,
          to: directory.path(of: .best, server, step: entry.step))
        entries.withLock { entries in
          if let index = entries.firstIndex(where: { $0.id == entry.id }) { entries[index].model = nil }
        }
      }
    }
  }
}
