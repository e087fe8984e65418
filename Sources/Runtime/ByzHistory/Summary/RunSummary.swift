import ByzRunStore
import ByzAdversary
import ByzMetrics
import ByzModels
import ByzNumerics
import ByzProtocol
import ByzSystem
import ByzText
import ByzTopology
import Foundation

/// The summary of a whole run, computed from the files of its nodes.
package struct RunSummary: Codable, Sendable {
  /// The results of one node. Fields that do not apply to its role are nil.
  package struct Node: Codable, Sendable {
    package var id: String
    package var honest: Bool
    package var fault: String?
    package var step: Int
    /// The number of restarts.
    package var restarts: Int
    package var accuracy: Double?
    package var loss: Double?
    /// The fraction of steps in which its vector arrived in time. For a server, this is the mean over the honest
    /// workers; for a worker, the median over the honest servers.
    package var arrived: Double?
    /// Its mean weight over all steps, with 0 for those without its momentum; the median over the honest servers.
    package var selected: Double?
    /// What a faulty worker knew when it forged momentums; nil for other faults.
    package var forged: NodeSummary.Forgeries?
    /// The number of steps with a non-finite loss or gradient; nil for none.
    package var nonfinite: Int?
    /// The number of its examples that cannot be used.
    package var unusableExamples: Int?
    /// How often its program has reset the optimizer.
    package var resets: Int?
    /// Private runs only: the privacy budget that it has spent on the run, at the topology's delta.
    package var epsilon: Double?
    /// Synchronous runs only: steps by source of the model, and rejected models by server and reason.
    package var pulled: [String: Int]?
    package var rejected: [String: [String: NodeSummary.Rejections]]?
    /// Its last evaluation of the global model on its own data.
    package var validation: Validation?
    /// The mean weight in the aggregation rule, from 0 to 1, of the worker's momentums that arrived in time.
    package var weight: Double?
    /// How a worker's momentums differ from the others' in a sample of the steps; nil if it had none there.
    package var deviation: Deviation?
    /// The number of training examples that a worker says it has; nil if that is unknown or private.
    package var trainingExamples: Int?
    /// The epsilon of all runs in a private worker's ledger; nil at other sites.
    package var ledgerEpsilon: Double?
    /// Whether the worker has adjusted its labels in the end; nil at other sites, and without `Balance.adjusted`.
    package var labels: LabelStatus?
  }

  package struct Memory: Codable, Sendable {
    /// The resident set size (RSS), including shared libraries.
    package var residentBytes: Int
    /// The proportional set size (PSS), which divides each shared page among its processes.
    package var proportionalBytes: Int
  }

  package var name: String
  /// The site that this summary is limited to; nil for the whole run. If set, all fields cover only that site's nodes.
  package var site: String? = nil
  package var outcome: Outcome
  /// Why the run did not complete, in sentences.
  package var reasons: [String]
  /// Missing protection, ignored fields, faults beyond the bounds, and the warnings of programs, in sentences.
  package var warnings: [String]
  /// Unusual measurements of the model and of the nodes, including those with an injected fault.
  package var findings: [Finding] = []
  /// The step of the slowest honest server that was not lost; if the run did not complete, the median, since some
  /// servers may have been restarting. At a site without running servers, workers take their place.
  package var steps: Int
  /// The seconds from the first to the last step of the server that determines `steps`, since its last start. In a
  /// simulated run, this is virtual time.
  package var seconds: Double?
  /// The number of steps in `seconds`, if the server was restarted or the run resumed; otherwise nil.
  package var timedSteps: Int? = nil
  /// The wall-clock duration of a simulated run.
  package var realSeconds: Double? = nil
  /// The speed of the server that determines `steps`.
  package var stepsPerSecond: Double?
  /// Seconds from the launch until every honest server had completed a step.
  package var secondsToFirstStep: Double?
  /// The final accuracy on the whole test set, as the median over the honest servers; nil for models without classes.
  package var accuracy: Double?
  /// The median of the honest servers' highest accuracies.
  package var bestAccuracy: Double?
  /// The median loss of the honest servers, measured like `accuracy`.
  package var loss: Double?
  /// The medians of the user's metrics, by name.
  package var metrics: [String: Double]?
  /// The names of the classes, in the order of their numbers; nil if the program does not name them.
  package var classes: [String]? = nil
  /// The step whose model `byzsgd export --best` writes; nil if no evaluated step has enough models.
  package var best: RankedStep? = nil
  /// The largest Euclidean distance between two honest servers' final models, divided by their mean norm.
  package var modelSpread: Double?
  /// Statistics of the agreement on inputs; nil if it is off.
  package var agreement: AgreementSummary? = nil
  /// The number of steps in which the rule had fewer than 3 f_w + 1 momentums; nil for none.
  package var stepsWithFewInputs: Int? = nil
  /// For each node, the seconds that servers waited for it after most others had answered; nil if they never did.
  package var waited: [String: Double]? = nil
  package var servers: [Node]
  package var workers: [Node]
  /// Nodes that did not reach the end.
  package var lost: [String]
  /// Nodes that lacked the final model when the run was completed, and may still get it; nil for none.
  package var late: [String]? = nil
  /// The nodes proven to have equivocated; nil if vectors are not signed.
  package var convicted: [Conviction]? = nil
  /// What restarts have cost the run; nil if it has neither begun a new generation nor repeated a step.
  package var recovery: Recovery? = nil
  /// When nodes were paused, unreachable, restarting or otherwise in trouble, in chronological order; nil if none was.
  package var incidents: [Period]? = nil
  /// The periods in which the launcher could not reach hosts; nil if there were none, or there was no launcher.
  package var outages: [Outage]? = nil
  /// The messages that all honest nodes have sent, by kind.
  package var messagesSent: [String: Int]
  package var bytesSent: [String: Int]
  /// The number of models per step that all servers, including faulty ones, sent to workers and lagging servers.
  package var modelsPerStep: Double?
  /// Synchronous runs only: the shares of the honest workers' steps by source of the model (`ModelSource`).
  package var pulled: [String: Double]?
  /// The messages that all honest nodes have dropped, by peer and reason.
  package var messagesDropped: [String: [String: Int]]
  /// Memory of the largest honest node of each role after the last step; empty for a simulated run.
  package var memory: [String: Memory]
  /// CPU time per step: of the costliest honest `server` and `worker`, and of all nodes (`all`).
  package var cpuSecondsPerStep: [String: CPUTime]
  package var seed: UInt64
  package var topologyDigest: String
  package var version: String
  /// A hash of all events of a simulated run; nil for a real one.
  package var traceDigest: String? = nil
}

