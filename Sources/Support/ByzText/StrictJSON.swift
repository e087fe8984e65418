/// A text that is compared by its bytes, as in Python. `String` takes the two spellings of an accent for the same.
package struct ExactText: Hashable, Comparable, ExpressibleByStringLiteral, CustomStringConvertible, Sendable {
  package let text: String

  package init(_ text: String) { self.text = text }
  package init(stringLiteral text: String) { self.text = text }

  package static func == (left: Self, right: Self) -> Bool { left.text.utf8.elementsEqual(right.text.utf8) }
  package static func < (left: Self, right: Self) -> Bool { left.text.utf8.lexicographicallyPrecedes(right.text.utf8) }
  /// The hash of a `String` takes quadratic time for a long row of accents.
  package func hash(into hasher: inout Hasher) {
    var text = text
    text.withUTF8 { hasher.combine(bytes: UnsafeRawBufferPointer($0)) }
  }

  /// The lines that are not empty.
  package var lines: [ExactText] {
    text.utf8.split(separator: UInt8(ascii: "\n")).map { ExactText(String(decoding: $0, as: UTF8.self)) }
  }

  /// The rest after `prefix`; nil if the text does not begin with it.
  package func after(_ prefix: String) -> ExactText? {
    guard text.utf8.starts(with: prefix.utf8) else { return nil }
    return ExactText(String(decoding: text.utf8.dropFirst(prefix.utf8.count), as: UTF8.self))
  }

  /// In quotes, and safe for a terminal.
  package var description: String { "'\(text.shown(atMost: 200))'" }
}

/// The part of JSON that all parsers read alike: UTF-8, no key twice, and no numbers but small whole ones from 0.
///
/// `JSONDecoder` accepts more, and takes the first of two equal keys, where Python takes the last.
package enum StrictJSON {
  case number(Int)
  case text(ExactText)
  case list([StrictJSON])
  case object([ExactText: StrictJSON])

  package struct Invalid: Error, CustomStringConvertible {
    /// What is wrong, as a sentence without its subject.
    package let description: String
  }

  package init(_ bytes: some Sequence<UInt8>) throws(Invalid) {
    var parser = Parser(bytes: Array(bytes))
    self = try parser.value(depth: 0)
    parser.skipSpace()
    guard parser.next == nil else { throw parser.invalid }
  }

  package var number: Int? { if case .number(let number) = self { number } else { nil } }
  package var text: ExactText? { if case .text(let text) = self { text } else { nil } }
  package var members: [ExactText: StrictJSON]? { if case .object(let members) = self { members } else { nil } }

  /// Nil unless this is a list, and `read` accepts all of its items.
  package func items<Item>(_ read: (StrictJSON) -> Item?) -> [Item]? {
    guard case .list(let items) = self else { return nil }
    let accepted = items.compactMap(read)
    return accepted.count == items.count ? accepted : nil
  }

  package static func texts(_ texts: [String]) -> StrictJSON { .list(texts.map { .text(ExactText($0)) }) }

  /// The value as JSON. Hashes of models depend on this spelling.
  package var written: String {
    switch self {
    case .number(let number): return "\(number)"
    case .text(let text): return "\"\(text.text.escaping(Self.escape(of:)))\""
    case .list(let items): return "[\(items.map(\.written).joined(separator: ","))]"
    case .object(let members):
      let pairs = members.sorted { $0.key < $1.key }.map { "\(Self.text($0.key).written):\($0.value.written)" }
      return "{\(pairs.joined(separator: ","))}"
    }
  }

  private static func escape(of scalar: Unicode.Scalar) -> String? {
    if scalar < " " { return "\\u00\([UInt8(scalar.value)].hexadecimal)" }
    return scalar == "\"" || scalar == "\\" ? "\\\(scalar)" : nil
  }
}

private struct Parser {
  let bytes: [UInt8]
  var position = 0

  private static let maxDepth = 8
  private static let maxDigits = 15
  private static let escapes: [Unicode.Scalar: Unicode.Scalar] = [
    "\"": "\"", "\\": "\\", "/": "/", "b": "\u{8}", "f": "\u{C}", "n": "\n", "r": "\r", "t": "\t",
  ]

  /// The next byte, as a character of Latin-1.
  var next: Unicode.Scalar? { position < bytes.count ? Unicode.Scalar(bytes[position]) : nil }
  var invalid: StrictJSON.Invalid { StrictJSON.Invalid(description: "is invalid at byte \(position)") }

  mutating func skipSpace() {
    while next == " " || next == "\n" || next == "\r" || next == "\t" { position += 1 }
  }

  private mutating func take(_ sign: Unicode.Scalar) -> Bool {
    skipSpace()
    guard next == sign else { return false }
    position += 1
    return true
  }

  mutating func value(depth: Int) throws(StrictJSON.Invalid) -> StrictJSON {
    guard depth < Self.maxDepth else { throw invalid }
    if take("\"") { return .text(try restOfText()) }
    if take("[") {
      var items: [StrictJSON] = []
      while !take("]") {
        guard items.isEmpty || take(",") else { throw invalid }
        items.append(try value(depth: depth + 1))
      }
      return .list(items)
    }
    guard take("{") else { return .number(try number()) }
    var members: [ExactText: StrictJSON] = [:]
    while !take("}") {
      guard members.isEmpty || take(","), take("\"") else { throw invalid }
      let key = try restOfText()
      guard members[key] == nil else { throw StrictJSON.Invalid(description: "has \(key) twice") }
      guard take(":") else { throw invalid }
      members[key] = try value(depth: depth + 1)
    }
    return .object(members)
  }

  private mutating func number() throws(StrictJSON.Invalid) -> Int {
    let start = position
    while let next, next >= "0", next <= "9" { position += 1 }
    let digits = String(decoding: bytes[start..<position], as: UTF8.self)
    guard position - start <= Self.maxDigits, let number = Int(digits), "\(number)" == digits else { throw invalid }
    return number
  }

  private mutating func restOfText() throws(StrictJSON.Invalid) -> ExactText {
    var content: [UInt8] = []
    while next != "\"" {
      guard let next, next >= " " else { throw invalid }
      if next == "\\" {
        content += try escapedText().utf8
      } else {
        content.append(bytes[position])
        position += 1
      }
    }
    guard let text = String(validating: content, as: UTF8.self) else { throw invalid }
    position += 1
    return ExactText(text)
  }

  /// Reads all escapes that follow each other, since one character can take two.
  private mutating func escapedText() throws(StrictJSON.Invalid) -> String {
    var units: [UInt16] = []
    while next == "\\" {
      position += 1
      if let next, let scalar = Self.escapes[next] {
        units.append(UInt16(scalar.value))
        position += 1
        continue
      }
      let digits = bytes.dropFirst(position + 1).prefix(4).compactMap { Character(Unicode.Scalar($0)).hexDigitValue }
      guard next == "u", digits.count == 4 else { throw invalid }
      units.append(UInt16(digits.reduce(0) { 16 * $0 + $1 }))
      position += 5
    }
    guard let text = String(validating: units, as: UTF16.self) else { throw invalid }
    return text
  }
}
