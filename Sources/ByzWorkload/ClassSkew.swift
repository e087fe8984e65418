/// How much the class frequencies of workers differ, and whether `Balance.classes` would change that.
package struct ClassSkew {
  /// The mean total variation distance between a worker's frequencies and the mean of all, from 0 to 1. It is the share
  /// of a worker's examples that would need another class for all workers to be alike.
  package let distance: Double
  /// The same if each worker draws its own classes equally often.
  package let balancedDistance: Double

  /// - Parameter counts: for each worker, its number of examples of each class.
  package init(of counts: [[Int]]) {
    let workers = counts.map { $0.map { Double(max(0, $0)) } }.filter { $0.contains { $0 > 0 } }
    distance = Self.distance(between: workers)
    balancedDistance = Self.distance(between: workers.map { $0.map { min(1, $0) } })
  }

  /// Whether the workers differ noticeably, and balancing removes at least a quarter of that. It cannot help a worker
  /// with classes of which it has no example.
  package var isReducedByBalance: Bool { distance > 0.1 && balancedDistance < 0.75 * distance }

  /// Whether the workers still differ noticeably with balancing, since they lack classes.
  package var remainsAfterBalance: Bool { balancedDistance > 0.1 }

  private static func distance(between workers: [[Double]]) -> Double {
    let totals = workers.map { $0.reduce(0, +) }
    let count = Double(workers.count)
    return (0..<(workers.map(\.count).max() ?? 0)).reduce(0) { sum, label in
      let frequencies = zip(workers, totals).map { label < $0.count ? $0[label] / $1 : 0 }
      let mean = frequencies.reduce(0, +) / count
      return sum + frequencies.reduce(0) { $0 + abs($1 - mean) } / (2 * count)
    }
  }
}
