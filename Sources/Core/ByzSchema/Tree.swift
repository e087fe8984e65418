import ByzText

/// A YAML value in which each part records its origin, so that an error can name the line or the option that set it.
package struct Tree: Sendable {
  package struct Entry: Sendable {
    package let key: String
    package var origin: Origin
    package var value: Tree
    /// Whether `set` has written the entry, and not the document.
    package fileprivate(set) var isOverride = false

    package init(key: String, origin: Origin, value: Tree) {
      self.key = key
      self.origin = origin
      self.value = value
    }
  }

  package enum Content: Sendable {
    /// `isPlain`: without quotes, so it may be a number or null.
    case scalar(String, isPlain: Bool)
    case sequence([Tree])
    case mapping([Entry])
  }

  package var content: Content
  package var origin: Origin

  package init(content: Content, origin: Origin) {
    self.content = content
    self.origin = origin
  }

  package var text: String? { if case .scalar(let text, _) = content { text } else { nil } }

  /// The text of a scalar that was written without quotes; nil for any other value.
  package var plainText: String? { if case .scalar(let text, isPlain: true) = content { text } else { nil } }

  package var items: [Tree]? { if case .sequence(let items) = content { items } else { nil } }

  package var entries: [Entry]? { if case .mapping(let entries) = content { entries } else { nil } }

  /// Whether this is YAML's null: empty, `~` or `null`. In a topology it always means "not given".
  package var isNull: Bool { plainText.map { Tree.nullWords.contains($0) } ?? false }

  package static let nullWords: Set<String> = ["", "~", "null", "Null", "NULL"]

  /// Describes the value for the end of an error message of the form "must be ..., not ...".
  package var shown: String {
    switch content {
    case .scalar(let text, isPlain: true): "'\(text.shown())'"
    case .scalar(let text, isPlain: false): "the string \"\(text.shown())\""
    case .sequence: "a list"
    case .mapping: "a mapping"
    }
  }
}

extension Tree {
  /// Whether there is a value other than null at `path`.
  package func holds(_ path: ArraySlice<String>) -> Bool { value(at: path) != nil }

  /// The value at `path`, which has indices for the items of lists; nil if it is missing or null.
  package func value(at path: ArraySlice<String>) -> Tree? {
    guard let key = path.first else { return isNull ? nil : self }
    let item = items?.enumerated().first { $0.offset == Int(key) }?.element
    return (item ?? entries?.first { $0.key == key }?.value)?.value(at: path.dropFirst())
  }

  /// Sets the value at `path`, and adds missing mappings on the way.
  ///
  /// - Parameter walked: the part of the path above this value, for messages.
  package mutating func set(_ path: ArraySlice<String>, to value: Tree, walked: String = "") throws(TopologyError) {
    guard let key = path.first else {
      self = value
      return
    }
    if isNull { content = .mapping([]) }
    let here = walked.isEmpty ? key.shown() : "\(walked).\(key.shown())"
    switch content {
    case .mapping(var entries):
      // Moves the entry to the end: if keys overlap, as `worker-5` and `worker-5-9` do, the later one wins.
      if path.count == 1 { entries.removeAll { $0.key == key } }
      let index = entries.firstIndex { $0.key == key } ?? entries.endIndex
      if index == entries.endIndex {
        entries.append(Entry(key: key, origin: value.origin, value: Tree(content: .mapping([]), origin: value.origin)))
      }
      if entries[index].value.isNull { entries[index].origin = value.origin }
      if path.count == 1 { entries[index].isOverride = true }
      try entries[index].value.set(path.dropFirst(), to: value, walked: here)
      content = .mapping(entries)
    case .sequence(var items):
      guard let index = Int(key), items.indices.contains(index) else {
        throw value.origin.error(
          "\(walked) is a list of \(items.count), with indices from 0; there is no '\(key.shown())'")
      }
      try items[index].set(path.dropFirst(), to: value, walked: here)
      content = .sequence(items)
    case .scalar:
      throw value.origin.error("\(walked) is \(shown) at \(origin.text), which has no fields; set \(walked) as a whole")
    }
  }
}
