import ByzHistory
import ByzMetrics
import ByzNumerics
import ByzProtocol
import ByzRunStore
import ByzText
import Foundation

/// The table of a run's nodes in its summary. Nodes that fared alike share a row:
///
///       node           fault     state                  weight  on time
///       server-0 to 4  none      finished                         100 %
///       worker-0 to 4  none      finished         0.93 to 0.98    100 %
///       worker-5       reversed  finished                 0.02     98 %
///       worker-6       none      lost at step 40          0.95      8 %
struct NodeTable {
  let summary: RunSummary

  private static let maxRows = 10
  private static let maxNamesWidth = 24
  private static let minFaultWidth = 8

  private enum State {
    case finished, late, unfinished, lost
  }

  /// What the nodes of one row have in common.
  private struct Kind: Hashable {
    let fault: String?
    let state: State
    let hasRestarted: Bool
    let countsLittle: Bool
    let isOftenLate: Bool
  }

  private typealias Row = (kind: Kind, nodes: [RunSummary.Node])

  /// - Parameter width: the number of columns. The names of faults are cut to fit.
  func lines(width: Int) -> [String] {
    let all = rows(of: summary.servers) + rows(of: summary.workers)
    // Users know which faults they have injected, so these rows are the first to be left out.
    let byPriority = all.indices.filter { all[$0].kind.fault == nil } + all.indices.filter { all[$0].kind.fault != nil }
    let shown = byPriority.prefix(Self.maxRows).sorted().map { all[$0] }
    let omitted = byPriority.dropFirst(Self.maxRows).flatMap { all[$0].nodes }
    let narrowWidth = table(of: shown, faultWidth: Self.minFaultWidth).lines.map(\.count).max() ?? 0
    let lines = table(of: shown, faultWidth: Self.minFaultWidth + max(0, width - narrowWidth)).lines
    return omitted.isEmpty ? lines : lines + ["  and \(omitted.count) more: see summary.json"]
  }

  /// - Parameter nodes: all nodes of one role.
  private func rows(of nodes: [RunSummary.Node]) -> [Row] {
    let lost = Set(summary.lost)
    let usualWeight = median(of: nodes.compactMap(\.weight)) ?? 0
    let usualOnTime = median(of: nodes.compactMap(\.arrived)) ?? 0
    func kind(of node: RunSummary.Node) -> Kind {
      let hasFinished = [.completed, .uncertified].contains(summary.outcome) && node.step >= summary.steps
      let isLate = summary.late?.contains(node.id) == true
      return Kind(
        fault: node.fault,
        state: lost.contains(node.id) ? .lost : isLate ? .late : hasFinished ? .finished : .unfinished,
        hasRestarted: node.restarts > 0,
        countsLittle: (node.weight ?? 0) < usualWeight / 2,
        isOftenLate: (node.arrived ?? 0) < usualOnTime / 2)
    }
    return nodes.grouped(by: kind).map { (kind(of: $0[0]), $0) }
  }

  private func table(of rows: [Row], faultWidth: Int) -> TextTable {
    let cells = rows.map { row -> [String] in
      var fault = row.kind.fault?.sanitized ?? "none"
      // The names of several faults say more than the parameters of the first.
      if fault.count > faultWidth, fault.contains(" + ") { fault.replace(#/:[^ ]*/#, with: "") }
      return [
        nodeRanges(row.nodes.compactMap { NodeID($0.id) }, width: Self.maxNamesWidth),
        fault.count <= faultWidth ? fault : "\(fault.prefix(faultWidth - 3))...",
        state(of: row),
        rangeText(of: row.nodes.compactMap(\.weight), weightText) ?? "",
        Self.range(ofShares: row.nodes.compactMap(\.arrived)),
      ]
    }
    return TextTable([["node", "fault", "state", "weight", "on time"]] + cells) { $0 < 3 ? .left : .right }
  }

  private func state(of row: Row) -> String {
    let step = "step " + (rangeText(of: row.nodes.map(\.step), \.description) ?? "")
    let state =
      switch row.kind.state {
      case .finished: "finished"
      case .late: "late, at \(step)"
      case .unfinished: "ended at \(step)"
      case .lost: "lost at \(step)"
      }
    return row.kind.hasRestarted ? "restarted, \(state)" : state
  }

  /// For example `78 to 83 %`; empty without shares.
  static func range(ofShares shares: [Double]) -> String {
    func text(_ share: Double) -> String { share > 0 && share < 0.01 ? "<1" : String(format: "%.0f", 100 * share) }
    return rangeText(of: shares, text).map { "\($0) %" } ?? ""
  }
}

/// For example `3 to 5`; nil without values.
func rangeText<Value: Comparable>(of values: [Value], _ text: (Value) -> String) -> String? {
  guard let low = values.min().map(text), let high = values.max().map(text) else { return nil }
  return low == high ? low : "\(low) to \(high)"
}
