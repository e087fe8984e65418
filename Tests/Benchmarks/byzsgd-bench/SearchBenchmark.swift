import ByzAggregation
import ByzNumerics

/// Measures the exact search of minimum-diameter averaging in its worst cases.
///
/// Byzantine workers choose their vectors, so the slowest instance counts. In enough dimensions, any graph is possible:
/// joined points are slightly further apart than others. The slowest graphs have vertices with the same small degree,
/// and a minimum vertex cover of about f. This draws such graphs with f + 1 to 2f + 1 joined points.
enum SearchBenchmark {
  /// The searches in graphs of one degree, in seconds.
  struct Row: Codable, Sendable {
    /// The highest degree of a vertex.
    let degree: Int
    let seconds: Timing
  }

  struct Results: BenchmarkReport {
    /// n
    let inputs: Int
    /// f
    let byzantine: Int
    let rows: [Row]

    /// A table.
    var text: String {
      let rows = rows.map { row in
        ["\(row.degree)", "\(row.seconds.count)", milliseconds(row.seconds.median), milliseconds(row.seconds.highest)]
      }
      return "exact search for \(inputs - byzantine) of \(inputs) points\n"
        + table([["neighbours", "graphs", "median, ms", "slowest, ms"]] + rows)
    }
  }

  /// Searches in graphs of degree 3 to 12.
  ///
  /// - Parameters:
  ///   - count: n, at least 3.
  ///   - f: the number of points to exclude, at least 1 and less than n / 2.
  ///   - graphs: the number of graphs of each degree.
  ///   - progress: shows the progress.
  /// - Throws: `Interrupted`.
  static func run(
    inputs count: Int, tolerating f: Int, graphs: Int, showing progress: ProgressBar
  ) throws -> Results {
    let rows = try progress.rows(3...12, name: { "degree \($0)" }) { degree in
      var generator = SeededGenerator(seed: 1, path: [UInt64(count), UInt64(f), UInt64(degree)])
      let samples = try (0..<graphs).map { _ in
        if progress.isInterrupted() { throw Interrupted() }
        let joined = min(count, f + 1 + generator.index(below: f + 1))
        let distances = distances(count, joined: joined, degree: degree, &generator)
        return Timing.seconds { keep(DiameterSearch(distances: distances, excluding: f).subset()) }
      }
      return Row(degree: degree, seconds: Timing(samples))
    }
    return Results(inputs: count, byzantine: f, rows: rows)
  }

  /// The distances of `count` points. `joined` random ones have a larger distance to about `degree` others.
  private static func distances(
    _ count: Int, joined: Int, degree: Int, _ generator: inout SeededGenerator
  ) -> DistanceMatrix {
    let vertices = Array(generator.permutation(of: count).prefix(joined))
    var degrees = Array(repeating: 0, count: count)
    var isJoined = Set<[Int]>()
    for _ in 0..<20 * degree * joined {
      let first = vertices[generator.index(below: joined)]
      let second = vertices[generator.index(below: joined)]
      guard first != second, degrees[first] < degree, degrees[second] < degree,
        isJoined.insert([min(first, second), max(first, second)]).inserted
      else { continue }
      degrees[first] += 1
      degrees[second] += 1
    }
    return DistanceMatrix(count: count) { isJoined.contains([$0, $1]) ? 2 : 1 }
  }
}
