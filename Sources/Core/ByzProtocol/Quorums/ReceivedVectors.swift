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
  /// That holds if f + 1 servers have sent the same vector. If checkpoints do not confirm their median, as with the
  /// values 0, 0, 1 and 1 for f = 2, no value v is safe:
  ///
  /// 1. Checkpoints that do not confirm their median confirm no other value either. So at most f of them are at most v,
  ///    or at most f are at least v. By symmetry, assume the first.
  /// 2. The senders of these checkpoints may be the attackers, while the silent servers are honest, slow, and have
  ///    values above v. The server cannot rule that out, however long it waits.
  /// 3. In that case, v is below all honest values.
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
