import ByzNumerics

/// The vectors of one kind that arrived from peers and may still be used.
///
/// The inbox keeps at most two vectors of each peer: that of the wanted step, and the newest. Keeping only the newest
/// would evict a vector that is still needed when its sender is ahead. More vectors are useless, because a node that
/// cannot finish its step moves to a newer one.
struct Inbox: ReceivedVectors {
  private(set) var wanted: Int
  private var current: [NodeID: Vector] = [:]
  private var newest: [NodeID: (step: Int, vector: Vector)] = [:]

  init(wanting step: Int) { wanted = step }

  /// - Invariant: every vector in `newest` is of a later step than `wanted`.
  func checkInvariants() -> String? {
    let early = newest.first { $0.value.step <= wanted }
    return early.map { "keeps the vector \($0.value.step) of \($0.key) for later, and wants step \(wanted)" }
  }

  func rejection(of step: Int, from peer: NodeID) -> Rejection? {
    if step < wanted { return .late }
    if holds(step, from: peer) { return .duplicate }
    if step > wanted, let held = newest[peer], held.step > step { return .superseded }
    return nil
  }

  mutating func insert(_ vector: Vector, step: Int, from peer: NodeID) {
    if step == wanted { current[peer] = vector } else { newest[peer] = (step, vector) }
  }

  mutating func want(_ step: Int) {
    precondition(step >= wanted, "a node's step never decreases, but \(step) came after \(wanted)")
    guard step > wanted else { return }
    wanted = step
    current.removeAll(keepingCapacity: true)
    for (peer, held) in newest where held.step <= step {
      if held.step == step { current[peer] = held.vector }
      newest[peer] = nil
    }
  }

  func holds(_ step: Int, from peer: NodeID) -> Bool {
    step == wanted ? current[peer] != nil : newest[peer]?.step == step
  }

  func vector(of step: Int, from peer: NodeID) -> Vector? {
    step == wanted ? current[peer] : newest[peer].flatMap { $0.step == step ? $0.vector : nil }
  }

  func count(of step: Int) -> Int { step == wanted ? current.count : newest.values.count { $0.step == step } }

  /// Unordered.
  func senders(of step: Int) -> [NodeID] {
    step == wanted ? Array(current.keys) : newest.filter { $0.value.step == step }.map(\.key)
  }

  /// Ordered by sender.
  func vectors(of step: Int) -> [(sender: NodeID, vector: Vector)] {
    let held = step == wanted ? current : newest.filter { $0.value.step == step }.mapValues(\.vector)
    return held.map { (sender: $0.key, vector: $0.value) }.sorted { $0.sender < $1.sender }
  }

  func entries(before step: Int) -> [(sender: NodeID, step: Int, vector: Vector)] {
    let older = newest.filter { $0.value.step < step }.map { ($0.key, $0.value.step, $0.value.vector) }
    return older + (wanted < step ? current.map { ($0.key, wanted, $0.value) } : [])
  }

  func newestStep(from peer: NodeID) -> Int? {
    newest[peer]?.step ?? (current[peer] == nil ? nil : wanted)
  }

  /// The newest step after `wanted` of which `quorum` vectors have arrived.
  func newestStep(heldFrom quorum: Int) -> Int? {
    newest.count < quorum ? nil : newest.values.lazy.map(\.step).steps(occurring: quorum).first
  }
}
