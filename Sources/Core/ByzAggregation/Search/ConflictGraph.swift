/// An undirected graph as a matrix of bits, for algorithms that remove vertices.
///
/// A removed vertex remains without edges, so the others keep their numbers.
struct ConflictGraph {
  /// The number of vertices, including removed ones.
  let count: Int
  /// The number of edges. Always half the sum of `degrees`.
  private(set) var edgeCount = 0
  /// The number of neighbours of every vertex. Always the number of bits that are set in its row.
  private(set) var degrees: [Int]
  let wordsPerRow: Int
  /// Bit w of row v is set if v and w are neighbours. Symmetric; never set for v = w.
  private var words: [UInt64]

  private init(count: Int) {
    self.count = count
    wordsPerRow = (count + 63) / 64
    degrees = Array(repeating: 0, count: count)
    words = Array(repeating: 0, count: count * wordsPerRow)
  }

  /// The graph of `count` vertices with an edge wherever `areConnected` returns true. Its first argument is the smaller
  /// index.
  init(count: Int, where areConnected: (Int, Int) -> Bool) {
    self.init(count: count)
    for first in 0..<count {
      for second in first + 1..<max(count, first + 1) where areConnected(first, second) { connect(first, second) }
    }
  }

  func areConnected(_ first: Int, _ second: Int) -> Bool {
    words[first * wordsPerRow + second >> 6] & (1 << UInt64(second & 63)) != 0
  }

  /// The 64 bits of a vertex's row that stand for the vertices 64 * `index` and following.
  @inline(__always) func word(_ index: Int, of vertex: Int) -> UInt64 { words[vertex * wordsPerRow + index] }

  /// Calls `body` with every neighbour of a vertex, ascending.
  @inline(__always) func forEachNeighbour(of vertex: Int, _ body: (Int) -> Void) {
    for index in 0..<wordsPerRow {
      var bits = word(index, of: vertex)
      while bits != 0 {
        body(index << 6 + bits.trailingZeroBitCount)
        bits &= bits &- 1
      }
    }
  }

  func neighbours(of vertex: Int) -> [Int] {
    var result: [Int] = []
    result.reserveCapacity(degrees[vertex])
    forEachNeighbour(of: vertex) { result.append($0) }
    return result
  }

  /// The first neighbour of a vertex, which must have one.
  func firstNeighbour(of vertex: Int) -> Int {
    var index = 0
    while word(index, of: vertex) == 0 { index += 1 }
    return index << 6 + word(index, of: vertex).trailingZeroBitCount
  }

  /// The last neighbour of a vertex, which must have one.
  func lastNeighbour(of vertex: Int) -> Int {
    var index = wordsPerRow - 1
    while word(index, of: vertex) == 0 { index -= 1 }
    return index << 6 + 63 - word(index, of: vertex).leadingZeroBitCount
  }

  /// The vertices that can be reached from `vertex`, including itself.
  func component(of vertex: Int) -> VertexSet {
    var reached = VertexSet(wordCount: wordsPerRow)
    var open = reached
    reached.insert(vertex)
    open.insert(vertex)
    while let next = open.first {
      open.remove(next)
      for index in 0..<wordsPerRow {
        let added = word(index, of: next) & ~reached.words[index]
        reached.words[index] |= added
        open.words[index] |= added
      }
    }
    return reached
  }

  /// The subgraph of `vertices`, ascending: its vertex i is `vertices[i]` of this graph.
  func induced(on vertices: [Int]) -> ConflictGraph {
    var newIndices = Array(repeating: -1, count: count)
    for (newIndex, vertex) in vertices.enumerated() { newIndices[vertex] = newIndex }
    var result = ConflictGraph(count: vertices.count)
    for (newIndex, vertex) in vertices.enumerated() {
      forEachNeighbour(of: vertex) { if newIndices[$0] > newIndex { result.connect(newIndex, newIndices[$0]) } }
    }
    return result
  }

  /// Adds an edge between two different vertices that are not neighbours.
  private mutating func connect(_ first: Int, _ second: Int) {
    words[first * wordsPerRow + second >> 6] |= 1 << UInt64(second & 63)
    words[second * wordsPerRow + first >> 6] |= 1 << UInt64(first & 63)
    degrees[first] += 1
    degrees[second] += 1
    edgeCount += 1
  }

  mutating func remove(_ vertex: Int) {
    for index in 0..<wordsPerRow {
      var bits = word(index, of: vertex)
      words[vertex * wordsPerRow + index] = 0
      while bits != 0 {
        let neighbour = index << 6 + bits.trailingZeroBitCount
        bits &= bits &- 1
        words[neighbour * wordsPerRow + vertex >> 6] &= ~(1 << UInt64(vertex & 63))
        degrees[neighbour] -= 1
      }
    }
    edgeCount -= degrees[vertex]
    degrees[vertex] = 0
  }

  mutating func remove(_ vertices: [Int]) { for vertex in vertices { remove(vertex) } }

  /// Merges two vertices that are not neighbours: `vertex` gets the neighbours of `other`, which is removed.
  mutating func merge(_ other: Int, into vertex: Int) {
    let neighbours = neighbours(of: other)
    remove(other)
    for neighbour in neighbours where !areConnected(vertex, neighbour) { connect(vertex, neighbour) }
  }
}
