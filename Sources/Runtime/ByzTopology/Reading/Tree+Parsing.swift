import ByzSchema
import ByzText
import Foundation
import Yams

extension Tree {
  /// A topology needs five levels.
  package static let deepestLevel = 32

  /// Parses a single YAML document without anchors, aliases and tags; nil if it has no value.
  ///
  /// - Parameter origin: returns the origin for a line number, counted from 1.
  package static func parse(_ text: String, origin: (Int) -> Origin) throws(TopologyError) -> Tree? {
    let text = text.withoutByteOrderMark
    if let location = text.unicodeScalars.firstIndex(where: { !$0.isYAMLText }) {
      let line = text.unicodeScalars[..<location].count { $0 == "\n" } + 1
      let code = String(format: "%04X", text.unicodeScalars[location].value)
      throw origin(line).error("the character U+\(code) is not permitted")
    }
    // A few nested aliases can stand for billions of values, all of which Yams visits if they are in a key. So the
    // first pass replaces every '*' by a meaningless character. It rejects the anchors that aliases need; after that,
    // an alias can only be an error.
    let sanitized = text.unicodeScalars.map { $0 == "*" ? "\u{E000}" : $0 }
    let tree = try document(in: String(String.UnicodeScalarView(sanitized)), origin: origin)
    return text.utf8.contains(UInt8(ascii: "*")) ? try document(in: text, origin: origin) : tree
  }

  private static func document(in text: String, origin: (Int) -> Origin) throws(TopologyError) -> Tree? {
    do {
      // Scalars stay strings; each field's reader parses what it needs.
      let parser = try Parser(yaml: text, resolver: .basic, encoding: .utf8)
      // The nodes have weak references to their anchors, which the parser owns.
      return try withExtendedLifetime(parser) { try parser.singleRoot().map { try Tree($0, level: 0, origin: origin) } }
    } catch let error as TopologyError {
      throw error
    } catch {
      let (line, message) = explanation(of: error)
      // libyaml counts the end of the file as a line, which editors don't show.
      let lineFeeds = text.utf8.dropLast().count { $0 == UInt8(ascii: "\n") }
      let number = min(max(1, line), lineFeeds + 1)
      // libyaml may notice a mistake only in the next line.
      let lines = text.split(maxSplits: number, omittingEmptySubsequences: false, whereSeparator: \.isNewline)
      for (index, line) in lines.prefix(number).enumerated().suffix(2).reversed() {
        if let mistake = Typing.mistake(inLine: line) { throw origin(index + 1).error(mistake) }
      }
      throw origin(number).error(message)
    }
  }

  private init(_ node: Node, level: Int, origin: (Int) -> Origin) throws(TopologyError) {
    let location = origin(node.mark?.line ?? 1)
    guard node.anchor == nil else { throw location.error("anchors and aliases ('&name', '*name') are not permitted") }
    guard level <= Tree.deepestLevel else { throw location.error("nested more than \(Tree.deepestLevel) levels deep") }
    let content: Content
    switch node {
    case .scalar(let scalar):
      try Tree.reject(tag: scalar.tag, unless: .str, at: location)
      if scalar.style == .plain, let mistake = Typing.mistake(inUnquoted: scalar.string) {
        throw location.error(mistake)
      }
      content = .scalar(scalar.string, isPlain: scalar.style == .plain)
    case .sequence(let sequence):
      try Tree.reject(tag: sequence.tag, unless: .seq, at: location)
      var items: [Tree] = []
      for item in sequence { items.append(try Tree(item, level: level + 1, origin: origin)) }
      content = .sequence(items)
    case .mapping(let mapping):
      try Tree.reject(tag: mapping.tag, unless: .map, at: location)
      var entries: [Entry] = []
      for (key, value) in mapping { entries.append(try Tree.entry(key, value, level: level + 1, origin: origin)) }
      if let (entry, mistake) = Typing.decimalComma(in: entries) { throw entry.origin.error(mistake) }
      content = .mapping(entries)
    case .alias:
      throw location.error("anchors and aliases ('&name', '*name') are not permitted")
    }
    self.init(content: content, origin: location)
  }

  private static func entry(
    _ key: Node, _ value: Node, level: Int, origin: (Int) -> Origin
  ) throws(TopologyError) -> Entry {
    let key = try Tree(key, level: level, origin: origin)
    guard let name = key.text else { throw key.origin.error("a key must be a word, not \(key.shown)") }
    return Entry(key: name, origin: key.origin, value: try Tree(value, level: level, origin: origin))
  }

  private static func reject(tag: Tag, unless defaultValue: Tag.Name, at location: Origin) throws(TopologyError) {
    guard tag.rawValue.isEmpty || tag.rawValue == defaultValue.rawValue else {
      throw location.error("tags ('\(tag.rawValue.shown())') are not permitted")
    }
  }

  private static func explanation(of error: any Error) -> (line: Int, message: String) {
    switch error as? YamlError {
    case .scanner(let context, let problem, let mark, _), .parser(let context, let problem, let mark, _),
      .composer(let context, let problem, let mark, _):
      (mark.line, "not valid YAML: " + (context.map { "\($0.text), " } ?? "") + problem)
    case .duplicatedKeysInMapping(let keys, let context):
      (context.mark.line, "'\(keys.first?.shown() ?? "a key")' is given more than once in the same mapping, first here")
    case .reader(let problem, _, _, _):
      (1, "not valid YAML: \(problem)")
    default:
      (1, "not valid YAML")
    }
  }
}
