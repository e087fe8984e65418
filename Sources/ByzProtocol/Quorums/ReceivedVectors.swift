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
