import ByzGrid
import ByzHistory
import ByzProtocol
import ByzReport
import ByzRunStore
import ByzText
import ByzTopology
import Foundation

/// The results of a sweep as a table: a column for each value of one axis, a row for each combination of the others,
/// and means over the seeds.
package struct SweepTable {
  private let grid: Grid
  private let rows: [SweepRow]
  private let metric: Grid.Metric

  init(_ rows: [SweepRow], of grid: Grid) {
    self.grid = grid
    self.rows = rows
    metric = grid.metric ?? (rows.contains { $0.summary?.accuracy != nil } ? .accuracy : .loss)
  }

  /// Only completed runs count, but the best accuracy also counts if the model diverged later.
  var results: SweepResults {
    let axes = grid.axes.indices.filter { $0 != grid.seedAxis }
    let runs = rows.map { row in
      let counts = row.summary?.outcome == .completed || metric == .bestAccuracy && row.summary?.outcome == .diverged
      return SweepResults.Run(
        labels: axes.map { row.labels[$0] }, seed: grid.seedAxis.map { row.labels[$0] },
        id: row.summary == nil ? nil : row.run?.id, outcome: row.outcome ?? "unfinished",
        value: counts ? row.summary.flatMap(metric.facts.value) : nil)
    }
    return SweepResults(
      caption: caption, metric: metric.facts.words, ranking: metric.facts.ranking,
      axes: axes.map { SweepResults.Axis(name: grid.axes[$0].name, shortName: grid.shortNames[$0]) },
      columns: axes.firstIndex { $0 == grid.columns }, worstOver: axes.firstIndex { $0 == grid.worstOver },
      bestOver: axes.firstIndex { $0 == grid.bestOver }, runs: runs)
  }

  /// The format of a table.
  package enum Format: String, CaseIterable, Sendable {
    /// Markdown, also readable as text.
    case markdown
    /// A LaTeX `tabular`.
    case latex
    /// Comma-separated values.
    case csv
  }

  /// The table, with a caption and the best result of each row in bold, except as CSV.
  func text(as format: Format = .markdown) -> String {
    func plain(_ text: String) -> String { format == .latex ? Self.inLaTeX(text) : text }
    func bold(_ text: String) -> String {
      switch format {
      case .markdown: "**\(text)**"
      case .latex: "\\textbf{\(plain(text))}"
      case .csv: text
      }
    }
    let results = results
    let rows = results.rows
    let body = rows.map { row in row.labels.map(plain) + row.cells.map { $0.isBest ? bold($0.text) : plain($0.text) } }
    let lines = [results.header.map(plain)] + body
    let heads = rows.first?.labels.count ?? 0
    return switch format {
    case .markdown: ([caption, ""] + TextTable(lines).markdownLines).joined(separator: "\n") + "\n"
    case .latex: (["% \(caption)"] + Self.tabular(lines, heads: heads)).joined(separator: "\n") + "\n"
    case .csv: CSV.text(lines)
    }
  }

  /// - Parameter heads: the number of left-aligned columns.
  private static func tabular(_ cells: [[String]], heads: Int) -> [String] {
    let lines = cells.map { row in row.joined(separator: " & ") + " \\\\" }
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
      + choices + commonFaults
  }

  private var choices: String {
    let words = [("worst", grid.worstOver), ("best", grid.bestOver)].compactMap { word, axis in
      axis.map { "the \(word) over \(grid.shortNames[$0]) (\(grid.axes[$0].values.count) tried)" }
    }
    return words.isEmpty ? "" : "; each cell is \(words.joined(separator: ", and then ")), named in brackets"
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

  private static func inLaTeX(_ text: String) -> String {
    // A special character can be part of a longer `Character`.
    text.unicodeScalars.map { character in
      switch character {
      case "±": "$\\pm$"
      case "\\": "\\textbackslash{}"
      // The end of the previous row would take these as its arguments.
      case "[", "*": "{\(character)}"
      case "<", ">", "|": "$\(character)$"
      case "~", "^": "\\\(character){}"
      case "&", "%", "$", "#", "_", "{", "}": "\\\(character)"
      default: String(character)
      }
    }.joined()
  }
}

extension Grid.Metric {
  fileprivate var facts: (words: String, ranking: SweepResults.Ranking, value: (RunSummary) -> Double?) {
    switch self {
    case .accuracy: ("accuracy", .accuracy, { $0.accuracy })
    case .bestAccuracy: ("best accuracy", .accuracy, { $0.bestAccuracy })
    case .loss: ("loss", .lowerIsBetter, { $0.loss })
    case .modelSpread: ("model spread", .lowerIsBetter, { $0.modelSpread })
    case .custom(let name): (Self.metricPrefix + name, .unknown, { $0.metrics?[name] })
    }
  }
}
