import ByzSchema
import Yams

/// The lines of a text as libyaml counts them, with columns in Unicode scalars.
struct ScalarLines {
  private let scalars: [Unicode.Scalar]
  /// The offset of each line; the last line may be empty.
  private let starts: [Int]

  init(_ text: String) {
    let scalars = Array(text.unicodeScalars)
    self.scalars = scalars
    // CR LF is one line break.
    let breaks = scalars.indices.filter {
      Self.isBreak(scalars[$0]) && !scalars[$0...].starts(with: "\r\n".unicodeScalars)
    }
    // libyaml does not get the byte order mark.
    starts = [scalars.first == "\u{FEFF}" ? 1 : 0] + breaks.map { $0 + 1 }
  }

  private static func isBreak(_ scalar: Unicode.Scalar) -> Bool {
    ["\r", "\n", "\u{85}", "\u{2028}", "\u{2029}"].contains(scalar)
  }

  func offset(of mark: Mark) -> Int? {
    guard starts.indices.contains(mark.line - 1) else { return nil }
    let offset = starts[mark.line - 1] + mark.column - 1
    return scalars.indices.contains(offset) ? offset : nil
  }

  /// The index of the line that contains the position before `offset`.
  func line(at offset: Int) -> Int { (starts.firstIndex { $0 >= offset } ?? starts.count) - 1 }

  func end(of line: Int) -> Int { line + 1 < starts.count ? starts[line + 1] : scalars.count }

  func lineBreak(of line: Int) -> String {
    let characters = scalars[starts[line]..<end(of: line)].reversed().prefix { Self.isBreak($0) }
    return String(String.UnicodeScalarView(characters.reversed()))
  }

  /// The end of the scalar `name` at `start`; nil if it is split or escaped. `name` contains no quotes.
  func end(ofScalar name: String, at start: Int) -> Int? {
    let quote = scalars[start]
    let isQuoted = quote == "\"" || quote == "'"
    let token = Array((isQuoted ? "\(quote)\(name)\(quote)" : name).unicodeScalars)
    return scalars[start...].starts(with: token) ? start + token.count : nil
  }

  func inserting(_ insertions: [Insertion]) -> String {
    var result = String.UnicodeScalarView()
    var done = 0
    for (offset, text) in insertions.sorted(by: { $0.offset < $1.offset }) {
      result.append(contentsOf: scalars[done..<offset])
      result.append(contentsOf: text.unicodeScalars)
      done = offset
    }
    result.append(contentsOf: scalars[done...])
    return String(result)
  }
}

typealias Insertion = (offset: Int, text: String)

extension ScalarLines {
  /// Inserts fields into a block or flow mapping after an existing field; nil if the mapping's style permits no
  /// insertion.
  ///
  /// - Parameters:
  ///   - fields: the lines to insert, such as `loss: mse`.
  ///   - name: the key of the existing field, whose value is a scalar.
  ///   - mapping: the mapping that gets the fields.
  func insertion(of fields: [String], behind name: String, in mapping: Node) -> Insertion? {
    guard let (key, value) = mapping.field(name), let column = key.mark?.column, let text = value.scalar?.string,
      let beginning = mapping.mark.flatMap(offset(of:)), let start = value.mark.flatMap(offset(of:)),
      let end = end(ofScalar: text, at: start)
    else { return nil }
    if scalars[beginning] == "{" { return (end, fields.map { ", \($0)" }.joined()) }
    // New lines below the value's line, on which only a comment can follow.
    let line = line(at: end)
    let isLast = lineBreak(of: line).isEmpty
    let lineBreak = lineBreak(of: isLast ? max(0, line - 1) : line)
    let indented = fields.map { String(repeating: " ", count: column - 1) + $0 }
    return (self.end(of: line), indented.map { isLast ? lineBreak + $0 : $0 + lineBreak }.joined())
  }
}

extension Node {
  func field(_ name: String) -> (key: Node, value: Node)? {
    mapping?.first { $0.key.scalar?.string == name }.map { ($0.key, $0.value) }
  }

  /// Parses a valid `text` again, with the positions of its parts.
  static func root(of text: String, in path: String) throws(TopologyError) -> Node? {
    do {
      return try Parser(yaml: text.withoutByteOrderMark, resolver: .basic, encoding: .utf8).singleRoot()
    } catch {
      throw Origin.line(1, of: path).error("not valid YAML")
    }
  }
}

extension String {
  var withoutByteOrderMark: String {
    unicodeScalars.first == "\u{FEFF}" ? String(unicodeScalars.dropFirst()) : self
  }
}
