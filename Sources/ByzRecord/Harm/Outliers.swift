import ByzMetrics
import ByzNumerics
import ByzProtocol
import ByzPython
import ByzText
import ByzTopology
import ByzWorkload

/// The nodes of a run that differ from the others, according to the median of other nodes' observations.
package struct Outliers {
  /// The servers whose models were far from the median model. Distances are divided by that model's norm.
  package let servers: [(id: NodeID, distance: Double)]
  /// The largest distance of another server.
  package let usualDistance: Double
  package let workers: [Underuse]
  /// Further nodes from which nothing arrived in time.
  package let silent: [NodeID]
  /// The nodes whose injected faults have forged vectors.
  package let attackers: [NodeID]
  private let run: RunHistory
  private let summaries: [RunSummary.Node]
  private let lost: Set<NodeID>
  private let isModelUseless: Bool

  /// Nil until servers have reported a step.
  ///
  /// - Parameters:
  ///   - summaries: those of the workers, as far as they are known.
  ///   - lost: the nodes that did not reach the end.
  ///   - incidents: if they cover much of the run, a node's absence needs no other explanation.
  ///   - isModelUseless: if so, any worker may stand out, and that says nothing about its data.
  init?(
    of run: RunHistory, summaries: [RunSummary.Node], lost: Set<NodeID>, incidents: [Period] = [], isModelUseless: Bool
  ) {
    let observations = run.observations(with: summaries)
    if observations.isEmpty { return nil }
    let away = incidents.absences.filter {
      $1.reduce(0) { $0 + Double($1.lastStep - $1.firstStep) } > Double(run.step) / 3
    }.keys
    let underused = observations.compactMap { Underuse(of: $0.worker, $0.seen) }
      .filter { !$0.wasAbsent || !away.contains($0.worker) }
    let silentWorkers = observations.filter { $0.seen.inTime == 0 }.map { $0.worker }
    let distances = run.serverDistances
    // Ten times the median server's distance, and at least a hundredth of the model's norm.
    let maxDistance = max(10 * (median(of: distances.map { $0.distance }) ?? 0), 0.01)
    self.run = run
    self.summaries = summaries
    self.lost = lost
    self.isModelUseless = isModelUseless
    servers = distances.filter { $0.distance > maxDistance }
    usualDistance = distances.map { $0.distance }.filter { $0 <= maxDistance }.max() ?? 0
    workers = underused
    let explained = Set(distances.map { $0.id } + underused.map(\.worker)).union(away)
    silent = (run.topology.quorums.serverIDs + silentWorkers).filter { !explained.contains($0) }
    attackers = run.topology.faults.filter { $0.value.forgesVectors(by: run.step) }.map(\.key)
  }

  private var outlying: [NodeID] { servers.map { $0.id } + workers.map(\.worker) }

  /// The injected faults of the nodes that stand out or are silent.
  package var faults: [(fault: String, nodes: [NodeID])] { run.topology.nodesByFault(among: outlying + silent) }

  /// The nodes that stand out although they have no injected fault.
  package var honest: [NodeID] { outlying.filter { run.topology.faults[$0] == nil } }

  package var hiddenAttackers: [NodeID] { Array(Set(attackers).subtracting(outlying + silent)) }

  /// The findings that deserve a warning: not those about attackers, lost workers and workers of other sites.
  private var unexpected: [Underuse] {
    workers.filter {
      run.topology.faults[$0.worker] == nil && run.nodes[$0.worker] != nil && !lost.contains($0.worker)
    }
  }
}

// MARK: - Messages

// Attackers can cause all of these findings, also about honest workers. So no text may advise a weaker defence, such as
// another rule or a lower f.
extension Outliers {
  /// The summary's warnings: one for each worker, and the advice for all that the rule has filtered out.
  var warnings: [String] {
    let findings = unexpected.map(sentence)
    guard let advice else { return findings }
    return findings + ["\(advice); \(run.attackAsCause ?? explanation)"]
  }

  /// A finding with the causes that the records support, each with its remedy.
  package func sentence(about finding: Underuse) -> String {
    ([finding.sentence] + causes(of: finding)).joined(separator: "; ")
  }

  /// All of these are the worker's own claims.
  private func causes(of finding: Underuse) -> [String] {
    guard finding.isFiltered, !finding.isOpposed, !attackers.contains(finding.worker),
      let worker = summaries.first(where: { $0.id == "\(finding.worker)" })
    else { return [] }
    var causes = [SiteSizes(of: summaries, in: run.topology)?.cause(ofUnderused: finding.worker)].compactMap(\.self)
    if let work = worker.work, work < Self.minWork {
      causes.append(
        "it reports only \(percent(work)) of the full work, which adds noise: give it a faster host, or raise "
          + "quorum.grace_share")
    }
    if worker.restarts > 0 {
      causes.append("it was restarted, after which its momentum or optimizer may differ: avoid such restarts")
    }
    return causes
  }

