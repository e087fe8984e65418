import ByzNumerics
import ByzProtocol
import ByzTopology

/// Whether the global model is good for one site, judged only by the files of that site's own nodes.
package struct SiteVerdict {
  package struct Worker {
    package let id: NodeID
    /// The final model on its validation data; nil if that was not measured.
    package let global: Validation?
    /// The model of the same training without other sites; nil unless that was requested.
    package let alone: Validation?
    /// The step of the last model that it has validated while it ran.
    package let lastValidatedStep: Int?
    /// The median of the servers' counts, which f of them cannot move outside of the honest ones.
    package let momentums: MomentumCounts?
    /// Its weight in the rule, divided by the median worker's; nil unless the site's own servers have measured that.
    package let relativeWeight: Double?
    package let classNames: ClassNames
    let requirements: [Requirement]

    package var checks: ModelChecks? {
      global.map { ModelChecks(global: $0, alone: alone, names: classNames, requirements: requirements) }
    }
  }

  package let site: String
  package let workers: [Worker]
  package let isPrivate: Bool

  /// Nil unless `directory` belongs to one site, and the run has completed.
  package init?(of topology: Topology, in directory: RunDirectory, summary: RunSummary) {
    guard summary.outcome == .completed, let site = directory.site, let nodes = try? topology.nodes(ofSite: site)
    else { return nil }
    self.init(site: site, nodes: nodes, of: topology, in: directory)
  }

  /// The verdict from the files of `nodes`, which have ended.
  package init(
    site: String, nodes: [NodeID], of topology: Topology, in directory: RunDirectory, requirements: [Requirement] = []
  ) {
    let servers = nodes.filter { $0.role == .server }.compactMap { directory.readSummary(of: $0, in: topology) }
    self.site = site
    isPrivate = topology.training.privacy != nil
    workers = nodes.filter { $0.role == .worker }.map { id in
      let results = directory.finalResults(of: id, in: topology)
      let momentums = directory.readSummary(of: id, in: topology)?.momentums
      return Worker(
        id: id, global: results.global, alone: results.alone,
        lastValidatedStep: directory.lastValidation(of: id, in: topology)?.ofOwnData?.step,
        momentums: momentums.flatMap { $0.steps > 0 && $0.isPossible(in: topology.training.steps) ? $0 : nil },
        relativeWeight: median(of: servers.compactMap { $0.relativeWeight(of: id) }),
        classNames: ClassNames(in: topology), requirements: requirements)
    }
  }

  /// The worst outcome among the workers that have validation data.
  package var outcome: VerdictOutcome {
    let validating = workers.filter { $0.global != nil || $0.lastValidatedStep != nil }
    return .worst(of: validating.map { $0.checks?.outcome ?? .notJudged })
  }
}

extension NodeSummary {
  fileprivate func relativeWeight(of worker: NodeID) -> Double? {
    guard let weights, let own = weights["\(worker)"], let usual = median(of: Array(weights.values)), usual > 0 else {
      return nil
    }
    return own / usual
  }
}
