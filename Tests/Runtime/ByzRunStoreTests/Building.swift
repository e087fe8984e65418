import ByzProtocol
import ByzTopology

@testable import ByzHistory
@testable import ByzRunStore

/// The summary of the run in `directory`, which all nodes but `lost` have completed.
func build(
  _ topology: Topology, in directory: RunDirectory, launchedAt: Double, lost: Set<NodeID> = []
) -> RunSummary {
  let parts = topology.quorums.nodeIDs.map { ($0, NodeOutcome(lost.contains($0) ? .lost(nil) : .completed)) }
  let finalModel = topology.tolerance(of: lost).mayCrash ? FinalModel.complete : .missing
  let result = RunResult(Dictionary(uniqueKeysWithValues: parts), finalModel: finalModel, in: topology)
  return SummaryBuilder(topology: topology, directory: directory, launchedAt: launchedAt, result: result).build()
}

/// A run of three steps, of which one server and one worker may be lost.
func shortRun() throws -> Topology {
  try Topology(
    yaml: """
      model: {analytic: quadratic, dimension: 4}
      training: {steps: 3}
      servers: {count: 5, byzantine: 1}
      workers: {count: 4, byzantine: 1}
      """, file: "test.yaml")
}