  /// Below this share of the work, a worker's gradients are noticeably noisier than the others'.
  private static let minWork = 0.75

  /// Whether classes are a likely cause. The records do not have a site's classes, which are private. So for own data,
  /// they count unless the sizes have earned a warning.
  private var mayClassesDiffer: Bool {
    switch run.topology.partition.kind {
    case .dirichlet, .classes: return true
    case .sizes: return false
    case .equal where run.topology.model.python == nil: return false
    case .equal, .own:
      let hasClasses = !run.evaluations(\.accuracy).isEmpty || summaries.contains { $0.validation?.accuracy != nil }
      return hasClasses && SiteSizes(of: summaries, in: run.topology)?.warnings.isEmpty != false
    }
  }

  /// Why a node without an injected fault may stand out.
  package var explanation: String {
    if isModelUseless && attackers.isEmpty { return "with a useless model, honest nodes can stand out, too" }
    if !attackers.isEmpty {
      return "the injected attack can make honest nodes stand out, as can other data or a slow host"
    }
    let filtered = unexpected.filter(\.isFiltered)
    let isExplained = servers.isEmpty && !filtered.isEmpty && filtered.allSatisfy { !causes(of: $0).isEmpty }
    return isExplained
      ? "the causes above are the workers' own claims, and attackers can make honest nodes stand out, too"
      : "an attacker, other data and a broken host look the same, and attackers can make honest nodes stand out"
  }

  /// What it means for the model that the rule has filtered out honest workers; nil if it has not.
  package var advice: String? {
    let names = unexpected.filter(\.isFiltered).map { "\($0.worker)" }
    if names.isEmpty || isModelUseless { return nil }
    let harm =
      "the model may not have learned what only the data of \(shortList(names)) contain, such as a rare class or "
      + "category, so measure it on these data"
    guard attackers.isEmpty, mayClassesDiffer, let remedy = run.topology.balanceAdvice else { return harm }
    return "\(harm); if sites see their classes with different frequencies, \(remedy)"
  }
}

// MARK: - Observations

extension RunHistory {
  /// The medians of the honest servers' reports in the whole run, for each worker that has some.
  fileprivate func observations(with summaries: [RunSummary.Node]) -> [(worker: NodeID, seen: Underuse.Observation)] {
    let shares = momentumShares
    let known = shares.compactMap(\.self)
    let usualInTime = median(of: known.map(\.arrived)) ?? 0
    let usualUsed = median(of: known.filter { $0.arrived > 0 }.map { $0.used / $0.arrived }) ?? 0
    // One site's summary lacks the other workers, and so the median weight.
    let usualWeight = summaries.count == shares.count ? median(of: summaries.compactMap(\.weight)) ?? 0 : 0
    let usualCosine = median(of: summaries.compactMap { $0.deviation?.cosine }) ?? 0
    var observations: [(worker: NodeID, seen: Underuse.Observation)] = []
    for (position, worker) in topology.quorums.workerIDs.enumerated() {
      guard let share = shares[position] else { continue }
      let joinedAt = nodes[worker]?.joinedAt ?? 0
      let times: [[NodeHistory.StepTime]] = honestServers.map { server in
        server.history.times.values.compactMap { $0.key >= joinedAt ? $0.value[position] : nil }
      }
      func seconds(_ time: (NodeHistory.StepTime) -> Double) -> Double {
        median(of: times.compactMap { median(of: $0.map(time)) }) ?? 0
      }
      let name = worker.description
      let summary = summaries.first { $0.id == name }
      let weight: Double? = usualWeight > 0 ? summary?.weight : nil
      let seen = Underuse.Observation(
        steps: share.steps, inTime: share.arrived, usualInTime: usualInTime,
        used: share.arrived > 0 ? share.used / share.arrived : 0, usualUsed: usualUsed, needed: seconds(\.needed),
        allowed: seconds(\.allowed), weight: weight.map { $0 / usualWeight }, deviation: summary?.deviation,
        workers: known.count, usualCosine: usualCosine)
      observations.append((worker: worker, seen: seen))
    }
    return observations
  }

  /// For each server whose models the honest workers have seen: their median distance from the median model.
  fileprivate var serverDistances: [(id: NodeID, distance: Double)] {
    topology.quorums.serverIDs.enumerated().compactMap { position, server -> (id: NodeID, distance: Double)? in
      let joinedAt = nodes[server]?.joinedAt ?? 0
      let distances = honestWorkers.compactMap { worker -> Double? in
        let own = worker.history.distances.values.filter { $0.key >= joinedAt }
        // Untrusted numbers may be infinite or NaN.
        return median(of: own.values.map { Double($0[position]) }.filter(\.isFinite))
      }
      return median(of: distances).map { (id: server, distance: $0) }
    }
  }
}