extension RunSummary {
  /// Whether the counts are in a range that is safe to sum. An untrusted summary may contain any values.
  fileprivate var hasCounts: Bool {
    let rejections = workers.flatMap { ($0.rejected ?? [:]).values.flatMap(\.values) }.map(\.models)
    let forgeries = workers.compactMap(\.forged).flatMap { [$0.overheard, $0.estimated] }
    return ([steps] + rejections + forgeries + messagesSent.values + bytesSent.values).allSatisfy(Bounds.isCount)
  }
}

extension RunDirectory {
  /// Determines how the run ended, and writes its summary.
  ///
  /// - Parameters:
  ///   - launchedAt: when the nodes were started, by the clock of their summaries; nil if unknown.
  ///   - outages: the periods in which the launcher could not reach hosts.
  ///   - late: nodes that still run, and have no result yet.
  ///   - violations: violated invariants, in sentences.
  ///   - traceDigest: the hash of a simulated run's events.
  ///   - realSeconds: the wall-clock duration of a simulated run.
  ///   - convicted: the nodes that equivocated in a simulated run, which has no real signatures.
  package func summarize(
    _ topology: Topology, launchedAt: Double? = nil, outages: [Outage] = [], late: [NodeID] = [],
    violations: [String] = [], traceDigest: String? = nil, realSeconds: Double? = nil, convicted: [Conviction]? = nil
  ) throws -> RunSummary {
    let nodeOutcomes = Dictionary(
      uniqueKeysWithValues: ownNodes(in: topology).map { ($0, nodeOutcome(of: $0, in: topology)) })
    let finalModel = finalModel(given: nodeOutcomes, in: topology, isSimulated: traceDigest != nil)
    let convicted = convicted ?? convictions(in: topology)
    let blockages = finalModel == .missing ? convicted.blockages(in: topology) : []
    let result =
      site != nil
      ? RunResult(ofSite: nodeOutcomes, finalModel: finalModel, in: topology)
      : RunResult(nodeOutcomes, finalModel: finalModel, violations: violations + blockages, in: topology)
    var summary = SummaryBuilder(
      topology: topology, directory: self, launchedAt: launchedAt, result: result, late: late
    ).build()
    summary.outages = outages.isEmpty ? nil : outages
    summary.site = site
    summary.classes = topology.classNames.isEmpty ? nil : topology.classNames
    summary.traceDigest = traceDigest
    addBestStep(to: &summary, in: topology)
    summary.realSeconds = realSeconds
    if topology.areVectorsSigned { summary.convicted = convicted }
    try makingRoom(for: topology.quorums.serverIDs[0], in: topology) { try JSON.write(summary, to: self.summary) }
    return summary
  }

