import ByzHistory
import ByzNumerics
import ByzProtocol
import ByzRunStore
import ByzText
import ByzTopology
import Foundation

/// What `byzsgd status` prints. Documentation/output.md describes the JSON.
package struct RunStatus: Encodable {
  struct Node: Encodable {
    let id: NodeID
    let host: String?
    /// Nil once the process has ended.
    let process: Int32?
    let step: Int?
    let state: NodeState
    /// For how long it has been in this state; nil if that says nothing.
    let seconds: Double?
    let isInjected: Bool
    let cause: String?
    /// Both lists are the node's own claims.
    let waitsFor: [NodeID]
    let hearsNothingFrom: [NodeID]
  }

  let name: String
  let site: String?
  /// `running`, `stalled`, `not running`, `out of sight`, or the run's `Outcome`.
  let state: String
  let step: Int
  let steps: Int
  let nodes: [Node]
  let incidents: [Period]
  /// What is wrong now, and what the records cannot tell, a sentence each.
  let problems: [String]
  let caveats: [String]
  /// Those about the sites' data, and their warnings.
  let findings: [Finding]
  let warnings: [String]
  /// Nil unless the nodes are a site's, and run.
  let links: LinkTable?

  static let maxIncidentLines = 10

  package init(of run: RunHistory) { self.init(of: run, run.diagnosis()) }

  init(of run: RunHistory, _ diagnosis: Diagnosis) {
    name = run.name
    site = run.site
    // Only a launcher writes the topology. Without one, the directory may have the records of just a few nodes.
    let hasLauncher = FileManager.default.fileExists(atPath: run.directory.topology)
    let recordedStep = hasLauncher ? nil : diagnosis.leaders.map { run.step(of: $0) }.upperMedian
    step = run.summary?.steps ?? recordedStep ?? run.step
    steps = run.topology.training.steps
    links = LinkTable(of: run, diagnosis)
    // The peers for which a node waits may only be waiting for a missing link themselves.
    let namesPeers = links?.holdUp == nil
    nodes = run.topology.quorums.nodeIDs.compactMap { id in
      diagnosis.statuses[id].map { Node(id, $0, in: run, namesPeers: namesPeers) }
    }
    incidents = diagnosis.incidents
    caveats = diagnosis.caveats
    findings = run.topology.dataFindings(in: run.directory.dataReports(in: run.topology))
    warnings = findings.dataLines(in: run.topology, advising: Set(run.nodes.keys))
    let states = nodes.filter { !diagnosis.unrecorded.contains($0.id) }.map(\.state)
    state =
      if let outcome = run.summary?.outcome {
        outcome.rawValue
      } else if states.allSatisfy(\.hasEnded) {
        states.isEmpty ? "out of sight" : "not running"
      } else if states.allSatisfy({ $0.hasEnded || $0 == .unknown }) {
        "out of sight"
      } else {
        diagnosis.isStalled ? "stalled" : "running"
      }
    let open = IncidentGroup.groups(of: diagnosis.openIncidents).map { $0.sentence(isLive: run.summary == nil) }
    let code = run.topology.code().isEmpty ? "" : " --code PROGRAM"
    let resumption =
      if run.directory.site != nil {
        run.directory.howToResumeSite
      } else if hasLauncher {
        "to continue: \(executableName) resume \(RunDirectory.shown(run.directory.path).shellQuoted)\(code)"
      } else {
        "to continue: repeat each node's command \(executableName) node, with --resume"
      }
    let canResume =
      !states.isEmpty && states.allSatisfy(\.hasEnded) && step < steps && run.summary?.outcome != .diverged
    let holdUp = links?.holdUp ?? (open.isEmpty ? diagnosis.holdUp : nil)
    let mayHaveMissedEnd = diagnosis.mayHaveMissedEnd(of: run) && links?.hasLocalCause != true
    let advice = [mayHaveMissedEnd ? Topology.adviceAfterMissedEnd : nil, canResume ? resumption : nil]
    let blockages = step < steps ? run.convictions.blockages(in: run.topology) : []
    problems = blockages + [holdUp].compactMap(\.self) + open + advice.compactMap(\.self)
  }

  package var text: String {
    let absent = Set(incidents.filter(\.isOpen).absences.keys)
    let rows = nodes.map { node in
      [
        "\(node.id)", node.host ?? "", node.process?.description ?? "", node.step?.description ?? "",
        node.stateText(knowing: absent),
      ]
    }
    let table = TextTable([["node", "host", "process", "step", "state"]] + rows) { $0 == 2 || $0 == 3 ? .right : .left }
    let earlier = incidents.filter { !$0.isOpen }.lines(under: "earlier incidents", atMost: Self.maxIncidentLines)
    let parts = [
      ["\(state): step \(step) of \(steps)"] + problems.map { RunSummary.fitted("  \($0)") }, table.lines,
      links?.lines() ?? [], warnings.map(RunSummary.fitted), earlier.map(RunSummary.fitted),
      caveats.map(RunSummary.fitted),
    ]
    return parts.filter { !$0.isEmpty }.map { $0.joined(separator: "\n") }.joined(separator: "\n\n")
  }
}

