/// Finds the strings and comments of a Python file, line by line. The result is meaningless if Python rejects the file.
struct PythonLexer {
  enum Part { case code, string, comment }

  private enum Context {
    case string(quotes: [Unicode.Scalar], hasFields: Bool)
    /// The `x` in `f"{x:>5}"`.
    case field
    /// The `>5` in it.
    case format
    case brackets
  }

  /// The innermost one is the last.
  private var contexts: [Context] = []

  /// What each character of the next line belongs to. `line` has no line break.
  mutating func parts(of line: [Unicode.Scalar]) -> [Part] {
    var parts: [Part] = []
    while parts.count < line.count {
      let rest = line[parts.count...]
      let (part, length) =
        switch contexts.last {
        case .string(let quotes, let hasFields): (Part.string, readString(rest, until: quotes, hasFields: hasFields))
        case .format: (Part.string, readFormat(rest))
        case _ where rest.first == "#": (Part.comment, rest.count)
        default: (Part.code, readCode(rest, after: line[..<parts.count]))
        }
      parts += repeatElement(part, count: min(length, rest.count))
    }
    return parts
  }

  // Each of these reads the beginning of `rest`, and returns how many characters it has read.

  private mutating func readString(_ rest: ArraySlice<Unicode.Scalar>, until quotes: [Unicode.Scalar], hasFields: Bool)
    -> Int
  {
    if rest.starts(with: quotes) {
      contexts.removeLast()
      return quotes.count
    }
    let next = rest.dropFirst().first
    if rest.first == "\\" { return next == "{" ? 1 : 2 }
    guard hasFields, rest.first == "{" else { return 1 }
    if next == "{" { return 2 }
    contexts.append(.field)
    return 1
  }

  private mutating func readFormat(_ rest: ArraySlice<Unicode.Scalar>) -> Int {
    if rest.first == "{" { contexts.append(.field) }
    if rest.first == "}" { contexts.removeLast() }
    return 1
  }

  private mutating func readCode(_ rest: ArraySlice<Unicode.Scalar>, after before: ArraySlice<Unicode.Scalar>) -> Int {
    let first = rest[rest.startIndex]
    switch first {
    case "'", "\"":
      let quotes = rest.starts(with: [first, first, first]) ? [first, first, first] : [first]
      let letters = before.reversed().prefix { $0.properties.isAlphabetic }
      let prefix = String(String.UnicodeScalarView(letters.reversed())).lowercased()
      contexts.append(.string(quotes: quotes, hasFields: ["f", "fr", "rf", "t", "tr", "rt"].contains(prefix)))
      return quotes.count
    case "(", "[", "{": contexts.append(.brackets)
    case ")", "]", "}": _ = contexts.popLast()
    case ":": if case .field = contexts.last { contexts[contexts.count - 1] = .format }
    default: break
    }
    return 1
  }
}
