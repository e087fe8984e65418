/// Finds a subset of n - f of n points with the smallest diameter, given the distances.
///
/// For a threshold t, connect the points that are *further apart* than t. A subset has a diameter of at most t exactly
/// if no edge connects two of its points, which means that the excluded points are a vertex cover. So the smallest
/// diameter is the smallest distance for which that graph has a vertex cover of at most f points.
package struct DiameterSearch {
  let distances: DistanceMatrix
  let excludedCount: Int

  /// The search for a subset that excludes `f` points, fewer than there are.
  package init(distances: DistanceMatrix, excluding f: Int) {
    precondition(f >= 0 && f < distances.count, "cannot exclude \(f) of \(distances.count) points")
    self.distances = distances
    excludedCount = f
  }

  /// The smallest diameter of a subset of n - f points, and a vertex cover of the graph for this diameter. A binary
  /// search over the distances.
  func smallestDiameter() -> (diameter: Double, cover: [Int]) {
    // A single point remains, whose diameter is 0.
    guard excludedCount < distances.count - 1 else { return (0, Array(1..<distances.count)) }
    let candidates = distances.distinct
    var cover: [Int] = []
    var low = 0
    var high = candidates.count - 1  // At the largest distance the graph has no edge.
    while low < high {
      let middle = (low + high) / 2
      if let found = VertexCover.find(in: graph(beyond: candidates[middle]), size: excludedCount) {
        cover = found
        high = middle
      } else {
        low = middle + 1
      }
    }
    return (candidates[low], cover)
  }

  private func graph(beyond threshold: Double) -> ConflictGraph {
    ConflictGraph(count: distances.count) { distances[$0, $1] > threshold }
  }

  /// The indices of the lexicographically smallest subset of n - f points with the smallest diameter.
  ///
  /// It selects each point, in ascending order, if the selection can still be completed. A selected point excludes its
  /// neighbours, which leaves a smaller graph. `covering` is always a vertex cover of this graph. A point outside
  /// `covering` can be selected without a search. For a point in `covering`, another cover must be found.
  package func subset() -> [Int] {
    let (diameter, cover) = smallestDiameter()
    var graph = graph(beyond: diameter)
    var covering = Set(cover)
    var selected: [Int] = []
    var excluded: Set<Int> = []
    var budget = excludedCount
    for point in 0..<distances.count where !excluded.contains(point) && selected.count < distances.count - excludedCount
    {
      let neighbours = graph.neighbours(of: point)
      if covering.contains(point) && !neighbours.isEmpty {
        guard let found = self.cover(of: graph, without: neighbours, budget: budget) else {
          graph.remove(point)
          budget -= 1
          continue
        }
        covering = Set(found)
      }
      selected.append(point)
      excluded.formUnion(neighbours)
      graph.remove(neighbours)
      budget -= neighbours.count
    }
    return selected
  }

  /// A vertex cover of `graph` without `points`. Together with `points`, it has at most `budget` vertices.
  private func cover(of graph: consuming ConflictGraph, without points: [Int], budget: Int) -> [Int]? {
    guard points.count <= budget else { return nil }
    graph.remove(points)
    return VertexCover.find(in: graph, size: budget - points.count)
  }
}