  /// The run's summary; nil if there is none, or it cannot be read.
  package func readSummary() -> RunSummary? { try? findSummary() }

  /// The run's summary; nil if there is none.
  ///
  /// - Throws: if it cannot be read.
  package func findSummary() throws(ReadFailure) -> RunSummary? {
    let data: Data
    do {
      data = try open(summary).read(atMost: Self.maxBytes)
    } catch {
      if error.isMissing { return nil }
      throw error
    }
    guard let summary = try? JSON.value(RunSummary.self, in: data), summary.hasCounts else {
      throw ReadFailure("it is not a run's summary")
    }
    return summary
  }

  package func nodeOutcome(of node: NodeID, in topology: Topology) -> NodeOutcome {
    let nodeExit = readExit(of: node).flatMap { $0.isFinal ? $0 : nil }
    guard let summary = readSummary(of: node, in: topology) else {
      var metrics = metricsFollower(of: node, in: topology)
      metrics.update()
      // A full disk may have room only for the node's events.
      let damage = hasSummary(of: node) ? "\(Self.shown(summary(of: node))) is damaged, or of another run" : nil
      let error = readAccount(of: node, in: topology).periods.last?.error ?? damage
      var outcome = NodeOutcome(
        nodeExit == .stopped ? .interrupted(nil) : .lost(error ?? nodeExit.map { "it \($0)" }),
        restarts: metrics.processes.restarts)
      outcome.hasMadeAllSteps = metrics.step == topology.training.steps
      return outcome
    }
    let state: NodeOutcome.State =
      switch summary.outcome {
      case .completed: .completed
      case _ where nodeExit == .late: .lost("it \(NodeExit.late)")
      case .diverged: .diverged(summary.reason)
      case .interrupted: .interrupted(summary.reason)
      case .left: .left(summary.reason)
      case .stopped: .stopped(summary.reason)
      case .uncertified: .uncertified
      case .failed: .lost(summary.reason)
      }
    var outcome = NodeOutcome(state, restarts: summary.restarts, hasFailed: summary.outcome == .failed)
    outcome.isUnmoved = node.role == .server && summary.unmoved == true
    outcome.hasMadeAllSteps = summary.step == topology.training.steps
    return outcome
  }

}

struct SummaryBuilder {
  let topology: Topology
  let directory: RunDirectory
  let launchedAt: Double?
  let result: RunResult
  var late: [NodeID] = []

  /// With a common limit, a few nodes could push out the incidents of all others.
  private static func lastOfEachNode(in incidents: [Period]) -> [Period] {
    Dictionary(grouping: incidents, by: \.node).values.flatMap { $0.suffix(50) }.sorted {
      ($0.start, $0.node) < ($1.start, $1.node)
    }
  }

