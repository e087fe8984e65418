import ByzAdversary
import ByzFields
import ByzProtocol
import ByzSystem
import ByzWorkload
import Foundation

extension Topology {
  /// What a workload must know of the run and of `node`.
  ///
  /// - Parameters:
  ///   - node: the node.
  ///   - state: the directory in which a worker's program keeps its state; nil for none.
  ///   - common: examples that the nodes of a simulation share; nil for a real node.
  package func run(
    of node: NodeID, keepingIn state: String? = nil, sharing common: CommonExamples? = nil
  ) -> WorkloadRun {
    let work = GradientPlan(training, on: model)
    var run = WorkloadRun(
      seed: seed, workers: quorums.workers.indexLimit, batch: training.batch, dataPath: nodes[node]?.dataPath,
      localSteps: work.gradientsPerCall, steps: work.calls * training.steps,
      threads: max(1, HostLimits.current.processors / neighbours(of: node).count),
      state: state.map { WorkloadRun.StateDirectory(path: $0, every: work.calls * settings.checkpointEvery) },
      common: common
    )
    run.validation = ValidationSchedule(
      every: training.evaluateEvery, steps: training.steps + 1, gradientsPerStep: work.calls)
    run.balance = training.balance
    run.usesAllExamples = faults[node]?.usesAllExamples ?? false
    run.targetedPoison = targetedPoison
    run.isReproducible = common != nil && training.privacy == nil
    run.privacy = training.privacy.map { PrivateRun($0, name: name) }
    return run
  }

  /// Like `run(of:)`, for a gradient that is computed only to find errors.
  package func preflightRun(of node: NodeID) -> WorkloadRun {
    var run = run(of: node)
    run.privacy?.isTrial = true
    return run
  }

  /// The same run with the names that a described program finds in the data on this host, and the program's warnings.
  ///
  /// - Parameter nodes: the nodes whose data the program looks at.
  /// - Throws: an error in the program.
  package func surveyed(at nodes: [NodeID]) throws -> (topology: Topology, warnings: [String]) {
    let workers = nodes.filter { $0.role == .worker }
    let servers = nodes.filter { $0.role == .server }
    guard let model = model.python, !workers.isEmpty else { return (self, []) }
    let survey = try model.survey(
      workers: workers.map { ($0.index, run(of: $0)) }, servers: servers.map { run(of: $0) })
    return (computing(with: survey.model), survey.warnings)
  }

  /// The nodes that share a host with `node`, as far as the topology tells, and that node.
  package func neighbours(of node: NodeID) -> [NodeID] {
    quorums.nodeIDs.filter { $0 == node || nodes[$0]?.resolvedHost == nodes[node]?.resolvedHost }
  }

  /// The attack whose success servers measure; nil if no fault has a target. All such faults have the same one.
  public var targetedPoison: Poison? { faults.values.compactMap(\.poison).first(where: \.isTargeted) }

  /// Whether the model's tensors are known. Without them, the digest and the costs of a step are unknown.
  public var isDescribed: Bool { model.isDescribed }

  /// The same run with `model`, the result of `Workload.described(seed:)`.
  ///
  /// - Throws: errors in the combination of program and topology.
  public func described(by model: any Workload) throws -> Topology {
    if let problem = computing(with: model).privacyProblem {
      throw TopologyError(problems: ["training.privacy: \(problem)"])
    }
    if let problem = computing(with: model).balanceProblem {
      throw TopologyError(problems: ["training.balance: \(problem)"])
    }
    if let pull = training.mode.pull, !pull.isCertified,
      model.hasOwnOptimizer || (model.usesStatistics && quorums.servers.byzantine > 0)
    {
      let reason =
        model.hasOwnOptimizer
        ? "'filtered' checks models by the learning rate, which a program with its own optimizer does not use"
        : "'filtered' checks only trained tensors, and a Byzantine server could replace others, such as running means"
      throw TopologyError(problems: ["training.pull: \(reason); use certified"])
    }
    let unfit = faults.sorted { $0.key < $1.key }.compactMap { node, fault in
      FaultCatalogue.violation(of: fault, on: model.trainedTensors).map { "faults.\(node): \($0)" }
    }
    if !unfit.isEmpty { throw TopologyError(problems: unfit) }
    if let problem = computing(with: model).programProblem { throw TopologyError(problems: [problem]) }
    if let problem = computing(with: model).bestMetricProblem { throw TopologyError(problems: [problem]) }
    try check(model.loop)
    if computing(with: model).simulatedLoop.mayEndEarly, let violation = quorums.violationAfterLeaving(under: rule) {
      throw TopologyError(problems: [
        "training.aggregation: workers may leave this run, and \(violation); add workers, or choose another rule"
      ])
    }
    return computing(with: model)
  }

  /// Checks that the faults and the processes of this run are possible with `loop`.
  private func check(_ loop: TrainingLoop) throws {
    let poisoning = faults.sorted { $0.key < $1.key }.flatMap { node, fault in
      fault.parts.filter { $0.poison != nil && loop.drawsOwnBatches }.map {
        "faults.\(node): \($0.name) needs a program that calls byzsgd.train: byzsgd.join leaves the examples to the "
          + "program"
      }
    }
    let shared = "model.process: a program that calls byzsgd.join needs a process for each worker; leave it out"
    let problems = poisoning + (loop.needsOwnProcess && model.python?.isShared == true ? [shared] : [])
    if !problems.isEmpty { throw TopologyError(problems: problems) }
  }
}
