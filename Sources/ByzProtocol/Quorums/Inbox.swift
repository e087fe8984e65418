import ByzNumerics

/// The vectors of one kind that arrived from peers and may still be used.
///
/// The inbox keeps at most two vectors of each peer: that of the wanted step, and the newest. Keeping only the newest
/// would evict a vector that is still needed when its sender is ahead. More vectors are useless, because a node that
/// cannot finish its step moves to a newer one.
///
/// A peer may also *name* its vector, by sending only the hash. That counts once the node has a vector with this hash.
struct Inbox: ReceivedVectors {
  private(set) var wanted: Int
  private var current: [NodeID: Vector] = [:]
  private var newest: [NodeID: (step: Int, vector: Vector)] = [:]
  /// The names of vectors that are not here. As of vectors, a peer has one of the wanted step and one of a newer step.
  private var names: [Name] = []

  private struct Name {
    let peer: NodeID
    let step: Int
    let hash: Statement.Hash
    var isRequested = false
  }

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
    names.removeAll { $0.peer == peer && $0.step == step }
  }

  mutating func want(_ step: Int) {
    precondition(step >= wanted, "a node's step never decreases, but \(step) came after \(wanted)")
    guard step > wanted else { return }
    wanted = step
    current.removeAll(keepingCapacity: true)
    names.removeAll { $0.step < step }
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

// MARK: - Hashes in place of vectors

extension Inbox {
  mutating func take(name hash: Statement.Hash, step: Int, from peer: NodeID) -> Rejection? {
    if let rejection = rejection(of: step, from: peer) { return rejection }
    if isNamed(step, by: peer) { return .duplicate }
    if step > wanted {
      if newestNamedStep(by: peer) ?? 0 > step { return .superseded }
      names.removeAll { [wanted] in $0.peer == peer && $0.step > wanted }
    }
    names.append(Name(peer: peer, step: step, hash: hash))
    return nil
  }

  func isNamed(_ step: Int, by peer: NodeID) -> Bool { names.contains { $0.peer == peer && $0.step == step } }

  /// Whether the vector of `step` or its name has arrived.
  func hasAnswer(_ step: Int, from peer: NodeID) -> Bool { holds(step, from: peer) || isNamed(step, by: peer) }

  func newestNamedStep(by peer: NodeID) -> Int? { names.lazy.filter { $0.peer == peer }.map(\.step).max() }

  /// The names of `step` whose vectors are not here.
  func names(of step: Int) -> [NodeID: Statement.Hash] {
    names.reduce(into: [:]) { if $1.step == step { $0[$1.peer] = $1.hash } }
  }

  /// An equal vector of `step` that is here, or else `vector`. Equal ones then share their memory and their hash.
  func shared(_ vector: Vector, of step: Int) -> Vector {
    vectors(of: step).first { $0.vector == vector }?.vector ?? vector
  }

  /// Replaces each name by a vector of its step with that hash.
  ///
  /// - Parameter own: the node's own vector of the wanted step.
  /// - Returns: the new vectors.
  @discardableResult mutating func resolveNames(own: Vector? = nil) -> [(sender: NodeID, step: Int, vector: Vector)] {
    let pending = names
    return pending.compactMap { name in
      let known = (name.step == wanted ? [own].compactMap(\.self) : []) + vectors(of: name.step).map(\.vector)
      guard rejection(of: name.step, from: name.peer) == nil, let vector = known.first(where: { $0.hash == name.hash })
      else { return nil }
      insert(vector, step: name.step, from: name.peer)
      return (name.peer, name.step, vector)
    }
  }

  /// The peers that must still be asked for the named vectors of the wanted step, so that `count` are for each hash.
  mutating func takePeersToAsk(_ count: Int, besides convicted: Set<NodeID>) -> [NodeID] {
    var peers: [NodeID] = []
    for (index, name) in names.enumerated()
    where name.step == wanted && !name.isRequested && !convicted.contains(name.peer)
      && names.count(where: { $0.step == wanted && $0.hash == name.hash && $0.isRequested }) < count
    {
      names[index].isRequested = true
      peers.append(name.peer)
    }
    return peers.sorted()
  }
}