  func build() -> RunSummary {
    let recorded = RunHistory(of: topology, in: directory).updated()
    let summaries = recorded.nodes.keys.reduce(into: [NodeID: NodeSummary]()) {
      $0[$1] = directory.readSummary(of: $1, in: topology)
    }
    let history = recorded.completed(by: summaries)
    func histories(of nodes: some Sequence<NodeSummary>) -> [NodeHistory] {
      nodes.compactMap { NodeID($0.id).flatMap { history.nodes[$0] } }
    }
    let honest = summaries.filter { topology.isHonest($0.key) && !result.lost.contains($0.key) }
    // In the nodes' order, since the rounding of sums depends on it. What a site's server has measured before the run
    // went on without it says nothing of the run's model.
    let servers = topology.quorums.serverIDs.compactMap { honest[$0] }
      .filter { !history.isLedByWorkers || $0.outcome == .completed }
    let workers = topology.quorums.workerIDs.compactMap { honest[$0] }
    let foreign = Set(topology.quorums.nodeIDs).subtracting(history.nodes.keys)
    func isOwn(_ node: RunSummary.Node) -> Bool { NodeID(node.id).map(foreign.contains) != true }
    func isBehind(_ one: NodeSummary, _ other: NodeSummary) -> Bool {
      (one.step, -(one.lastStepAt ?? 0)) < (other.step, -(other.lastStepAt ?? 0))
    }
    let leading = history.isLedByWorkers ? workers : servers
    let typical = result.outcome == .completed ? leading.min(by: isBehind) : leading.upperMedian(by: isBehind)
    // A site's nodes can get the final model without having made the last steps.
    let isSiteAtEnd = history.site != nil && [.completed, .uncertified].contains(result.outcome)
    let steps = isSiteAtEnd ? topology.training.steps : typical?.step ?? history.step
    let seconds = typical?.seconds
    let sent: [String: TrafficCounters.Sent] = histories(of: honest.values).reduce(into: [:]) {
      $0.merge($1.processes.sent, uniquingKeysWith: +)
    }
    let finished = servers.filter { $0.outcome == .completed }.compactMap { NodeID($0.id) }
    // An untrusted summary may contain any times, and JSON has no infinity.
    let stepsPerSecond = seconds.map { Double((typical?.step ?? 1) - (typical?.firstStep ?? 1)) / $0 }
    let roles = Dictionary(grouping: honest, by: \.key.role.rawValue).mapValues { $0.map(\.value) }
    var cpu = roles.compactMapValues { $0.compactMap(\.cpuPerStep).max { $0.total < $1.total } }
    let all = summaries.values.compactMap(\.cpuPerStep).reduce(CPUTime(), +)
    if all.total > 0 { cpu["all"] = all }
    let modelShares = workers.compactMap { NodeID($0.id) }.map(history.modelShares)
    let serverNodes = topology.quorums.serverIDs.map { id in
      node(id, summaries[id], history, arrived: mean(of: modelShares.compactMap { $0["\(id)"] }))
    }
    let workerNodes = zip(topology.quorums.workerIDs, history.momentumShares).map { id, share in
      var worker = node(id, summaries[id], history, arrived: share?.arrived, selected: share?.used)
      worker.weight = share?.weight
      worker.deviation = Deviation(medianOf: servers.compactMap { $0.deviations?["\(id)"] })
      worker.trainingExamples = summaries[id]?.trainingExamples
      worker.ledgerEpsilon = summaries[id]?.ledgerEpsilon
      worker.labels = summaries[id]?.labels
      return worker
    }
    let incidents = history.diagnosis(with: Sight(isRunOver: late.isEmpty)).incidents
    let recovery = Recovery(of: history)
    let modelSpread = directory.modelSpread(of: finished, in: topology)
    let agreement = AgreementSummary(of: history, servers: servers, workers: workers, modelSpread: modelSpread)
    let warnings: [[String]] = [
      topology.warnings, warningsOnFaults(in: history),
      [recovery?.warning, agreement?.warning(after: steps, in: topology, incidents: incidents)].compactMap(
        \.self),
      directory.collectionWarnings(in: topology),
      // These come last, since a Byzantine node controls them, and a terminal shows only the first warnings.
      (servers + workers).programWarnings,
    ]
    return RunSummary(
      name: topology.name, outcome: result.outcome, reasons: result.reasons, warnings: warnings.flatMap(\.self),
      findings: history.modelFindings(servers: servers) + history.nodeFindings(workers: workerNodes),
      steps: steps, seconds: seconds, timedSteps: typical.flatMap { stepsSinceRestart(of: $0, history) },
      stepsPerSecond: stepsPerSecond.flatMap { $0.isFinite && $0 >= 0 ? $0 : nil },
      secondsToFirstStep: launchedAt.flatMap { start in firstSteps(of: leading).max().map { $0 - start } },
      accuracy: median(of: servers.compactMap(\.accuracy)),
      bestAccuracy: median(of: histories(of: servers).compactMap(\.bestAccuracy)),
      loss: median(of: servers.compactMap(\.loss)),
      metrics: metrics(of: servers), modelSpread: modelSpread, agreement: agreement,
      stepsWithFewInputs: history.stepsWithFewInputs.ifPositive, waited: waits(of: servers),
      servers: serverNodes.filter(isOwn), workers: workerNodes.filter(isOwn),
      lost: result.lost.subtracting(late).sorted().map(\.description),
      late: late.isEmpty ? nil : late.map(\.description), recovery: recovery,
      incidents: incidents.isEmpty ? nil : Self.lastOfEachNode(in: incidents),
      messagesSent: sent.mapValues { min($0.messages, Bounds.maxCount) },
      bytesSent: sent.mapValues { min($0.bytes, Bounds.maxCount) },
      modelsPerStep: modelsPerStep(of: histories(of: summaries.filter { $0.key.role == .server }.values), steps),
      pulled: pulled(workers), messagesDropped: dropped(honest.values),
      memory: roles.compactMapValues(maxMemory),
      cpuSecondsPerStep: cpu, seed: topology.seed, topologyDigest: topology.digestText,
      version: Version.current)
  }

