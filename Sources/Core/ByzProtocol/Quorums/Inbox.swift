import ByzNumerics

/// The vectors of one kind that arrived from peers and may still be used.
///
/// The inbox keeps at most two vectors of each peer: that of the wanted step, and the newest. Keeping only the newest
/// would evict a vector that is still needed when its sender is ahead. More are useless, because a node that cannot
/// finish its step skips to a newer one. The exception is a server that agrees on inputs. It works through every step
/// even when it lags, so it keeps the vectors of all steps below `horizon`.
///
/// A peer may also send only the hash of its vector. That counts once the node has a vector with this hash, and is
/// *unresolved* until then.
struct Inbox: ReceivedVectors {
  /// The step that the node is collecting. It never decreases, and vectors of earlier steps are rejected.
  private(set) var wanted: Int
  var horizon = 0
  private var current: [NodeID: Vector] = [:]
  private var newest: [NodeID: (step: Int, vector: Vector)] = [:]
  /// By step: the vectors between `wanted` and `horizon`.
  private var ahead: [Int: [NodeID: Vector]] = [:]
  /// At most two hashes per peer: one of the wanted step, and one of a newer step.
  private var unresolved: [UnresolvedHash] = []

  private struct UnresolvedHash {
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
    if step > wanted, step < horizon { ahead[step, default: [:]][peer] = vector }
    unresolved.removeAll { $0.peer == peer && $0.step == step }
  }

  mutating func want(_ step: Int) {
    precondition(step >= wanted, "a node's step never decreases, but \(step) came after \(wanted)")
    guard step > wanted else { return }
    wanted = step
    current = ahead[step] ?? [:]
    ahead = ahead.filter { $0.key > step }
    unresolved.removeAll { $0.step < step }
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
  mutating func take(hash: Statement.Hash, step: Int, from peer: NodeID) -> Rejection? {
    if let rejection = rejection(of: step, from: peer) { return rejection }
    if isUnresolved(step, by: peer) { return .duplicate }
    if step > wanted {
      if newestHashedStep(by: peer) ?? 0 > step { return .superseded }
      unresolved.removeAll { [wanted] in $0.peer == peer && $0.step > wanted }
    }
    unresolved.append(UnresolvedHash(peer: peer, step: step, hash: hash))
    return nil
  }

  func isUnresolved(_ step: Int, by peer: NodeID) -> Bool { unresolved.contains { $0.peer == peer && $0.step == step } }

  /// Whether `takePeersToAsk` has returned `peer` for the wanted step.
  func isRequested(from peer: NodeID) -> Bool {
    unresolved.contains { $0.peer == peer && $0.step == wanted && $0.isRequested }
  }

  /// Whether the vector of `step` or its hash has arrived.
  func hasAnswer(_ step: Int, from peer: NodeID) -> Bool { holds(step, from: peer) || isUnresolved(step, by: peer) }

  func newestHashedStep(by peer: NodeID) -> Int? { unresolved.lazy.filter { $0.peer == peer }.map(\.step).max() }

  /// Returns a stored vector of `step` that equals `vector`, or else `vector`. This lets equal vectors share their
  /// storage and cached hash.
  func shared(_ vector: Vector, of step: Int) -> Vector {
    vectors(of: step).first { $0.vector == vector }?.vector ?? vector
  }

  /// The vector that more than half of the senders of `step` sent, if any. It compares by identity (see `shared`).
  func majority(of step: Int) -> Vector? {
    let all = step == wanted ? Array(current.values) : vectors(of: step).map(\.vector)
    return all.first { one in 2 * all.count { $0 === one } > all.count }
  }

  /// Replaces each unresolved hash by a vector of its step with that hash.
  ///
  /// - Parameter own: the node's own vector of the wanted step.
  /// - Returns: the new vectors.
  @discardableResult mutating func resolveHashes(own: Vector? = nil) -> [(sender: NodeID, step: Int, vector: Vector)] {
    guard own != nil || !current.isEmpty || !newest.isEmpty else { return [] }
    let pending = unresolved
    return pending.compactMap { entry in
      let known = (entry.step == wanted ? [own].compactMap(\.self) : []) + vectors(of: entry.step).map(\.vector)
      guard rejection(of: entry.step, from: entry.peer) == nil,
        let vector = known.first(where: { $0.hash == entry.hash })
      else { return nil }
      insert(vector, step: entry.step, from: entry.peer)
      return (entry.peer, entry.step, vector)
    }
  }

  /// Replaces unresolved hashes by the models to which their senders' increments lead.
  ///
  /// - Returns: the senders whose increments have led to another model.
  mutating func resolveHashes(by chains: inout IncrementChains) -> [NodeID] {
    var mismatched: [NodeID] = []
    for entry in unresolved where rejection(of: entry.step, from: entry.peer) == nil {
      switch chains.follow(entry.peer, to: entry.step, hash: entry.hash) {
      case .model(let model):
        insert(model, step: entry.step, from: entry.peer)
        resolveHashes()
      case .mismatch:
        mismatched.append(entry.peer)
        for index in unresolved.indices where unresolved[index].peer == entry.peer {
          unresolved[index].isRequested = false
        }
      case .incomplete: break
      }
    }
    return mismatched
  }

  /// The peers that must still be asked, so that `count` are asked for each unresolved hash of the wanted step.
  mutating func takePeersToAsk(_ count: Int, besides convicted: Set<NodeID>) -> [NodeID] {
    var peers: [NodeID] = []
    for (index, entry) in unresolved.enumerated()
    where entry.step == wanted && !entry.isRequested && !convicted.contains(entry.peer)
      && unresolved.count(where: { $0.step == wanted && $0.hash == entry.hash && $0.isRequested }) < count
    {
      unresolved[index].isRequested = true
      peers.append(entry.peer)
    }
    return peers.sorted()
  }
}
