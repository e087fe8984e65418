extension String {
  /// Untrusted text for a terminal: one line of bounded length, without control characters or changes of direction.
  package var sanitized: String { sanitized(atMost: 400) }

  /// The first `limit` Unicode scalars, followed by `...` if there are more. U+FFFD replaces unprintable ones.
  package func sanitized(atMost limit: Int) -> String {
    let clipped = unicodeScalars.prefix(limit)
    let visible = clipped.map { scalar -> Unicode.Scalar in
      switch scalar.properties.generalCategory {
      case .control, .format, .lineSeparator, .paragraphSeparator, .privateUse, .unassigned: "\u{FFFD}"
      default: scalar
      }
    }
    return String(String.UnicodeScalarView(visible)) + (clipped.endIndex < unicodeScalars.endIndex ? "..." : "")
  }

  /// The text as one argument for a shell, also after copying it from a terminal.
  package var shellQuoted: String {
    let plain = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_./:=,@%+".utf8
    if !isEmpty, utf8.allSatisfy({ plain.contains($0) }) { return self }
    // By scalars: Swift treats a quote with a combining accent as one character.
    let escaped = unicodeScalars.map { $0 == "'" ? "'\\''" : "\($0)" }
    return "'\(escaped.joined())'"
  }

  /// A short, sanitized excerpt of untrusted text, for quoting in a message.
  package func shown(atMost limit: Int = 60) -> String { sanitized(atMost: limit) }
}
