import ByzHistory
import ByzProtocol
import ByzRunStore
import ByzTopology

/// The table on a report's first screen: each node's state and troubles, and each worker's punctuality and weight.
///
/// Servers that fare alike share a row, and so do the workers of a large run.
struct StateTable {
  private struct Condition: Hashable {
    let role: Role
    let state: String
    /// What was observed, in a few words each. An injected fault alone is not an observation.
    let troubles: [String]
    let fault: String?
  }

  private let labels: NodeLabels
  private let nodes: [(id: NodeID, condition: Condition)]
  private let shares: [NodeID: MomentumShare]

  init(of run: RunHistory, _ diagnosis: Diagnosis, findings: [Finding]) {
    labels = NodeLabels(run.topology)
    shares = Dictionary(uniqueKeysWithValues: zip(run.topology.quorums.workerIDs, run.momentumShares))
      .compactMapValues(\.self)
    // A node that waits is more likely a victim than a cause.
    let incidents = Dictionary(grouping: diagnosis.incidents.filter { $0.state != .waiting }, by: \.node)
    nodes = RunStatus(of: run, diagnosis).nodes.map { node in
      var troubles = incidents[node.id, default: []].map {
        ($0.isOpen ? "" : "was ") + ($0.state == .unknown ? "out of sight" : $0.state.label)
      }
      if troubles.isEmpty, run.summary?.lost.contains("\(node.id)") == true { troubles.append("down") }
      if run.convictions.contains(where: { $0.node == "\(node.id)" }) { troubles.append("signed conflicting vectors") }
      troubles += findings.filter { $0.node == node.id }.compactMap(\.label)
      let condition = Condition(
        role: node.id.role, state: node.state == .unknown ? "no records here" : node.state.label,
        troubles: Set(troubles).sorted(), fault: run.topology.faults[node.id]?.description)
      return (node.id, condition)
    }
  }

  var markup: Markup {
    let troubled = nodes.filter { !$0.condition.troubles.isEmpty }.map(\.id)
    let verdict: Markup =
      troubled.isEmpty ? "No node shows trouble." : "<strong>In trouble:</strong> \(labels.names(of: troubled))."
    let workers = nodes.filter { $0.id.role == .worker }
    let areFew = workers.count <= NodeLabels.maxCount
    let groups = nodes.filter { !areFew || $0.id.role == .server }.grouped(by: \.condition)
    let troubledFirst = groups.sorted { $0[0].condition.troubles.count > $1[0].condition.troubles.count }
    let rows = ((areFew ? workers.map { [$0] } : []) + troubledFirst).map { row(of: $0.map(\.id), $0[0].condition) }
    return """
      <div id="states"><p>\(verdict)</p>\(htmlTable(["node", "state", "on time", "weight"], rows))\
      <p class="notes">A weight of 1 means that a worker's updates counted fully whenever they were on time. A robust \
      rule also gives honest updates less. A careful attacker keeps its weight, and shows no trouble.</p></div>
      """
  }

  private func row(of ids: [NodeID], _ condition: Condition) -> Markup {
    let swatch: Markup = ids.count == 1 ? "<i style=\"background:var(--\(labels.tint(of: ids[0]).name))\"></i>" : ""
    let state: [Markup] = condition.troubles.contains(condition.state) ? [] : ["\(condition.state)"]
    let troubles: [Markup] = condition.troubles.map { "<strong>\($0)</strong>" }
    let fault: Markup = condition.fault.map { "<div class=\"notes\">injected: \($0)</div>" } ?? ""
    let known = ids.compactMap { shares[$0] }
    return """
      <tr><th scope="row">\(swatch)\(labels.names(of: ids))</th><td>\((state + troubles).joined(", "))\(fault)</td>\
      <td class="name">\(NodeTable.range(ofShares: known.map(\.arrived)))</td>\
      <td class="name">\(rangeText(of: known.compactMap(\.weight), weightText) ?? "")</td></tr>

      """
  }
}

extension Finding {
  fileprivate var label: String? {
    switch self {
    case .lateWorker, .lateAttacker: "often late"
    case .slowWorker: "slow"
    case .underusedWorker, .hardlyUsedWorker: "little influence"
    case .lostStanding: "lost its standing"
    case .distantServer: "deviating models"
    case .oversizedInputs: "large inputs"
    case .misfitLabels: "labels do not fit"
    case .risenLoss, .noFiniteLoss, .suppressedTensor, .identicalUpdates, .differingEvaluations,
      .differingConfigurations:
      nil
    }
  }
}
