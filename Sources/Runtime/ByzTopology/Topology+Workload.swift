import ByzAdversary
import ByzModels
import ByzProtocol
import ByzPythonBridge
import ByzSchema

extension Topology {
  /// The nodes that share a host with `node`, as far as the topology tells, and that node.
  package func neighbours(of node: NodeID) -> [NodeID] {
    quorums.nodeIDs.filter { $0 == node || nodes[$0]?.resolvedHost == nodes[node]?.resolvedHost }
  }

  /// The attack whose success servers measure; nil if no fault has a target. All such faults have the same one.
  package var targetedPoison: Poison? { faults.values.compactMap(\.poison).first(where: \.isTargeted) }

  /// Whether the model's tensors are known. Without them, the digest and the costs of a step are unknown.
  package var isDescribed: Bool { model.isDescribed }

  /// Why a synchronous run cannot check this model; nil if it can, and in other protocols.
  var filterProblem: String? {
    let isAdaptive = training.momentum?.form.isAdaptive == true
    guard isSynchronous, model.hasOwnOptimizer || isAdaptive || model.usesStatistics else { return nil }
    let reason =
      if model.hasOwnOptimizer {
        "check models by the learning rate, which a program with its own optimizer does not use"
      } else if isAdaptive {
        "expect a step to be as long as the learning rate times a momentum, and those of Adam and Yogi are not"
      } else {
        "check only trained tensors, and this model also has others, such as running means"
      }
    return "the filters of a synchronous run \(reason); use protocol: agreed"
  }

  /// The same run with `model`, the result of `Workload.described(seed:)`.
  ///
  /// - Throws: errors in the combination of program and topology.
  package func described(by model: any Workload) throws -> Topology {
    let described = computing(with: model)
    if let problem = described.privacyProblem { throw TopologyError(problems: ["training.privacy: \(problem)"]) }
    if let problem = described.balanceProblem {
      throw TopologyError(problems: ["training.\(balanceKey): \(problem)"])
    }
    if let problem = described.filterProblem { throw TopologyError(problems: ["protocol: \(problem)"]) }
    let unfit = faults.sorted { $0.key < $1.key }.compactMap { node, fault -> String? in
      let tooLate = described.knowsSteps ? FaultCatalogue.violation(of: fault, inRunOf: training.steps) : nil
      return (tooLate ?? FaultCatalogue.violation(of: fault, on: model.trainedTensors)).map { "faults.\(node): \($0)" }
    }
    if !unfit.isEmpty { throw TopologyError(problems: unfit) }
    if let problem = described.programProblem ?? described.bestMetricProblem {
      throw TopologyError(problems: [problem])
    }
    try check(model.loop)
    if described.simulatedLoop.mayEndEarly, let violation = quorums.violationAfterLeaving(under: rule) {
      throw TopologyError(problems: [
        "training.aggregation: workers may leave this run, and \(violation); add workers, or choose another rule"
      ])
    }
    return described
  }

  /// Checks that the faults of this run are possible with `loop`.
  private func check(_ loop: TrainingLoop) throws {
    let problems = faults.sorted { $0.key < $1.key }.flatMap { node, fault in
      fault.parts.filter { $0.poison != nil && loop.drawsOwnBatches }.map {
        "faults.\(node): \($0.name) needs a program that calls byzsgd.train: "
          + (model.hasOwnRounds
            ? "only the Flower app knows its examples" : "byzsgd.join leaves the examples to the program")
      }
    }
    if !problems.isEmpty { throw TopologyError(problems: problems) }
  }
}
