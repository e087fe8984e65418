import ByzProtocol
import ByzSystem
import ByzTopology
import Foundation

/// What a site has measured on a worker's validation data after its nodes had ended.
///
/// The numbers have no noise. So they lie beside the site's secret in `NodeFile.programState`, which no command copies
/// to another host, and they are in no summary.
package struct LocalResults: Codable {
  /// The final model, if the worker has not validated it: in a private run, or since it has missed the end.
  package var joint: Validation?
  /// The same training without other sites.
  package var alone: Validation?
}

extension RunDirectory {
  private func localResultsFile(of worker: NodeID) -> String { "\(programState(of: worker))/verdict.json" }

  /// Without impossible results, and without those from before the run was made longer.
  private func localResults(of worker: NodeID, in topology: Topology) -> LocalResults {
    let data = read(localResultsFile(of: worker), atMost: 1 << 16)
    let found = data.flatMap { try? JSON.value(LocalResults.self, in: $0) }
    func current(_ result: Validation?) -> Validation? {
      result.flatMap { $0.isPossible && $0.step == topology.training.steps ? $0 : nil }
    }
    return LocalResults(joint: current(found?.joint), alone: current(found?.alone))
  }

  /// All that is known of the final model on the data of `worker`, whether it was measured in the run or after it.
  package func finalResults(of worker: NodeID, in topology: Topology) -> LocalResults {
    var results = localResults(of: worker, in: topology)
    // An earlier model says nothing about the final one: attackers can wait for the last steps.
    if let last = lastValidation(of: worker, in: topology), last.step == topology.training.steps {
      results.joint = last
    }
    return results
  }

  /// A sentence for each worker among `nodes` by whose files the final model is poor.
  package func poorVerdicts(of nodes: [NodeID], in topology: Topology) -> [String] {
    nodes.filter { $0.role == .worker }.compactMap { worker in
      let results = finalResults(of: worker, in: topology)
      let checks = results.joint.map { ModelChecks(joint: $0, alone: results.alone, names: ClassNames(in: topology)) }
      return checks?.findings.first.map { "the final model is POOR on the validation data of \(worker): it \($0)" }
    }
  }

  package func updateLocalResults(
    of worker: NodeID, in topology: Topology, _ change: (inout LocalResults) -> Void
  ) throws {
    var results = localResults(of: worker, in: topology)
    change(&results)
    try makeDirectory(of: worker)
    _ = try makeProgramState(of: worker, isKept: true)
    try JSON.write(results, to: localResultsFile(of: worker))
  }
}
