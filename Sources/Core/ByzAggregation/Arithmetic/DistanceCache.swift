import ByzNumerics
import Synchronization

/// Remembers the last distance matrices, for a process that compares the same vectors several times: the servers of a
/// simulation, and attackers that try many vectors beside the same honest ones.
///
/// Results have the same bits as without it, since a distance depends only on its two vectors. It keeps no vector
/// alive.
package final class DistanceCache: Sendable {
  private struct Entry {
    /// The `Vector.identity` of each row of `matrix`.
    let identities: [UInt64]
    let matrix: DistanceMatrix
  }

  /// Newest first.
  private let entries = Mutex<[Entry]>([])

  /// Enough for a step in which attackers try their vectors for each of several servers.
  private static let capacity = 32
  /// Shorter vectors are faster to compare than to look up.
  private static let minLength = 4096

  package init() {}

  /// Returns `DistanceMatrix.init(squaredBetween:threads:)`. It computes only the distances that are missing in the
  /// remembered matrix with most of `inputs`.
  package func squaredDistances(between inputs: [Vector], threads: Int = 1) -> DistanceMatrix {
    guard commonLength(of: inputs) >= Self.minLength else {
      return DistanceMatrix(squaredBetween: inputs, threads: threads)
    }
    let identities = inputs.map(\.identity)
    let closest = closestEntry(to: identities)
    let knownRows = identities.map { closest?.identities.firstIndex(of: $0) }
    // The inputs that are not copies of earlier ones, with the unknown ones first.
    let distinct = inputs.indices.filter { identities.firstIndex(of: identities[$0]) == $0 }
    let unknown = distinct.filter { knownRows[$0] == nil }
    let order = unknown + distinct.filter { knownRows[$0] != nil }
    let squares =
      unknown.isEmpty
      ? [] : DistanceMatrix.squares(between: order.map { inputs[$0] }, fromFirst: unknown.count, threads: threads)
    let newRows = identities.compactMap { identity in order.firstIndex { identities[$0] == identity } }
    let matrix = DistanceMatrix(count: inputs.count) { first, second in
      if let closest, let row = knownRows[first], let column = knownRows[second] { return closest.matrix[row, column] }
      return squares[newRows[first] * order.count + newRows[second]]
    }
    if !unknown.isEmpty {
      entries.withLock { entries in
        if entries.count == Self.capacity { entries.removeLast() }
        entries.insert(Entry(identities: identities, matrix: matrix), at: 0)
      }
    }
    return matrix
  }

  private func closestEntry(to identities: [UInt64]) -> Entry? {
    entries.withLock { entries in
      let overlaps = entries.map { entry in identities.count(where: entry.identities.contains) }
      return overlaps.max().flatMap(overlaps.firstIndex).map { entries[$0] }
    }
  }
}

extension AggregationContext {
  /// The squared distances between `inputs`, with this context's threads and cache.
  func squaredDistances(between inputs: [Vector]) -> DistanceMatrix {
    distanceCache?.squaredDistances(between: inputs, threads: threads)
      ?? DistanceMatrix(squaredBetween: inputs, threads: threads)
  }
}
