import ByzProtocol

extension Sequence {
  /// The elements with equal keys together, in the order in which the keys first occur.
  func grouped<Key: Hashable>(by key: (Element) -> Key) -> [[Element]] {
    Dictionary(grouping: enumerated()) { key($0.element) }.values
      .sorted { $0[0].offset < $1[0].offset }
      .map { $0.map(\.element) }
  }
}

/// A list such as `server-4, worker-0 to 5, 9 and 31 more`.
///
/// - Parameter width: the maximum number of characters. The first range is named even if it does not fit.
package func nodeRanges(_ nodes: [NodeID], width: Int = 60) -> String {
  var ranges: [[NodeID]] = []
  for node in Set(nodes).sorted() {
    if ranges.last?.last == NodeID(node.role, node.index - 1) {
      ranges[ranges.count - 1].append(node)
    } else {
      ranges.append([node])
    }
  }
  var names: [String] = []
  var role: Role?
  var unnamed = ranges.joined().count
  var longestFit: String?
  for range in ranges.prefix(width) {
    let first = range[0].role == role ? "\(range[0].index)" : "\(range[0])"
    let last = range[range.count - 1].index
    names.append(range.count == 1 ? first : range.count == 2 ? "\(first), \(last)" : "\(first) to \(last)")
    role = range[0].role
    unnamed -= range.count
    let text = names.joined(separator: ", ") + (unnamed > 0 ? " and \(unnamed) more" : "")
    if text.count <= width || longestFit == nil { longestFit = text }
  }
  return longestFit ?? ""
}

extension [String] {
  /// These sentences, of which three or more that differ only in their node and their numbers become one, such as
  /// `each of worker-0 to 2 was late in 5 to 30 steps`. With ranges, no node can put its numbers in place of another's.
  var groupingSimilar: [String] {
    map(Sentence.init).grouped(by: \.pattern).flatMap { similar in
      similar.count < 3 ? similar.map(\.text) : [Sentence.merging(similar)]
    }
  }

  /// The first `maxCount` sentences, and one that counts the others and names their nodes.
  func limited(to maxCount: Int) -> [String] {
    if count <= maxCount + 1 { return self }
    let nodes = dropFirst(maxCount).compactMap { Sentence($0).subject }
    let about = nodes.isEmpty ? "" : ", among them about \(nodeRanges(nodes))"
    return prefix(maxCount) + ["summary.json has \(count - maxCount) more\(about)"]
  }
}

/// A sentence, split so that it can be compared with others.
private struct Sentence {
  enum Placeholder: Hashable {
    case subject, number
    case literal(String)
  }

  let text: String
  /// Words and their separators, which together give `text`.
  private let tokens: [String]
  /// The first node that it names.
  let subject: NodeID?
  /// A placeholder for each token.
  let pattern: [Placeholder]

  init(_ text: String) {
    var tokens = [""]
    for character in text {
      switch character {
      case " ", ",", ":", ";", "(", ")": tokens += [String(character), ""]
      default: tokens[tokens.count - 1].append(character)
      }
    }
    let subjectIndex = tokens.firstIndex { NodeID($0) != nil }
    self.text = text
    self.tokens = tokens
    subject = subjectIndex.flatMap { NodeID(tokens[$0]) }
    pattern = tokens.enumerated().map { index, token in
      index == subjectIndex ? .subject : Double(token)?.isFinite == true ? .number : .literal(token)
    }
  }

  /// - Parameter similar: at least one sentence; all have the same pattern.
  static func merging(_ similar: [Sentence]) -> String {
    similar[0].pattern.enumerated().map { index, placeholder in
      if case .literal(let token) = placeholder { return token }
      let values = Set(similar.map { $0.tokens[index] }).sorted { Double($0) ?? 0 < Double($1) ?? 0 }
      if values.count == 1 { return values[0] }
      if placeholder == .subject { return "each of \(nodeRanges(similar.compactMap(\.subject)))" }
      return "\(values[0]) to \(values[values.count - 1])"
    }.joined()
  }
}