extension RunStatus.Node {
  fileprivate init(_ id: NodeID, _ status: Diagnosis.Status, in run: RunHistory, namesPeers: Bool) {
    let period = status.period
    let hasFiles = run.nodes[id]?.processes.began != nil
    self.id = id
    host = (run.topology.nodes[id]?.host ?? status.heartbeat?.host)?.shown(atMost: 40)
    step = hasFiles ? run.step(of: id) : nil
    // Simulated and packed nodes have a summary, but no events.
    if period.state == .unknown, hasFiles, let summary = run.summary {
      state = summary.lost.contains("\(id)") ? .down : summary.outcome == .completed ? .finished : .stopped
    } else {
      state = period.state
    }
    let isBetweenProcesses = period.exit != nil && status.heartbeat?.time ?? 0 < period.start
    process = state.hasEnded || isBetweenProcesses ? nil : status.heartbeat?.process
    seconds = [.computing, .waiting, .paused, .unreachable, .cutOff].contains(state) ? period.seconds : nil
    isInjected = period.isInjected
    cause = period.cause
    waitsFor = state == .waiting && namesPeers ? period.peers : []
    hearsNothingFrom = status.unheard
  }

  /// - Parameter absent: the nodes whose silence is no news.
  fileprivate func stateText(knowing absent: Set<NodeID>) -> String {
    var text = state.label
    if !waitsFor.isEmpty { text += " for \(nodeRanges(waitsFor, width: 40))" }
    let remarks = [seconds.map(durationText), isInjected ? "injected" : nil].compactMap(\.self)
    if !remarks.isEmpty { text += " (\(remarks.joined(separator: ", ")))" }
    let unheard = hearsNothingFrom.filter { !waitsFor.contains($0) && !absent.contains($0) }
    return unheard.isEmpty ? text : "\(text); says it hears nothing from \(nodeRanges(unheard, width: 40))"
  }
}

extension [Period] {
  /// A heading and a line for each group of these past incidents; nothing if there are none.
  ///
  /// Of too many, the first of each node is shown: later ones often follow from it, and one node cannot fill the list.
  func lines(under heading: String, atMost maxCount: Int, clock: (Double) -> String = { clockText($0) }) -> [String] {
    let groups = IncidentGroup.groups(of: self)
    if groups.isEmpty { return [] }
    var named: Set<NodeID> = []
    let firsts = groups.indices.filter { index in groups[index].nodes.count { named.insert($0).inserted } > 0 }
    let byPriority = firsts + Set(groups.indices).subtracting(firsts).sorted()
    let shown = byPriority.prefix(maxCount).sorted().map { groups[$0] }
    let rest = byPriority.dropFirst(maxCount).flatMap { groups[$0].nodes }
    return ["\(heading):"] + shown.map { "  \(clock($0.first.start)) \($0.sentence(isLive: false))" }
      + (rest.isEmpty ? [] : ["  and more of \(nodeRanges(rest)): see \(executableName) report"])
  }
}
