/// Comma-separated values (RFC 4180), with lines that end in a line feed alone.
package enum CSV {
  /// Formats `rows`, and ends each with a line feed.
  package static func text(_ rows: [[String]]) -> String {
    rows.map { row in row.map(field).joined(separator: ",") + "\n" }.joined()
  }

  /// Parses the result of `text(_:)`.
  package static func rows(_ text: String) -> [[String]] {
    var rows: [[String]] = []
    var row: [String] = []
    var field: String.UnicodeScalarView = .init()
    var isQuoted = false
    var followsClosingQuote = false
    for scalar in text.unicodeScalars {
      // In a quoted field, two quotes stand for one, and a single quote ends the quoting.
      if scalar == "\"" {
        if followsClosingQuote { field.append(scalar) }
        followsClosingQuote = isQuoted
        isQuoted.toggle()
        continue
      }
      followsClosingQuote = false
      switch scalar {
      case "," where !isQuoted:
        row.append(String(field))
        field = .init()
      case "\n" where !isQuoted:
        rows.append(row + [String(field)])
        row = []
        field = .init()
      default:
        field.append(scalar)
      }
    }
    return rows
  }

  /// `text` as a field, in quotes if it contains a comma, a quote or a line break.
  package static func field(_ text: String) -> String {
    // By scalars: Swift treats CR LF, and a quote with a combining accent, as one character.
    guard text.unicodeScalars.contains(where: { ",\"\r\n".unicodeScalars.contains($0) }) else { return text }
    let escaped = text.unicodeScalars.map { $0 == "\"" ? "\"\"" : "\($0)" }
    return "\"\(escaped.joined())\""
  }
}
