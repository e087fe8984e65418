import ByzProtocol
import ByzRecord
import ByzText
import ByzTopology
import Foundation

/// The results of a sweep as a table: a column for each value of one axis, a row for each combination of the others,
/// and means over the seeds.
public struct SweepTable {
  private let grid: Grid
  private let rows: [SweepRow]
  private let metric: Grid.Metric

  init(_ rows: [SweepRow], of grid: Grid) {
    self.grid = grid
    self.rows = rows
    metric = grid.metric ?? (rows.contains { $0.summary?.accuracy != nil } ? .accuracy : .loss)
  }

  private var rowAxes: [Int] { grid.axes.indices.filter { $0 != grid.columns && $0 != grid.seedAxis } }

  /// The format of a table.
  public enum Format: String, CaseIterable, Sendable {
    /// Markdown, also readable as text.
    case markdown
    /// A LaTeX `tabular`.
    case latex
    /// Comma-separated values.
    case csv
  }

  /// The table, with a caption except as CSV.
  func text(as format: Format = .markdown) -> String {
    let columns = grid.columns.map { grid.axes[$0].values.map(\.label) } ?? [metric.facts.words]
    var order: [[String]] = []
    var cells: [[String]: [String: [SweepRow]]] = [:]
    for row in rows {
      let head = rowAxes.map { row.labels[$0] }
      if cells[head] == nil { order.append(head) }
      cells[head, default: [:]][grid.columns.map { row.labels[$0] } ?? metric.facts.words, default: []].append(row)
    }
    let body = order.map { head in head + columns.map { cell(of: cells[head]?[$0] ?? []) } }
    let lines = [rowAxes.map { grid.shortNames[$0] } + columns] + body
    return switch format {
    case .markdown: ([caption, ""] + Self.lines(lines)).joined(separator: "\n") + "\n"
    case .latex: (["% \(caption)"] + Self.tabular(lines, heads: rowAxes.count)).joined(separator: "\n") + "\n"
    case .csv: CSV.text(lines)
    }
  }

  /// - Parameter heads: the number of left-aligned columns.
  private static func tabular(_ cells: [[String]], heads: Int) -> [String] {
    let lines = cells.map { row in row.map(inLaTeX).joined(separator: " & ") + " \\\\" }
    let columns = String(repeating: "l", count: heads) + String(repeating: "r", count: cells[0].count - heads)
    return ["\\begin{tabular}{\(columns)}", "\\hline", lines[0], "\\hline"] + lines.dropFirst() + [
      "\\hline", "\\end{tabular}",
    ]
  }

  private var caption: String {
    let seeds = grid.seedAxis.map { grid.axes[$0].values.count } ?? 1
    let mean = ", mean and standard deviation over \(seeds) seeds"
    let kind = rows.lazy.compactMap(\.run?.kind).first == .processes ? "real processes" : "simulated"
    return "\(grid.name) (\(kind)): \(metric.facts.words)" + (seeds > 1 ? mean : "")
      + (grid.columns.map { ", by \(grid.shortNames[$0])" } ?? "") + (isUnknown ? "; no run has this result" : "")
      + commonFaults
  }

  /// Whether no completed run has the chosen result, whose name may be misspelled.
  private var isUnknown: Bool {
    let summaries = rows.compactMap(\.summary).filter { $0.outcome == .completed }
    return !summaries.isEmpty && !summaries.contains { metric.facts.value($0) != nil }
  }

  private var commonFaults: String {
    let all = rows.compactMap(\.run?.topology.faults)
    let common = (all.first ?? [:]).filter { node, fault in all.allSatisfy { $0[node] == fault } }
    var groups: [(first: NodeID, last: NodeID, fault: String)] = []
    for (node, fault) in common.sorted(by: { $0.key < $1.key }) {
      if let (_, last, previous) = groups.last, previous == fault.description, last.role == node.role,
        last.index == node.index - 1
      {
        groups[groups.count - 1].last = node
      } else {
        groups.append((node, node, fault.description))
      }
    }
    let words = groups.map { first, last, fault in
      first == last ? "\(first): \(fault)" : "\(first) to \(last.index): \(fault)"
    }
    return groups.isEmpty ? "" : "; in all runs \(words.joined(separator: ", "))"
  }

  /// The mean and the standard deviation of the completed runs, and the other outcomes. The best accuracy also counts
  /// diverged runs.
  private func cell(of rows: [SweepRow]) -> String {
    let counted = rows.filter { $0.outcome == "completed" || metric == .bestAccuracy && $0.outcome == "diverged" }
    let facts = metric.facts
    func text(_ value: Double) -> String { String(format: facts.format, value) }
    let values = counted.compactMap { $0.summary.flatMap(facts.value) }
    var parts: [String] = []
    if let mean = mean(of: values) {
      let squares = values.reduce(0) { $0 + ($1 - mean) * ($1 - mean) }
      let deviation = (squares / Double(max(1, values.count - 1))).squareRoot()
      parts.append(text(mean) + (values.count > 1 ? " ± \(text(deviation))" : ""))
    } else if rows.contains(where: { $0.outcome == "completed" }) {
      parts.append("completed")
    }
    for outcome in ["diverged", "failed", "stopped", "invalid", "unfinished"] {
      let count = rows.count { ($0.outcome ?? "unfinished") == outcome }
      if count > 0 { parts.append(count == rows.count ? outcome : "\(count) of \(rows.count) \(outcome)") }
    }
    return parts.joined(separator: ", ")
  }

  private static func inLaTeX(_ text: String) -> String {
    text.map { character in
      switch character {
      case "±": "$\\pm$"
      case "\\": "\\textbackslash{}"
      case "~", "^": "\\\(character){}"
      case "&", "%", "$", "#", "_", "{", "}": "\\\(character)"
      default: String(character)
      }
    }.joined()
  }

  /// A Markdown table, padded for reading as text.
  private static func lines(_ rows: [[String]]) -> [String] {
    let cells = rows.map { row in row.map { $0.replacing("|", with: "\\|") } }
    let widths = cells[0].indices.map { column in max(3, cells.map { $0[column].count }.max() ?? 0) }
    let lines = cells.map { row in
      let padded = zip(row, widths).map { $0 + String(repeating: " ", count: $1 - $0.count) }
      return "| \(padded.joined(separator: " | ")) |"
    }
    let rule = "| \(widths.map { String(repeating: "-", count: $0) }.joined(separator: " | ")) |"
    return [lines[0], rule] + lines.dropFirst()
  }
}

extension Grid.Metric {
  fileprivate var facts: (words: String, format: String, value: (RunSummary) -> Double?) {
    switch self {
    case .accuracy: ("accuracy", "%.4f", { $0.accuracy })
    case .bestAccuracy: ("best accuracy", "%.4f", { $0.bestAccuracy })
    case .loss: ("loss", "%#.4g", { $0.loss })
    case .modelSpread: ("model spread", "%#.4g", { $0.modelSpread })
    case .custom(let name): (Self.metricPrefix + name, "%#.4g", { $0.metrics?[name] })
    }
  }
}
