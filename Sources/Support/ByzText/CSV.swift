/// Comma-separated values (RFC 4180), with lines that end in a line feed alone.
///
/// A spreadsheet would execute a text such as `=1+1`, so that gets a leading apostrophe. Readers remove it again.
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
        row.append(withoutApostrophe(String(field)))
        field = .init()
      case "\n" where !isQuoted:
        rows.append(row + [withoutApostrophe(String(field))])
        row = []
        field = .init()
      default:
        field.append(scalar)
      }
    }
    return rows
  }

  /// Whether `text` gets an apostrophe. So does one that seems to have it already, which keeps the two apart.
  private static func isFormula(_ text: String) -> Bool {
    let first = text.unicodeScalars.first { $0 != "'" && !$0.properties.isWhitespace }
    return first.map("=+-@".unicodeScalars.contains) == true && Double(text) == nil
  }

  private static func withoutApostrophe(_ field: String) -> String {
    field.unicodeScalars.first == "'" && isFormula(field) ? String(field.unicodeScalars.dropFirst()) : field
  }

  /// `value` as a field, in quotes if it contains a quote, a line break, or what any spreadsheet takes for a separator.
  private static func field(_ value: String) -> String {
    let text = isFormula(value) ? "'\(value)" : value
    // By scalars: Swift treats CR LF, and a quote with a combining accent, as one character.
    guard text.unicodeScalars.contains(where: { ",;\t\"\r\n".unicodeScalars.contains($0) }) else { return text }
    let escaped = text.unicodeScalars.map { $0 == "\"" ? "\"\"" : "\($0)" }
    return "\"\(escaped.joined())\""
  }
}
