import Foundation

struct InvalidTable: Error, CustomStringConvertible {
  let description: String
}

/// The numbers of the named `columns`, for each row of a CSV file as a spreadsheet saves it.
///
/// The header decides where each column is. A table with semicolons or tabs may have decimal commas.
func readTable(_ file: URL, columns: [String]) throws -> [[Float]] {
  guard let text = String(validating: try Data(contentsOf: file), as: UTF8.self) else {
    throw InvalidTable(description: "\(file.path) is not UTF-8 text; save it as CSV with that encoding")
  }
  let lines = zip(1..., text.split(omittingEmptySubsequences: false, whereSeparator: \.isNewline))
    .filter { $1.contains { $0.isLetter || $0.isNumber } }
  let separator = lines.first?.1.first(where: ",;\t".contains) ?? ","
  let header = cells(in: lines.first?.1 ?? "", separatedBy: separator).map { $0.lowercased() }
  let positions = try columns.map { name in
    guard let position = header.firstIndex(of: name), header.lastIndex(of: name) == position else {
      throw InvalidTable(description: "\(file.path): its first row must name the column \(name) once, and is \(header)")
    }
    return position
  }
  let rows = lines.dropFirst().map { (number: $0, cells: cells(in: $1, separatedBy: separator)) }
  guard !rows.isEmpty else { throw InvalidTable(description: "\(file.path) has no row below its header") }
  if let row = rows.first(where: { $0.cells.count != header.count }) {
    throw InvalidTable(description: "\(file.path):\(row.number): \(row.cells.count) cells, not \(header.count)")
  }
  let marked = rows.flatMap { row in positions.map { row.cells[$0] } }.filter { $0.contains(where: ".,".contains) }
  if separator != ",", let cell = marked.first, marked.allSatisfy({ $0.contains(/^-?[1-9]\d{0,2}[.,]\d{3}$/) }) {
    throw InvalidTable(description: "\(file.path): '\(cell)' may have a thousands separator; save the numbers without")
  }
  let hasCommas = separator != "," && marked.contains { $0.contains(",") }
  return try rows.map { number, cells in
    try positions.map { position in
      let cell = cells[position]
      // Beside decimal commas, a point separates thousands.
      guard !(hasCommas && cell.contains(".")), let value = Float(hasCommas ? cell.replacing(",", with: ".") : cell),
        value.isFinite
      else {
        throw InvalidTable(description: "\(file.path):\(number): \(header[position]) must be a number, not '\(cell)'")
      }
      return value
    }
  }
}

/// The cells of `line` without quotes, spaces around them, or a byte order mark.
private func cells(in line: Substring, separatedBy separator: Character) -> [String] {
  var isQuoted = false
  let parts = line.split(omittingEmptySubsequences: false) { character in
    if character == "\"" { isQuoted.toggle() }
    return character == separator && !isQuoted
  }
  return parts.map { $0.trimmingCharacters(in: .whitespaces.union(["\"", "\u{FEFF}"])) }
}
