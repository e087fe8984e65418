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
  /// The first `maxCount` sentences, and one that counts the others.
  ///
  /// - Parameter nodes: the node that each sentence is about, if they are about nodes. Those of the omitted sentences
  ///   are named, so that some nodes cannot hide another.
  func limited(to maxCount: Int, about nodes: [NodeID] = []) -> [String] {
    if count <= maxCount + 1 { return self }
    let about = nodes.isEmpty ? "" : ", about \(nodeRanges([NodeID](nodes.dropFirst(maxCount))))"
    return prefix(maxCount) + ["summary.json has \(count - maxCount) more\(about)"]
  }
}
