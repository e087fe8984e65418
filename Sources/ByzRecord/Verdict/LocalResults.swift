import ByzProtocol
import ByzSystem
import ByzText
import ByzTopology
import Foundation

/// What a site has measured on a worker's validation data after its nodes had ended.
///
/// The numbers have no noise. So no command copies their file to another host, and they are in no summary.
package struct LocalResults: Codable {
  /// The final model on `namedData`, or if the worker has not validated it, as in a private run.
  package var global: Validation?
  /// The same training without other sites.
  package var alone: Validation?
  /// The absolute path of the data, if the user has named them in place of those of the run.
  package let namedData: String?
  /// Of the final model. A directory can get the files of a repeated run, with the same steps and another model.
  fileprivate var modelHash: String?

  package init(global: Validation? = nil, alone: Validation? = nil, namedData: String? = nil) {
    self.global = global
    self.alone = alone
    self.namedData = namedData
  }
}

extension RunDirectory {
  /// Whether the program of `worker` has saved a state here, which has its local layers. See `state_files.py`.
  package func hasSavedState(of worker: NodeID) -> Bool {
    let files = (try? FileManager.default.contentsOfDirectory(atPath: programState(of: worker))) ?? []
    return files.contains { ["state-", "recent-", "final-"].contains(where: $0.hasPrefix) }
  }

  /// Nil if the site of `worker` has no model.
  private func modelHash(of worker: NodeID, in topology: Topology) -> String? {
    let nodes = (try? topology.nodes(ofSite: topology.nodes[worker]?.resolvedSite)) ?? []
    guard let model = try? lastModel(of: [worker] + nodes, in: topology) else { return nil }
    return topology.hash(ofModel: model.parameters)
  }

  /// Without impossible results, and without those of another model or step.
  private func localResults(of worker: NodeID, in topology: Topology) -> LocalResults {
    let data = read(path(of: .localResults, worker), atMost: NodeFile.localResults.limit(in: topology))
    guard let data, let found = try? JSON.value(LocalResults.self, in: data),
      found.modelHash == modelHash(of: worker, in: topology)
    else { return LocalResults() }
    func current(_ result: Validation?) -> Validation? {
      result.flatMap { $0.isPossible && $0.step == topology.training.steps ? $0 : nil }
    }
    return LocalResults(global: current(found.global), alone: current(found.alone), namedData: found.namedData)
  }

  /// All that is known of the final model on the data of `worker`, whether it was measured in the run or after it.
  package func finalResults(of worker: NodeID, in topology: Topology) -> LocalResults {
    var results = localResults(of: worker, in: topology)
    if results.namedData != nil { return results }
    // An earlier model says nothing about the final one: attackers can wait for the last steps.
    if let last = lastValidation(of: worker, in: topology)?.ofOwnData, last.step == topology.training.steps {
      results.global = last
    }
    return results
  }

  /// A sentence for each worker among `nodes` by whose files the final model is poor.
  package func poorVerdicts(of nodes: [NodeID], in topology: Topology) -> [String] {
    nodes.filter { $0.role == .worker }.compactMap { worker in
      let results = finalResults(of: worker, in: topology)
      let checks = results.global.map { ModelChecks(global: $0, alone: results.alone, names: ClassNames(in: topology)) }
      return checks?.findings.first.map { "the final model is POOR on the validation data of \(worker): it \($0)" }
    }
  }

  package func updateLocalResults(
    of worker: NodeID, in topology: Topology, _ change: (inout LocalResults) -> Void
  ) throws {
    var results = localResults(of: worker, in: topology)
    change(&results)
    results.modelHash = modelHash(of: worker, in: topology)
    try makeDirectory(of: worker)
    try JSON.write(results, to: path(of: .localResults, worker))
    chmod(path(of: .localResults, worker), 0o600)
  }
}
