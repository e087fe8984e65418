/// A set of vertices of a `ConflictGraph`, as a bit set with the layout of the graph's rows.
struct VertexSet {
  /// Bit v % 64 of word v / 64 is set if vertex v is in the set.
  var words: [UInt64]

  /// The empty set for a graph whose rows have `wordCount` words.
  init(wordCount: Int) { words = Array(repeating: 0, count: wordCount) }

  @inline(__always) func contains(_ vertex: Int) -> Bool { words[vertex >> 6] >> UInt64(vertex & 63) & 1 == 1 }

  @inline(__always) mutating func insert(_ vertex: Int) { words[vertex >> 6] |= 1 << UInt64(vertex & 63) }

  @inline(__always) mutating func remove(_ vertex: Int) { words[vertex >> 6] &= ~(1 << UInt64(vertex & 63)) }

  /// Copies `other`, a set for the same graph, without allocating memory.
  mutating func assign(_ other: VertexSet) {
    for index in words.indices { words[index] = other.words[index] }
  }

  var first: Int? {
    for index in words.indices where words[index] != 0 { return index << 6 + words[index].trailingZeroBitCount }
    return nil
  }
}
