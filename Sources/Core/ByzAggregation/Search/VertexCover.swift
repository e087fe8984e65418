/// Finds a small vertex cover: vertices that touch all edges of a graph.
///
/// The problem is NP-complete, but fixed-parameter tractable in the size k of the cover. The time is a polynomial in
/// the number of vertices times an exponential in k, here about 1.47^k, and far less on every graph that was tried. A
/// search for k vertices repeats these steps:
///
/// 1. Remove vertices that need no branching, see `VertexCoverReduction`.
/// 2. Stop if the k highest degrees add up to less than the number of edges.
/// 3. Stop if disjoint cliques need more than k vertices: a clique of c vertices needs c - 1. (A matching is the case c
///    = 2.)
/// 4. Cover the components one at a time, each with as few vertices as possible.
/// 5. Branch on a vertex of the highest degree, which is now at least 3: the cover contains this vertex or all its
///    neighbours.
enum VertexCover {
  /// A cover of `graph` with at most `size` vertices, in any order; nil if there is none.
  static func find(in graph: consuming ConflictGraph, size: Int) -> [Int]? {
    var reduction = VertexCoverReduction(budget: size)
    guard reduction.reduce(&graph) else { return nil }
    if graph.edgeCount == 0 { return reduction.completed([]) }
    if exceedsDegreeBound(graph, reduction.budget) || exceedsCliqueBound(graph, reduction.budget) { return nil }
    return findByComponent(of: graph, size: reduction.budget).map(reduction.completed)
  }

  private static func branch(on vertex: Int, of graph: consuming ConflictGraph, size: Int) -> [Int]? {
    // After the reduction, no degree exceeds `size`, so the neighbours fit.
    let neighbours = graph.neighbours(of: vertex)
    var rest = copy graph
    rest.remove(vertex)
    if let cover = find(in: rest, size: size - 1) { return cover + [vertex] }
    graph.remove(neighbours)
    return find(in: graph, size: size - neighbours.count).map { $0 + neighbours }
  }
}

// Covers the components one at a time. Otherwise, their times would be multiplied, not added.
extension VertexCover {
  /// The same as `find`, for a graph that cannot be reduced.
  private static func findByComponent(of graph: consuming ConflictGraph, size: Int) -> [Int]? {
    let vertex = (0..<graph.count).max { graph.degrees[$0] < graph.degrees[$1] }!
    let component = graph.component(of: vertex)
    let remaining = (0..<graph.count).filter { graph.degrees[$0] > 0 }
    let inside = remaining.filter(component.contains)
    if inside.count == remaining.count {
      if (remaining.count + 63) / 64 == graph.wordsPerRow { return branch(on: vertex, of: graph, size: size) }
      // Rows are shorter without the removed vertices.
      return find(in: graph.induced(on: remaining), size: size)?.map { remaining[$0] }
    }
    let part = graph.induced(on: inside)
    for smallest in 1..<max(1, size) {
      guard let cover = find(in: part, size: smallest) else { continue }
      let outside = remaining.filter { !component.contains($0) }
      guard let rest = find(in: graph.induced(on: outside), size: size - smallest) else { return nil }
      return cover.map { inside[$0] } + rest.map { outside[$0] }
    }
    return nil
  }
}

// Bounds that end a search.
extension VertexCover {
  /// Whether the `budget` highest degrees add up to less than the number of edges.
  private static func exceedsDegreeBound(_ graph: ConflictGraph, _ budget: Int) -> Bool {
    var countsByDegree = Array(repeating: 0, count: graph.count)
    for degree in graph.degrees { countsByDegree[degree] += 1 }
    var edges = graph.edgeCount
    var left = budget
    for degree in stride(from: graph.count - 1, to: 0, by: -1) where countsByDegree[degree] > 0 {
      edges -= degree * min(left, countsByDegree[degree])
      left -= min(left, countsByDegree[degree])
      if edges <= 0 { return false }
      if left == 0 { return true }
    }
    return false
  }

  /// Whether disjoint cliques, which are found greedily, need more than `budget` vertices.
  private static func exceedsCliqueBound(_ graph: ConflictGraph, _ budget: Int) -> Bool {
    var free = VertexSet(wordCount: graph.wordsPerRow)
    for vertex in 0..<graph.count where graph.degrees[vertex] > 0 { free.insert(vertex) }
    var candidates = free
    var needed = 0
    while free.first != nil {
      candidates.assign(free)
      // Adds common neighbours to a clique. A cover needs all of its vertices except one.
      while let member = candidates.first {
        free.remove(member)
        needed += 1
        for index in 0..<graph.wordsPerRow { candidates.words[index] &= graph.word(index, of: member) }
      }
      needed -= 1
      if needed > budget { return true }
    }
    return false
  }
}
