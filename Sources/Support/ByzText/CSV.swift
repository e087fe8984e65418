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
        row.append(marking(String(field), isRemoving: true))
        field = .init()
      case "\n" where !isQuoted:
        rows.append(row + [marking(String(field), isRemoving: true)])
        row = []
        field = .init()
      default:
        field.append(scalar)
      }
    }
    return rows
  }

  /// Adds or removes an apostrophe wherever a spreadsheet may see a formula begin. One that expects semicolons or tabs
  /// ignores the quotes. A text that seems to have the apostrophe gets another, which keeps the two apart.
  private static func marking(_ text: String, isRemoving: Bool = false) -> String {
    guard Double(text) == nil, text.unicodeScalars.contains(where: "=+-@".unicodeScalars.contains) else { return text }
    let start = /(^|[;\t\r\n])(')?(?=[' ]*[-=+@])/.matchingSemantics(.unicodeScalar)
    return text.replacing(start) { $0.1 + (isRemoving ? "" : "'\($0.2 ?? "")") }
  }

  /// `value` as a field, in quotes if it contains a quote, a line break, or what any spreadsheet takes for a separator.
  private static func field(_ value: String) -> String {
    let text = marking(value)
    // By scalars: Swift treats CR LF, and a quote with a combining accent, as one character.
    guard text.unicodeScalars.contains(where: { ",;\t\"\r\n".unicodeScalars.contains($0) }) else { return text }
    let escaped = text.unicodeScalars.map { $0 == "\"" ? "\"\"" : "\($0)" }
    return "\"\(escaped.joined())\""
  }
}
