import ByzNumerics
import Testing

@testable import ByzAggregation

/// A point in the plane with integer coordinates, so that squared distances are exact.
private struct Point {
  var x: Int
  var y: Int

  func square(to other: Point) -> Int { (x - other.x) * (x - other.x) + (y - other.y) * (y - other.y) }
}

private func matrix(_ points: [Point]) -> DistanceMatrix {
  DistanceMatrix(count: points.count) { Double(points[$0].square(to: points[$1])) }
}

/// The maximum size of a subset whose two most distant points are `first` and `second`.
///
/// All its points are in a lens: no further from either point than the two are from each other. No two points in the
/// same half of the lens are further apart than that. So the subset is a maximum independent set in a bipartite graph
/// between the halves. Its size is the number of points minus that of a maximum matching (König).
private func largestSubset(of points: [Point], spanning first: Point, _ second: Point) -> Int {
  let diameter = first.square(to: second)
  let lens = points.filter { $0.square(to: first) <= diameter && $0.square(to: second) <= diameter }
  func isAbove(_ point: Point) -> Bool {
    (second.x - first.x) * (point.y - first.y) - (second.y - first.y) * (point.x - first.x) >= 0
  }
  let above = lens.filter(isAbove)
  let below = lens.filter { !isAbove($0) }
  let conflicts = above.map { point in below.indices.filter { below[$0].square(to: point) > diameter } }
  return lens.count - largestMatching(conflicts, right: below.count)
}

/// The size of a maximum matching in the bipartite graph that connects left vertex i to the right vertices
/// `neighbours[i]`.
private func largestMatching(_ neighbours: [[Int]], right: Int) -> Int {
  var partner = [Int?](repeating: nil, count: right)
  func augment(_ left: Int, _ seen: inout Set<Int>) -> Bool {
    for candidate in neighbours[left] where seen.insert(candidate).inserted {
      guard let occupant = partner[candidate] else {
        partner[candidate] = left
        return true
      }
      if augment(occupant, &seen) {
        partner[candidate] = left
        return true
      }
    }
    return false
  }
  return neighbours.indices.filter { left in
    var seen: Set<Int> = []
    return augment(left, &seen)
  }.count
}

@Suite struct DiameterSearchTests {
  private let sizes = [(51, 24), (51, 25), (100, 33)]

  private func expectSubset(_ subset: [Int], of count: Int, excluding f: Int, _ label: String) {
    #expect(subset.count == count - f, "\(label)")
    #expect(subset == Set(subset).sorted() && subset.allSatisfy { (0..<count).contains($0) }, "\(label)")
  }

  @Test func isBestInThePlane() {
    for (count, f) in sizes {
      for seed in 0..<2 as Range<UInt64> {
        var generator = SeededGenerator(seed: seed, path: [UInt64(count)])
        var points = (0..<count).map { _ in Point(x: Int(50 * generator.normal()), y: Int(50 * generator.normal())) }
        // Colluding attackers in the middle force the search to choose among honest points.
        if seed == 1 { for index in 0..<f { points[2 * index] = Point(x: 3, y: -2) } }
        let label = "n = \(count), f = \(f), seed \(seed), path [\(count)]"
        let distances = matrix(points)
        let subset = DiameterSearch(distances: distances, excluding: f).subset()
        expectSubset(subset, of: count, excluding: f, label)
        expectNoBetter(points, than: distances.diameter(of: subset), excluding: f, label)
      }
    }
  }

  private func expectNoBetter(_ points: [Point], than diameter: Double, excluding f: Int, _ label: String) {
    for first in points.indices {
      for second in 0..<first where Double(points[first].square(to: points[second])) < diameter {
        let size = largestSubset(of: points, spanning: points[first], points[second])
        #expect(size < points.count - f, "\(label): \(first) and \(second) span \(size)")
      }
    }
  }

  @Test func isBestOnTheLine() {
    for (count, f) in sizes {
      for seed in 0..<10 as Range<UInt64> {
        var generator = SeededGenerator(seed: seed, path: [UInt64(count)])
        let values = (0..<count).map { _ in Double(generator.index(below: 1000)) }
        let distances = DistanceMatrix(count: count) { abs(values[$0] - values[$1]) }
        let subset = DiameterSearch(distances: distances, excluding: f).subset()
        // On a line, the best subset is a window of the sorted values.
        let sorted = values.sorted()
        let best = (0...f).map { sorted[$0 + count - f - 1] - sorted[$0] }.min()
        #expect(distances.diameter(of: subset) == best, "n = \(count), f = \(f), seed \(seed), path [\(count)]")
      }
    }
  }