  /// The injected failures that never began, and the losses that have left the attackers too strong.
  private func warningsOnFaults(in history: RunHistory) -> [String] {
    var missed: [String: [NodeID]] = [:]
    for (node, reader) in history.accountReaders {
      var planned = topology.faults[node]?.failures ?? []
      for (failure, _, _) in reader.account.failures {
        if let index = planned.firstIndex(of: failure) { planned.remove(at: index) }
      }
      for failure in planned { missed[failure.description, default: []].append(node) }
    }
    let never = missed.sorted { $0.key < $1.key }.map { failure, nodes in
      "the failure \(failure) never happened to \(shortList(nodes.sorted().map(\.description)))"
    }
    guard !topology.attackers.isEmpty, !topology.isBeyondBounds else { return never }
    // A node that is lost after its last step has not weakened the run.
    let lost = result.lost.filter { result.nodeOutcomes[$0].map { $0.isGone && !$0.hasMadeAllSteps } ?? false }
    return never + topology.warningsOnBounds(withLost: lost)
  }

  /// For each node, the longest wait that f_ps + 1 servers confirm, so that at least one of them is honest.
  private func waits(of servers: [NodeSummary]) -> [String: Double]? {
    var waits: [String: Double] = [:]
    for node in Set(servers.flatMap { ($0.waited ?? [:]).keys }) {
      let reported = servers.map { $0.waited?[node] ?? 0 }.sorted()
      if let seconds = reported.suffix(topology.quorums.servers.byzantine + 1).first, seconds > 0 {
        waits[node] = seconds
      }
    }
    return waits.isEmpty ? nil : waits
  }

