/// The nodes of one role.
///
/// A node's *index* is the number in its id, which it keeps while other members join and leave. So indices may have
/// gaps. Its *position* counts the nodes before it:
///
/// | | worker-0 | worker-2 | worker-5 |
/// | --- | --- | --- | --- |
/// | index, below ``indexLimit`` = 6 | 0 | 2 | 5 |
/// | position, below ``count`` = 3 | 0 | 1 | 2 |
///
/// Messages, files, random numbers and shares of data use the index. Turns, and arrays with an element for each node,
/// use the position.
package struct Group: Hashable, Sendable {
  /// n: how many there are.
  package let count: Int
  /// f: how many may be Byzantine.
  package let byzantine: Int
  /// q: from how many distinct nodes a vector of one step is needed.
  package private(set) var quorum: Int
  /// Whether the topology says `all`: the quorum is n, and stays so even if nodes leave or are silent.
  package private(set) var awaitsAll = false
  /// In ascending order; nil if the indices are 0 to n - 1.
  private var indicesWithGaps: [Int]?

  /// The nodes 0 to `count` - 1. The default quorum is n - f, the largest that Byzantine nodes cannot block.
  package init(count: Int, byzantine: Int, quorum: Int? = nil) {
    self.count = count
    self.byzantine = byzantine
    self.quorum = quorum ?? count - byzantine
  }

  /// The same group with the quorum `all`.
  package var awaitingAll: Group {
    var group = self
    group.quorum = count
    group.awaitsAll = true
    return group
  }

  /// The same group with other ids.
  ///
  /// - Precondition: `indices` are `count` distinct numbers, and none is negative.
  package func numbered(_ indices: some Sequence<Int>) -> Group {
    let sorted = Set(indices).sorted()
    precondition(sorted.count == count && sorted.allSatisfy { $0 >= 0 }, "\(count) nodes need as many indices")
    var group = self
    group.indicesWithGaps = sorted.elementsEqual(0..<count) ? nil : sorted
    return group
  }

  /// Whether the indices are other than 0 to n - 1.
  package var hasGaps: Bool { indicesWithGaps != nil }

  /// The indices of the nodes, in ascending order.
  package var indices: [Int] { indicesWithGaps ?? Array(0..<count) }

  /// The highest index plus one.
  package var indexLimit: Int { index(at: count - 1) + 1 }

  /// The index of the node at `position`, which must be below `count`.
  package func index(at position: Int) -> Int { indicesWithGaps?[position] ?? position }

  /// The position of the node with `index`; nil if there is no such node.
  package func position(of index: Int) -> Int? {
    if let indicesWithGaps { return indicesWithGaps.firstIndex(of: index) }
    return index >= 0 && index < count ? index : nil
  }
}
