// ByzHistory records what happens in a run, and says what follows from those records. A node writes them through its
// `NodeRecord`. `RunHistory` reads those of all nodes, also while they run. A `Diagnosis` has the nodes' states and
// incidents, a `Finding` is an unusual measurement, and `RunSummary` is the result.
//
// Any record may come from a Byzantine node. So a fact about the run is a median, or needs f + 1 witnesses.

import ByzRunStore
import ByzMetrics
import ByzNumerics
import ByzProtocol
import ByzSystem
import ByzTopology
import Foundation

/// What a run directory tells about a run, which may be unfinished.
package struct RunHistory: Sendable {
  package let topology: Topology
  package let directory: RunDirectory
  /// The name that distinguishes the run from others in a report.
  package var name: String
  /// Nil while the run continues.
  package private(set) var summary: RunSummary?
  private var summaryProblem: ReadFailure?
  /// The nodes proven to have equivocated so far.
  package private(set) var convictions: [Conviction] = []
  package let memberRecords: [MemberRecord]
  /// The site whose view this is; nil for the whole run.
  package let site: String?
  /// All nodes of the run, or those of `site`.
  package private(set) var nodes: [NodeID: NodeHistory]
  package private(set) var rounds: RoundResults
  private(set) var accountReaders: [NodeID: AccountReader] = [:]

  /// - Throws: if the directory has no valid topology.
  package init(in directory: RunDirectory) throws { try self.init(of: directory.readTopology(), in: directory) }

  package init(of topology: Topology, in directory: RunDirectory) {
    self.topology = topology
    self.directory = directory
    name = (directory.path as NSString).lastPathComponent
    memberRecords = directory.memberRecords(in: topology)
    site = directory.site
    rounds = RoundResults(of: topology, in: directory)
    nodes = Dictionary(
      uniqueKeysWithValues: directory.ownNodes(in: topology).map {
        let metrics = directory.metricsFollower(of: $0, in: topology)
        return ($0, NodeHistory(of: $0.role, in: topology.quorums, topology.training, reading: metrics))
      })
    for node in nodes.keys { accountReaders[node] = AccountReader(of: node, in: directory, topology.quorums) }
  }

  /// Files that were not read completely, a sentence each.
  package var problems: [String] { problems(naming: RunDirectory.shown) }

  /// - Parameter name: what to call the file at a path.
  package func problems(naming name: (String) -> String) -> [String] {
    let metrics = topology.quorums.nodeIDs.map { (directory.metrics(of: $0), nodes[$0]?.metrics.problem) }
    return ([(directory.summary, summaryProblem)] + metrics).compactMap { path, problem in
      problem.map { "\(name(path)) was not read completely: \($0)" }
    }
  }

  /// Reads what the nodes have written since the last call.
  ///
  /// - Parameter portion: after about so many bytes of a node's metrics, the rest is left for the next call.
  package mutating func update(portion: Int = .max) {
    for node in nodes.keys {
      // Events take far longer to parse than metrics, most of which are skipped.
      accountReaders[node]?.update(portion: portion / 8)
      nodes[node]?.update(portion: portion)
    }
    rounds = rounds.updated(portion: portion)
    do {
      summary = try directory.findSummary()
      summaryProblem = nil
    } catch {
      summary = nil
      summaryProblem = error
    }
    convictions = summary?.convicted ?? directory.convictions(in: topology)
  }

  /// This history with the totals that are only in `summaries`, since a disk was full.
  func completed(by summaries: [NodeID: NodeSummary]) -> RunHistory {
    var run = self
    for (node, summary) in summaries { run.nodes[node]?.add(lastLines: summary.lastLines ?? []) }
    return run
  }

  /// This history after `update()`.
  package func updated() -> RunHistory {
    var run = self
    run.update()
    return run
  }

  /// Stands for a text of a user's program.
  static let omission = "[text omitted]"

  /// This history without the errors and warnings of programs, which may quote their data. Call it after `update()`.
  package func withoutQuotes() -> RunHistory {
    func omitting(_ sentence: String) -> String { "\(sentence.prefix { $0 != ":" }): \(Self.omission)" }
    var run = self
    for node in accountReaders.keys { run.accountReaders[node]?.account.omitErrors() }
    guard let summary else { return run }
    // A reason begins with the nodes that give it. Those that have failed are lost.
    let lost = Set(summary.lost)
    run.summary?.reasons = summary.reasons.map { reason in
      reason.contains(":") && lost.contains(String(reason.prefix { !" ,:".contains($0) })) ? omitting(reason) : reason
    }
    run.summary?.warnings = summary.warnings.map { $0.hasPrefix("the program of ") ? omitting($0) : $0 }
    run.summary?.incidents = nil
    return run
  }

  /// Servers without an attack: the reports of attackers mean nothing.
  package var honestServers: [(id: NodeID, history: NodeHistory)] { honest(topology.quorums.serverIDs) }

  package var honestWorkers: [(id: NodeID, history: NodeHistory)] { honest(topology.quorums.workerIDs) }

  private func honest(_ ids: [NodeID]) -> [(id: NodeID, history: NodeHistory)] {
    ids.filter(topology.isHonest).compactMap { id in nodes[id].map { (id: id, history: $0) } }
  }

  package var sent: [String: TrafficCounters.Sent] {
    if let summary {
      return Dictionary(
        uniqueKeysWithValues: summary.bytesSent.map {
          ($0.key, TrafficCounters.Sent(messages: summary.messagesSent[$0.key] ?? 0, bytes: $0.value))
        })
    }
    return (honestServers + honestWorkers).reduce(into: [:]) {
      $0.merge($1.history.processes.sent, uniquingKeysWith: +)
    }
  }

  /// The names of the user's metrics that most honest servers report. A single server could invent any number of names.
  package var metricNames: Set<String> {
    let names = honestServers.compactMap { server in
      server.history.evaluations.values.max { $0.key < $1.key }?.value.metrics.keys
    }
    let counts = names.joined().reduce(into: [String: Int]()) { $0[$1, default: 0] += 1 }
    return Set(counts.filter { 2 * $0.value > names.count }.keys)
  }

  /// The step from which observations of `node` count. Members change only when a run is resumed, so a node cannot hide
  /// by claiming that it has joined later than most nodes have resumed.
  func joiningStep(of node: NodeID) -> Int {
    guard let claim = nodes[node]?.joinedAt, claim > 0 else { return 0 }
    return min(claim, nodes.values.map(\.continuedAt).sorted()[(nodes.count - 1) / 2])
  }

  /// The `Topology.varianceToNorm` of the release that has made the run; nil if that is unknown.
  package var varianceToNorm: Double? {
    let claims = honestServers.compactMap(\.history.provenBound)
    // A site's run has only its own servers' records.
    let liars = site == nil ? topology.quorums.servers.byzantine : 0
    return claims.first { claim in claims.count { $0 == claim } > liars }
      ?? EarlierReleases.varianceToNorm(of: topology)
  }

  package var hasCurves: Bool { step > 0 || honestServers.contains { !$0.history.evaluations.values.isEmpty } }

  /// False for a site that runs only workers.
  package var hasServers: Bool { nodes.keys.contains { $0.role == .server } }

  /// Whether only a site's workers show how the run goes: it has no servers, or the run has gone on without them.
  ///
  /// A worker is normally one step ahead, since it counts its momentums. It gets further only with the models of other
  /// servers. All these records are the site's own.
  var isLedByWorkers: Bool {
    !hasServers || site != nil && medianStep(of: honestWorkers) > medianStep(of: honestServers) + 1
  }

  /// The step that the run has reached: the median of the honest servers, unless it `isLedByWorkers`.
  package var step: Int { medianStep(of: isLedByWorkers ? honestWorkers : honestServers) }

  private func medianStep(of group: [(id: NodeID, history: NodeHistory)]) -> Int {
    group.map { step(of: $0.id) }.upperMedian ?? 0
  }

  /// The honest servers' evaluations: for each step, the medians of `value` and of the times, in seconds since the
  /// run's start.
  ///
  /// Omits a step until more than half of the started servers have evaluated it, since the median of fewer could still
  /// change much.
  package func evaluations(
    _ value: (NodeHistory.Evaluation) -> Double?
  ) -> [(step: Int, time: Double, value: Double)] {
    let servers = honestServers.map(\.history).filter { $0.processes.began != nil }
    let samples = servers.map(\.evaluations).byStep { evaluation in
      value(evaluation).map { (time: evaluation.time, value: $0) }
    }
    return samples.filter { 2 * $0.values.count > servers.count }.compactMap { step, samples in
      guard let time = median(of: samples.map(\.time)), let value = median(of: samples.map(\.value)) else { return nil }
      return (step, time, value)
    }
  }
}
