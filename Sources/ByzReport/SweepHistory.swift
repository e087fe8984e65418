import ByzRecord
import ByzText
import ByzTopology
import Foundation

/// A sweep's table and runs, read from its directory.
public struct SweepHistory: Sendable {
  /// The finished runs. Without `--keep`, they have only evaluations.
  public let runs: [RunHistory]
  private let caption: String
  private let rows: [[String]]
  private let heads: Int

  private static let resultsName = "results.csv"

  /// Whether `directory` is a sweep's directory.
  public static func isThere(in directory: String) -> Bool { access("\(directory)/\(resultsName)", F_OK) == 0 }

  /// - Parameter directory: a sweep's directory.
  /// - Throws: if its files cannot be read.
  public init(in directory: String) throws {
    let text = try RunDirectory.text(of: "table.md", inSweep: directory)
    let lines = text.split(separator: "\n")
    caption = String(lines.first ?? "")
    rows = lines.filter { $0.hasPrefix("| ") && !$0.hasPrefix("| ---") }.map { line in
      // Vertical bars in cells are escaped by a backslash.
      line.dropFirst(2).dropLast(2).replacing("\\|", with: "\0").split(separator: "|", omittingEmptySubsequences: false)
        .map { $0.trimmingCharacters(in: .whitespaces).replacing("\0", with: "|") }
    }
    let lined = CSV.rows(try RunDirectory.text(of: Self.resultsName, inSweep: directory))
    let columns = lined.first ?? []
    // Skipping other lines also bounds the time that a very long header costs.
    let results = lined.filter { $0.count == columns.count }
    guard let axes = columns.firstIndex(of: "made"), let caseIndex = columns.firstIndex(of: "case") else {
      runs = []
      heads = 0
      return
    }
    // One axis is across the table, and the seed is averaged.
    heads = max(0, columns[..<axes].count { $0 != Grid.seedName } - 1)
    // Axes with a single value don't distinguish runs.
    let varying = (0..<axes).filter { axis in Set(results.dropFirst().map { $0[axis] }).count > 1 }
    var seen: Set<String> = [""]
    runs = results.dropFirst().compactMap { row in
      guard columns.firstIndex(of: "excluded").map({ row[$0] }) != "yes", seen.insert(row[caseIndex]).inserted,
        var run = try? RunHistory(in: RunDirectory(path: "\(directory)/runs/\(row[caseIndex])", beneath: directory))
      else { return nil }
      let seedless = varying.filter { columns[$0] != Grid.seedName }.map { row[$0] }.joined(separator: ", ")
      run.sharedName = seedless.isEmpty ? run.topology.name : seedless
      run.name = varying.isEmpty ? run.topology.name : varying.map { row[$0] }.joined(separator: ", ")
      return run.updated()
    }
  }

  var title: String { String(caption.prefix { $0 != ":" }) }

  /// The table, with stronger colours for better results.
  var markup: Markup {
    guard let head = rows.first else { return "<h1>\(caption)</h1>" }
    // It is unknown whether high values of the user's metrics are good.
    let isMetric = caption.contains(": \(Grid.Metric.metricPrefix)")
    let meaning = isMetric ? "higher values" : "better results"
    let isBetterHigh = ![": loss", ": model spread"].contains { caption.contains($0) }
    let values = Set(rows.dropFirst().flatMap { $0.dropFirst(heads).compactMap(Self.number) }).sorted {
      isBetterHigh ? $0 < $1 : $0 > $1
    }
    let ranks = Dictionary(uniqueKeysWithValues: zip(values, values.indices))
    let body = rows.dropFirst().map { row -> Markup in
      let cells = row.enumerated().map { column, cell -> Markup in
        let number = column < heads ? nil : Self.number(cell)
        guard let rank = number.flatMap({ ranks[$0] }) else { return "<td>\(cell)</td>" }
        return "<td style=\"--share:\(50 * (rank + 1) / values.count)%\">\(cell)</td>"
      }
      return "<tr>\(cells)</tr>\n"
    }
    return """
      <h1>\(caption)</h1><div class="wide"><table class="shades"><thead>\
      <tr>\(head.map { name -> Markup in "<th>\(name)</th>" })</tr></thead>\
      <tbody>\(body)</tbody></table></div><p>Stronger colours mean \(meaning).</p>
      """
  }

  /// The result at the start of a cell; nil for a count of runs, which has no decimal point.
  private static func number(_ cell: String) -> Double? {
    let text = cell.prefix { $0 != " " && $0 != "," }
    return text.contains(".") ? Double(text).flatMap { $0.isFinite ? $0 : nil } : nil
  }
}
