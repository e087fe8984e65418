import ByzHistory
import ByzProtocol
import ByzSystem
import ByzText
import Foundation

/// Shows the sites' data side by side: a row for each worker, with a bar for each check.
enum DataBars {
  private static let rowHeight = 22.0
  private static let maxRows = 24

  /// Nil if the run has compared nothing.
  static func figure(of run: RunHistory) -> Figure? {
    let topology = run.topology
    let all = DataComparison(run.directory.dataReports(in: topology), tolerating: topology.quorums.workers.byzantine)
      .rows
    let named = all.filter { $0.isMisfit || !$0.oversized.isEmpty }
    let others = all.filter { !$0.isMisfit && $0.oversized.isEmpty }
    let rows = (named + others).prefix(maxRows).sorted { $0.worker < $1.worker }
    let checks: [(title: String, limit: Int, levels: [Int?])] = [
      ("largest input / usual", DataComparison.sizeLimit, rows.map { $0.sizes.max() }),
      ("worst classes' loss / usual", DataComparison.misfitLimit, rows.map(\.misfit)),
    ].filter { $0.levels.contains { $0 != nil } }
    if checks.isEmpty { return nil }
    let labels = NodeLabels(topology)
    let left = labels.width(of: rows.map(\.worker))
    let width = (SVGDrawing.width - left) / Double(checks.count)
    let names = rows.enumerated().map { index, row -> Markup in
      "<text x=\"\(left - 6)\" y=\"\(top(of: index) + 12)\" text-anchor=\"end\">\(labels.name(of: row.worker))</text>"
    }
    let panels = checks.enumerated().map { index, check in
      panel(check.title, check.levels, limit: check.limit, at: left + Double(index) * width, width: width - 56)
    }
    return Figure(
      id: "site-data", title: "The sites' data, compared",
      caption: "What each site has measured on its own data, as a multiple of the usual value. A bar that passes the "
        + "limit is a finding."
        + (all.count > rows.count ? " Only \(rows.count) of \(all.count) workers are shown." : ""),
      drawing: SVGDrawing(height: top(of: rows.count) + 20, content: "\(names)\(panels)"))
  }

  private static func top(of row: Int) -> Double { 24 + rowHeight * Double(row) }

  /// The bars of one check, on a linear scale.
  private static func panel(_ title: String, _ levels: [Int?], limit: Int, at left: Double, width: Double) -> Markup {
    let scale = width / DataComparison.factor(ofLevels: levels.compactMap(\.self).reduce(limit, max))
    let bars = levels.enumerated().map { row, level -> Markup in
      guard let level else { return "<text x=\"\(left)\" y=\"\(top(of: row) + 12)\">no report</text>" }
      let factor = DataComparison.factor(ofLevels: level)
      let tint = level >= limit ? Tint.orange : .blue
      return """
        <path class="area \(tint.name)" d="M\(left) \(top(of: row))h\(max(1, scale * factor))v15H\(left)z"/>\
        <text x="\(left + width + 6)" y="\(top(of: row) + 12)">\(readable(factor, digits: 2))×</text>
        """
    }
    let stroke = left + scale * DataComparison.factor(ofLevels: limit - 1)
    return """
      <text x="\(left)" y="14">\(title)</text>\(bars)<path class="axis" d="M\(stroke) 20V\(top(of: levels.count))"/>\
      <text x="\(stroke)" y="\(top(of: levels.count) + 13)" text-anchor="middle">limit</text>
      """
  }
}
