import ByzAggregation
import ByzNumerics

/// Other servers' vectors of one kind, as a server that has fallen behind collects them: the newest R of each peer, as
/// many as an honest peer has.
///
/// If nodes forward signed vectors, a Byzantine peer could sign R models of future steps, and so evict its model of the
/// step that the others have reached, which may be needed. So two more are kept, preferably of steps that f + 1 other
/// peers, and so an honest one, have reached. With only one more, its model of the step before could keep out that of
/// the newest step.
struct PeerHistory: ReceivedVectors {
  private let limit: Int
  private let common: Int?
  private var held: [NodeID: [Int: Vector]] = [:]

  /// - Parameters:
  ///   - limit: R, the number of steps whose vectors an honest peer keeps.
  ///   - common: f + 1 if nodes forward signed vectors, else nil.
  init(steps limit: Int, commonTo common: Int? = nil) {
    self.limit = limit
    self.common = common
  }

  func rejection(of step: Int, from peer: NodeID) -> Rejection? {
    guard let known = held[peer] else { return nil }
    if known[step] != nil { return .duplicate }
    return stepToEvict(known.keys + [step], of: peer) == step ? .superseded : nil
  }

  mutating func insert(_ vector: Vector, step: Int, from peer: NodeID) {
    held[peer, default: [:]][step] = vector
    if let steps = held[peer]?.keys, let evicted = stepToEvict(Array(steps), of: peer) { held[peer]?[evicted] = nil }
  }

  private func stepToEvict(_ steps: [Int], of peer: NodeID) -> Int? {
    guard let common else { return steps.count > limit ? steps.min() : nil }
    guard steps.count > limit + 2 else { return nil }
    let older = steps.sorted().dropLast(limit)
    return older.first { step in held.count { $0.key != peer && $0.value[step] != nil } < common } ?? older.first
  }

  func holds(_ step: Int, from peer: NodeID) -> Bool { held[peer]?[step] != nil }

  mutating func forget(before step: Int) {
    held = held.mapValues { $0.filter { $0.key >= step } }.filter { !$0.value.isEmpty }
  }

  /// Newest first.
  func steps(heldFrom quorum: Int) -> [Int] { held.values.flatMap(\.keys).steps(occurring: quorum) }

  func vectors(of step: Int) -> [(sender: NodeID, vector: Vector)] {
    held.compactMap { peer, vectors in vectors[step].map { (sender: peer, vector: $0) } }
      .sorted { $0.sender < $1.sender }
  }

  /// - Precondition: there is a vector of `step`.
  func median(of step: Int) -> Vector { coordinatewiseMedian(of: vectors(of: step).map(\.vector)) }
}
