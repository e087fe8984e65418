import ByzAggregation
import ByzNumerics

/// A bounded store for vectors of one kind that peers sent.
protocol ReceivedVectors {
  /// Why the vector of `step` by `peer` cannot be stored; nil if it can.
  func rejection(of step: Int, from peer: NodeID) -> Rejection?

  /// Stores a vector for which `rejection` is nil.
  mutating func insert(_ vector: Vector, step: Int, from peer: NodeID)
}

extension ReceivedVectors {
  mutating func take(_ vector: Vector, step: Int, from peer: NodeID) -> Rejection? {
    if let rejection = rejection(of: step, from: peer) { return rejection }
    guard vector.isFinite else { return .nonFinite }
    insert(vector, step: step, from: peer)
    return nil
  }
}

extension [(sender: NodeID, vector: Vector)] {
  /// Whether these vectors of distinct servers *confirm* their median: in every coordinate, f + 1 of them are at most
  /// the median, and f + 1 at least. It is then between honest values, although they may be fewer than 2f + 1.
  ///
  /// That holds if f + 1 servers have sent the same vector. `Documentation/guides/resuming.md` shows that no weaker
  /// condition is safe.
  package func confirmMedian(tolerating f: Int) -> Bool {
    guard count > f else { return false }
    let models = map(\.vector)
    let median = coordinatewiseMedian(of: models)
    if models.count(where: { $0 == median }) > f { return true }
    return (0..<median.count).allSatisfy { index in
      models.count { $0[index] <= median[index] } > f && models.count { $0[index] >= median[index] } > f
    }
  }
}