  private func node(
    _ id: NodeID, _ summary: NodeSummary?, _ history: RunHistory, arrived: Double?, selected: Double? = nil
  ) -> RunSummary.Node {
    // Steps that are repeated after a restart count again.
    let fallbacks = history.nodes[id]?.processes.fallbacks
    // A site's node cannot tell `resume` from a restart, and counts both.
    let periods = history.site == nil ? [] : history.accountReaders[id]?.account.periods ?? []
    let resumptions = periods.dropLast().count { $0.state == .stopped }
    let restarts = max(0, (result.nodeOutcomes[id]?.restarts ?? 0) - resumptions)
    // No epsilon holds for a run that has gone on without noise.
    let epsilon = topology.training.privacy == nil ? nil : history.nodes[id]?.spending.last?.epsilon
    return RunSummary.Node(
      id: "\(id)", honest: topology.isHonest(id), fault: topology.faults[id]?.description,
      step: summary?.step ?? history.step(of: id), restarts: restarts,
      accuracy: summary?.accuracy, loss: summary?.loss, arrived: arrived, selected: selected,
      forged: summary?.forged, nonfinite: min(fallbacks?.nonfinite ?? 0, topology.training.steps).ifPositive,
      unusableExamples: fallbacks?.unusableExamples.ifPositive,
      resets: fallbacks?.resets.ifPositive, epsilon: epsilon,
      pulled: summary?.pulled,
      rejected: summary?.rejected,
      validation: id.role == .worker ? directory.lastValidation(of: id, in: topology) : nil)
  }

  /// The number of steps that the last process of `node` has timed; nil if no earlier process took part in the run.
  private func stepsSinceRestart(of node: NodeSummary, _ history: RunHistory) -> Int? {
    guard let first = node.firstStep, first > 1, let id = NodeID(node.id),
      history.nodes[id]?.processes.hasSeveral == true
    else { return nil }
    return node.step - first
  }

  private func modelsPerStep(of servers: [NodeHistory], _ steps: Int) -> Double? {
    let sent = servers.compactMap { $0.processes.sent["model"]?.messages }
    return steps > 0 && !sent.isEmpty ? Double(sent.reduce(0, +)) / Double(steps) : nil
  }

  /// The times of the first steps of `nodes`, without those that were restarted later.
  private func firstSteps(of nodes: [NodeSummary]) -> [Double] {
    let earliest = nodes.compactMap(\.firstStepAt).min() ?? 0
    return nodes.filter { $0.restarts == 0 || $0.startedAt < earliest }.compactMap(\.firstStepAt)
  }

  private func pulled(_ workers: [NodeSummary]) -> [String: Double]? {
    let counts: [String: Int] = workers.compactMap(\.pulled).reduce(into: [:]) { $0.merge($1, uniquingKeysWith: +) }
    let total = counts.values.reduce(0, +)
    return total > 0 ? counts.mapValues { Double($0) / Double(total) } : nil
  }

  private func metrics(of servers: [NodeSummary]) -> [String: Double]? {
    let metricsByName = Dictionary(grouping: servers.compactMap(\.metrics).joined(), by: \.key)
    return metricsByName.isEmpty ? nil : metricsByName.compactMapValues { median(of: $0.map(\.value)) }
  }

  private func dropped(_ nodes: some Sequence<NodeSummary>) -> [String: [String: Int]] {
    nodes.reduce(into: [:]) { total, node in
      for (peer, reasons) in node.dropped { total[peer, default: [:]].merge(reasons, uniquingKeysWith: +) }
    }
  }

  private func maxMemory(of nodes: [NodeSummary]) -> RunSummary.Memory? {
    let usage = nodes.compactMap(\.usage.last)
    guard let resident = usage.map(\.residentBytes).max(), let proportional = usage.map(\.proportionalBytes).max()
    else { return nil }
    return RunSummary.Memory(residentBytes: resident, proportionalBytes: proportional)
  }
}

extension RunDirectory {
  /// The median duration of a step of `nodes`, which have their results, in milliseconds; at most an hour.
  package func stepMilliseconds(of nodes: [NodeID], in topology: Topology) -> Int {
    let times = nodes.compactMap { node -> Double? in
      guard let summary = readSummary(of: node, in: topology), let first = summary.firstStep,
        let seconds = summary.seconds, summary.step > first
      else { return nil }
      return seconds / Double(summary.step - first)
    }
    return Int(1000 * min(median(of: times) ?? 0, 3600))
  }

}
