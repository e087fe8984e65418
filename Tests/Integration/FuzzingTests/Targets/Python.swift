import ByzProtocol
import ByzSchema
import ByzSystem
import Foundation

@testable import ByzHistory
@testable import ByzModels
@testable import ByzPythonBridge
@testable import ByzRunStore
@testable import ByzTopology

extension FuzzTarget {
  /// A line that a user's program sends to its node: the description of its model, or an evaluation.
  ///
  /// An accepted description is written to the topology, and reading it there must give the same. With an accepted
  /// evaluation, the node's summary must be valid.
  static let python = FuzzTarget(
    name: "python",
    seeds: {
      [
        #"{"tensors": [["weight", [10, 784]], ["b: #", []]], "statistics": [["mean", [3]]], "#
          + #""loss": "mean", "moves": true}"#,
        #"{"tensors": [["w", [2]]], "statistics": [], "loss": "x"}"#, #"{"error": "what is wrong"}"#,
        #"{"loss": 0.4, "accuracy": 0.9, "metrics": {"top-5": 0.99, "worst": null}}"#,
      ].map { Array($0.utf8) }
    }
  ) { input in
    let line = Data(input)
    if let description: PythonDescription = try? PythonProcess.answer(in: line, of: "model.py") {
      try check(description)
    }
    if let answer: PythonEvaluator.Answer = try? PythonProcess.answer(in: line, of: "model.py") {
      if let evaluation = try? answer.evaluation(by: "model.py") { try check(evaluation) }
    }
  }

  private static func check(_ description: PythonDescription) throws {
    guard description.problem == nil else { return }
    try demand(description.dimension > 0, "the model has \(description.dimension) elements")
    let known = SampleRun.topology
    let topology = Topology(
      name: known.name, seed: known.seed,
      model: PythonModel(program: PythonProgram(.file("/model.py")), dataPath: "/data", description: description),
      training: known.training, quorums: known.quorums, rule: known.rule)
    do {
      let again = try Topology(yaml: topology.yaml, file: "again.yaml")
      try demand(
        again == topology && again.digest == topology.digest,
        "reading this topology gives another one:\n\(topology.yaml)")
    } catch let error as TopologyError {
      throw Finding(description: "\(error)\nfor the topology\n\(topology.yaml)")
    }
  }

  private static func check(_ evaluation: Evaluation) throws {
    let server = NodeID.server(0)
    var summary = NodeSummary(
      id: "\(server)", outcome: .interrupted, step: 1, startedAt: 0, dropped: [:], usage: [],
      seed: SampleRun.topology.seed, topologyDigest: SampleRun.topology.digestText, version: Version.current)
    summary.take(evaluation, step: 1)
    let objection = summary.objection(of: server, in: SampleRun.topology)
    try demand(objection == nil, "the node's summary is invalid: \(objection ?? "")")
  }
}