  @Test func excludesADistantCluster() {
    for (count, f) in sizes {
      var generator = SeededGenerator(seed: 7, path: [UInt64(count)])
      let honest = generator.vectors(count - f, length: 50, .normal)
      let cluster = Array(repeating: Vector(repeating: 1e4, count: 50), count: f)
      let indices = generator.permutation(of: count)
      let inputs = indices.map { (honest + cluster)[$0] }
      let aggregate = MinimumDiameterAveraging().aggregate(inputs, tolerating: f)
      let expected = (0..<count).filter { indices[$0] < count - f }
      #expect(aggregate.selected == expected, "n = \(count), seed 7, path [\(count)]")
    }
  }

  @Test func finishesOnGaussiansWithAttackersAtTheirMean() {
    for (count, f) in sizes {
      for length in [2, 10, 200] {
        var generator = SeededGenerator(seed: 3, path: [UInt64(count), UInt64(length)])
        let honest = generator.vectors(count - f, length: length, .normal)
        let inputs = honest + Array(repeating: naiveMean(of: honest), count: f)
        let distances = DistanceMatrix(squaredBetween: inputs)
        let search = DiameterSearch(distances: distances, excluding: f)
        let label = "n = \(count), f = \(f), seed 3, path [\(count), \(length)]"
        expectSubset(search.subset(), of: count, excluding: f, label)
        #expect(distances.diameter(of: search.subset()) == search.smallestDiameter().diameter, "\(label)")
      }
    }
  }

  @Test func takesTheFirstOfIdenticalPoints() {
    for (count, f) in sizes {
      let subset = DiameterSearch(distances: DistanceMatrix(count: count), excluding: f).subset()
      #expect(subset == Array(0..<count - f), "n = \(count), f = \(f)")
    }
  }

  @Test func takesOneOfEveryTriangle() {
    // 17 triangles of distant points, among points with equal distances.
    let distances = DistanceMatrix(count: 100) { $1 < 51 && $0 / 3 == $1 / 3 ? 2 : 1 }
    #expect(DiameterSearch(distances: distances, excluding: 33).smallestDiameter().diameter == 2)
    #expect(DiameterSearch(distances: distances, excluding: 33).subset() == Array(0..<67))
    let oneEach = DiameterSearch(distances: distances, excluding: 34).subset()
    #expect(oneEach == Array(stride(from: 0, to: 51, by: 3)) + Array(51..<100))
  }

  @Test func finishesOnDrawnGraphsOfTwoDistances() {
    // Vertices of degree 3 and more remain when no reduction applies.
    for degree in 3...8 {
      var generator = SeededGenerator(seed: UInt64(degree))
      let distances = DistanceMatrix(count: 100) { $1 < 50 && generator.index(below: 50) < degree ? 2 : 1 }
      for f in 28...33 {
        let search = DiameterSearch(distances: distances, excluding: f)
        let subset = search.subset()
        expectSubset(subset, of: 100, excluding: f, "f = \(f), seed \(degree)")
        #expect(distances.diameter(of: subset) == search.smallestDiameter().diameter, "f = \(f), seed \(degree)")
      }
    }
  }

  @Test func smallCases() {
    func subset(_ count: Int, excluding f: Int, _ distance: (Int, Int) -> Double = { _, _ in 1 }) -> [Int] {
      DiameterSearch(distances: DistanceMatrix(count: count, distance: distance), excluding: f).subset()
    }
    #expect(subset(1, excluding: 0) == [0])
    #expect(subset(2, excluding: 1) == [0])
    #expect(subset(3, excluding: 0) == [0, 1, 2])
    #expect(subset(3, excluding: 1) { first, _ in first == 1 ? 1 : 2 } == [1, 2])
  }
}

extension DistanceMatrix {
  /// The largest squared distance between two of the points at `indices`, or 0 for fewer than two.
  func diameter(of indices: [Int]) -> Double {
    indices.flatMap { first in indices.map { self[first, $0] } }.max() ?? 0
  }
}
