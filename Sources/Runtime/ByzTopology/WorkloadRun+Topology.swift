import ByzAdversary
import ByzAggregation
import ByzModels
import ByzProtocol
import ByzSystem

extension WorkloadRun {
  /// What a workload must know of the run and of `node`, which gets its share of this host's processors.
  ///
  /// - Parameters:
  ///   - state: the directory in which a worker's program keeps its state; nil for none.
  ///   - common: examples that the nodes of a simulation share; nil for a real node.
  package init(
    of node: NodeID, in topology: Topology, keepingIn state: String? = nil, sharing common: CommonExamples? = nil
  ) {
    let training = topology.training
    let work = GradientPlan(training, on: topology.model)
    self.init(
      seed: topology.seed, workers: topology.quorums.workers.indexLimit, batch: training.batch,
      dataPath: topology.nodes[node]?.dataPath, localSteps: work.gradientsPerCall, steps: work.calls * training.steps,
      threads: max(1, HostLimits.current.processors / topology.neighbours(of: node).count),
      state: state.map { StateDirectory(path: $0, every: work.calls * topology.settings.checkpointEvery) },
      common: common)
    validation = ValidationSchedule(
      every: training.evaluateEvery, steps: training.steps + 1, gradientsPerStep: work.calls)
    validation?.extraStep = topology.initialValidationStep
    self.training = training
    let disclosures = topology.disclosures
    if topology.comparesData {
      misfitGradient = disclosures.contains(.misfits) ? work.calls * training.misfitStep : .max
    }
    disclosesSizes = disclosures.contains(.inputSizes)
    isWeighted = topology.rule.isWeighted && disclosures.contains(.exampleCount)
    usesAllExamples = topology.faults[node]?.usesAllExamples ?? false
    targetedPoison = topology.targetedPoison
    // The result of a simulation must not depend on the speed of its host.
    stepLimitMilliseconds = common == nil ? topology.stepLimitMilliseconds(of: node) : nil
    isReproducible = common != nil && training.privacy == nil
    // A proposer must not get a second budget for a site's data by giving that site a second worker.
    let neighbours = topology.neighbours(of: node).filter {
      $0 != node && (topology.nodes[node]?.resolvedSite == nil || topology.nodes[$0]?.dataPath != dataPath)
    }.map(\.description)
    privacy = training.privacy.map { PrivateRun($0, name: topology.name, neighbours: neighbours) }
  }

  /// Like `init(of:in:)`, for a gradient that is computed only to find errors.
  package init(preflightOf node: NodeID, in topology: Topology) {
    self.init(of: node, in: topology)
    privacy?.isTrial = true
  }
}
