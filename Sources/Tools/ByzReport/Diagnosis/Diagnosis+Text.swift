import ByzHistory
import ByzProtocol
import ByzRunStore
import ByzText
import ByzTopology

extension Diagnosis {
  /// Before a usual step is known, a wait is described after so many seconds, without a judgement.
  private static let minWaitSeconds = 10.0
  private static let maxCauses = 4

  var openIncidents: [Period] { incidents.filter(\.isOpen) }

  private func present(_ nodes: [NodeID]) -> [Period] { nodes.compactMap { statuses[$0]?.period } }

  /// Why the run makes no steps: the causes, and then the nodes that wait. Nil while it makes steps.
  var holdUp: String? {
    let waits = present(leaders).filter { $0.state == .waiting }
    let waiters = waits.isEmpty ? [] : ["\(nodeRanges(waits.map(\.node))) must wait"]
    if isStalled {
      var causes = openIncidents.filter { $0.state != .unableToWrite }
      for index in causes.indices { causes[index].waiters = [] }
      let isBlind = 2 * present(leaders).count { $0.state == .unknown } > leaders.count
      let isExplained = causes.contains { $0.state != .waiting }
      let parts = Self.sentences(about: causes) + (isExplained ? waiters : ["no record names a cause"])
      return "stalled\(isBlind ? " or out of sight" : ""): \(parts.joined(separator: "; "))"
    }
    guard isWarmingUp, 2 * waits.count(where: { $0.seconds >= Self.minWaitSeconds }) > leaders.count else { return nil }
    let mentions = Dictionary(grouping: waits.flatMap(\.peers), by: \.self)
    let awaited = present(mentions.filter { 2 * $0.value.count > waits.count }.keys.sorted())
    let busy = awaited.filter { ![.training, .waiting, .unknown].contains($0.state) }
    if !busy.isEmpty { return (Self.sentences(about: busy) + waiters).joined(separator: "; ") }
    let unknown = awaited.filter { $0.state == .unknown }
    return awaited.isEmpty ? nil : "waiting for \(nodeRanges((unknown.isEmpty ? awaited : unknown).map(\.node)))"
  }

  private static func sentences(about causes: [Period]) -> [String] {
    let groups = IncidentGroup.groups(of: causes, ignoringTime: true)
    let rest = groups.dropFirst(maxCauses).flatMap(\.nodes)
    return groups.prefix(maxCauses).map { $0.sentence(isLive: true, withSteps: false) }
      + (rest.isEmpty ? [] : ["\(executableName) status also shows \(nodeRanges(rest))"])
  }

  /// Whether a site waits for so many other sites' servers that these may have completed the run, and ended.
  func mayHaveMissedEnd(of run: RunHistory) -> Bool {
    guard run.site != nil, run.step > 0, holdUp != nil else { return false }
    let awaited = Set(present(leaders).flatMap(\.peers)).intersection(unrecorded)
    return !run.topology.tolerance(of: awaited.filter { $0.role == .server }).mayCrash
  }

  /// What the records cannot tell, a sentence each.
  var caveats: [String] {
    let offsets = clockOffsets.sorted { $0.key < $1.key }.map { node, seconds in
      "that of \(node) is about \(durationText(abs(seconds))) \(seconds > 0 ? "ahead" : "behind")"
    }
    let clocks = offsets.isEmpty ? [] : ["times are corrected for clocks that differ: \(shortList(offsets))"]
    let isPartial = !unrecorded.isEmpty && !leaders.isEmpty
    return (isPartial ? [caveat(aboutUnrecorded: unrecorded)] : []) + clocks
  }
}

func caveat(aboutUnrecorded nodes: [NodeID]) -> String {
  "the records of \(nodeRanges(nodes)) are not here: if no messages come from such a node, it may be down, computing "
    + "or finished, or the network may have failed at either end"
}
