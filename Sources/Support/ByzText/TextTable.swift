/// Rows of text in aligned columns. All tables that the programs print are made with it.
package struct TextTable {
  package enum Alignment {
    case left, right
  }

  private let rows: [[String]]
  private let alignment: (Int) -> Alignment

  /// - Parameters:
  ///   - rows: the cells of each row. A heading is a row like the others, and a row may lack its last cells.
  ///   - alignment: returns the alignment of a column, counted from 0.
  package init(_ rows: [[String]], alignment: @escaping (Int) -> Alignment = { _ in .left }) {
    self.rows = rows
    self.alignment = alignment
  }

  /// A line for each row, indented by two spaces. A column without any text takes no room.
  package var lines: [String] {
    paddedRows(minWidth: 0).map { cells in
      var line = cells.filter { !$0.isEmpty }.map { "  \($0)" }.joined()
      while line.last == " " { line.removeLast() }
      return line
    }
  }

  /// The lines of a Markdown table whose heading is the first row.
  package var markdownLines: [String] {
    let escaped = rows.map { row in
      row.map { $0.split(separator: "|", omittingEmptySubsequences: false).joined(separator: "\\|") }
    }
    var rows = TextTable(escaped, alignment: alignment).paddedRows(minWidth: 3)
    guard let heading = rows.first else { return [] }
    rows.insert(heading.map { String(repeating: "-", count: $0.count) }, at: 1)
    return rows.map { "| \($0.joined(separator: " | ")) |" }
  }

  private func paddedRows(minWidth: Int) -> [[String]] {
    var widths = [Int](repeating: minWidth, count: rows.map(\.count).max() ?? 0)
    for row in rows {
      for (column, cell) in row.enumerated() { widths[column] = max(widths[column], cell.count) }
    }
    return rows.map { row in
      row.enumerated().map { column, cell in cell.padded(to: widths[column], alignment(column)) }
    }
  }
}

extension String {
  /// This text, filled up with spaces to at least `width` characters.
  package func padded(to width: Int, _ alignment: TextTable.Alignment = .left) -> String {
    let spaces = String(repeating: " ", count: Swift.max(0, width - count))
    return alignment == .left ? self + spaces : spaces + self
  }
}
