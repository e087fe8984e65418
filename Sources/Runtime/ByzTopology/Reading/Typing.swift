import ByzSchema
import ByzText
import Foundation

/// Names the mistakes that word processors, web pages and habits leave in YAML. Most are invisible in an error.
enum Typing {
  /// No-break spaces, and those without width.
  private static let spaces: Set<Unicode.Scalar> = ["\u{A0}", "\u{2007}", "\u{202F}", "\u{200B}", "\u{2060}"]

  /// The likely cause of a syntax error in `line`; nil if there is none.
  static func mistake(inLine line: Substring) -> String? {
    if line.prefix(while: \.isWhitespace).contains("\t") { return "this line is indented with a tab; use spaces" }
    if line.hasPrefix("```") { return "this line belongs to the Markdown around the text; remove it" }
    if line.contains(/"[A-Za-z]:\\/) { return "in double quotes, a backslash is special; write paths with slashes" }
    return mistake(inUnquoted: String(line.replacing(/"[^"]*"|'[^']*'/, with: "").prefix { $0 != "#" }))
  }

  static func mistake(inUnquoted text: String) -> String? {
    if let space = text.unicodeScalars.first(where: spaces.contains) {
      return "there is a no-break or invisible space (\(String(format: "U+%04X", space.value))) in '\(text.shown())'; "
        + "type it again with ordinary spaces, or if it belongs there, put the text in quotes"
    }
    let isQuoted = text.unicodeScalars.first.map("“”„‘’".unicodeScalars.contains) == true
    return isQuoted ? "\(text.shown()) has typographic quotes; write straight ones" : nil
  }

  /// In `{rate: 0,1}`, YAML takes the digits after the comma for a key.
  static func decimalComma(in entries: [Tree.Entry]) -> (entry: Tree.Entry, mistake: String)? {
    for (entry, next) in zip(entries, entries.dropFirst()) where next.value.isNull && Field.decimal(next.key) != nil {
      guard let text = entry.value.plainText, text.last?.isNumber == true else { continue }
      let number = "\(text),\(next.key)".shown()
      return (
        entry,
        "\(entry.key.shown()): in '\(number)', the comma ends the field; write a decimal point, and nothing "
          + "between thousands"
      )
    }
    return nil
  }
}
