import Foundation

func fixed(_ number: Double, digits: Int = 2) -> String { String(format: "%.\(digits)f", number) }

func milliseconds(_ seconds: Double) -> String {
  String(format: seconds < 1e-5 ? "%.5f" : "%.3f", 1e3 * seconds)
}

/// Aligns columns: the first one left, the others right.
func table(_ rows: [[String]]) -> String {
  let columns = rows.map(\.count).max() ?? 0
  let widths = (0..<columns).map { column in rows.map { $0.count > column ? $0[column].count : 0 }.max() ?? 0 }
  return rows.map { row in
    let cells = row.enumerated().map { column, cell in
      let space = String(repeating: " ", count: widths[column] - cell.count)
      return column == 0 ? cell + space : space + cell
    }
    return "  " + cells.joined(separator: "   ")
  }.joined(separator: "\n")
}
