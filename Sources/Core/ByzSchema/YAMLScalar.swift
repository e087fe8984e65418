extension String {
  /// The text as a YAML scalar, in double quotes only if necessary.
  package var yamlScalar: String {
    let isWord = unicodeScalars.allSatisfy(\.isPlainInYAML)
    if isWord, let first, first.isLetter || first == "/", !Tree.nullWords.contains(self) { return self }
    return "\"\(unicodeScalars.map(\.inDoubleQuotes).joined())\""
  }
}

extension [String] {
  /// The texts as a YAML list on one line.
  package var yamlList: String { "[\(map(\.yamlScalar).joined(separator: ", "))]" }
}

extension Unicode.Scalar {
  /// These characters have no meaning in YAML, except a digit or a hyphen at the start.
  fileprivate var isPlainInYAML: Bool {
    switch self {
    case "a"..."z", "A"..."Z", "0"..."9", ".", "_", "-", "/": true
    default: false
    }
  }

  fileprivate var inDoubleQuotes: String {
    switch self {
    case "\"", "\\": return "\\\(self)"
    // YAML folds line and paragraph separators like line feeds. Formatting characters can reverse the shown text.
    case _
    where value < 0x20 || !isYAMLText || properties.generalCategory == .format
      || ["\u{85}", "\u{2028}", "\u{2029}"].contains(self):
      let digits = String(value, radix: 16)
      return "\\U" + String(repeating: "0", count: 8 - digits.count) + digits
    default: return String(self)
    }
  }
}

extension Unicode.Scalar {
  /// Whether YAML permits this character (YAML 1.2, production 1), other than a byte order mark at the start.
  package var isYAMLText: Bool {
    switch value {
    case 0x09, 0x0A, 0x0D, 0x20...0x7E, 0x85, 0xA0...0xD7FF, 0xE000...0xFEFE, 0xFF00...0xFFFD, 0x10000...0x10FFFF: true
    default: false
    }
  }
}
