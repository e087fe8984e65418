/// Removes vertices from a graph without branching, and extends a cover of the remaining graph to the whole one.
///
/// - A vertex of degree > k is in every cover of size k.
/// - If a vertex has one neighbour, some smallest cover contains this neighbour.
/// - If a vertex has two neighbours that are connected, some smallest cover contains both. If they are not connected,
///   the three vertices are *folded* into one, and k decreases by one (Chen, Kanj and Jia, "Vertex Cover: Further
///   Observations and Further Improvements", Journal of Algorithms 41(2), 2001). This alone solves paths and cycles.
struct VertexCoverReduction {
  /// The maximum size of a cover of the remaining graph; negative if there is none.
  private(set) var budget: Int
  /// The removed vertices that belong to the cover.
  private var taken: [Int] = []
  /// Each fold replaces `middle` and its neighbours `kept` and `merged` by one vertex, which has the number of `kept`.
  private var folds: [(middle: Int, kept: Int, merged: Int)] = []

  /// The reduction of a graph that needs a cover of `budget` vertices.
  init(budget: Int) { self.budget = budget }

  /// Reduces the graph as far as possible; false if it has no cover of `budget` vertices.
  mutating func reduce(_ graph: inout ConflictGraph) -> Bool {
    var changed = true
    while changed && budget >= 0 {
      changed = false
      for vertex in 0..<graph.count where graph.degrees[vertex] > 0 && budget >= 0 {
        if reduce(vertex, of: &graph) { changed = true }
      }
    }
    return budget >= 0
  }

  /// Extends a cover of the remaining graph to the whole graph.
  func completed(_ cover: [Int]) -> [Int] {
    var result = cover + taken
    for fold in folds.reversed() { result.append(result.contains(fold.kept) ? fold.merged : fold.middle) }
    return result
  }

  private mutating func take(_ vertex: Int, of graph: inout ConflictGraph) {
    graph.remove(vertex)
    taken.append(vertex)
    budget -= 1
  }

  /// Removes or folds a vertex; false if it has too many neighbours for that.
  private mutating func reduce(_ vertex: Int, of graph: inout ConflictGraph) -> Bool {
    let degree = graph.degrees[vertex]
    if degree > 2 && degree <= budget { return false }
    if degree > budget {
      take(vertex, of: &graph)
    } else if degree == 1 {
      take(graph.firstNeighbour(of: vertex), of: &graph)
    } else {
      reduce(vertex, between: graph.firstNeighbour(of: vertex), graph.lastNeighbour(of: vertex), of: &graph)
    }
    return true
  }

  /// Removes or folds a vertex whose only neighbours are `left` and `right`.
  private mutating func reduce(_ vertex: Int, between left: Int, _ right: Int, of graph: inout ConflictGraph) {
    if graph.areConnected(left, right) {
      take(left, of: &graph)
      take(right, of: &graph)
    } else {
      // Some smallest cover contains either the vertex alone or both neighbours. The merged vertex represents this
      // choice: if it is outside the cover, the cover contains the vertex alone, which the budget pays for. If it is
      // inside, the cover contains both neighbours.
      graph.remove(vertex)
      graph.merge(right, into: left)
      folds.append((middle: vertex, kept: left, merged: right))
      budget -= 1
    }
  }
}
