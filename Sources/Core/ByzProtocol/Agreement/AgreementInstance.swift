import ByzNumerics

/// A timer of one agreement. `Waits` lists all waits.
package enum AgreementTimer: Hashable, Sendable {
  /// The deadline of a round. Round 0 is that of the votes.
  case round(Int)
  /// In a gather, the time for the other servers to announce the same models.
  case support
  /// The time for the decision.
  case decision
  /// The time in which a decided vector may still come from its sender, before it is fetched.
  case fetchDelay
  /// The time for fetched vectors.
  case fetch
  /// The time for `GatherWitnesses` of the decided models.
  case witnesses
  /// A zero-delay timer that lets our vote leave before aggregation blocks the event loop.
  case flush
}

/// One agreement at one server, with the vectors that its hashes stand for.
///
/// `InputAgreement` decides on hashes, but the server needs vectors. So an instance keeps the vectors that the server
/// has announced, fetches the decided ones that it lacks, and serves the fetches of other servers. Its `phase` says how
/// far the server is in getting its own inputs. Voting and serving go on in every phase, since others may need them.
struct AgreementInstance {
  /// An instance moves down this list, and usually skips most of it.
  enum Phase {
    /// The server has not reached the instance, or waits for votes without a time limit.
    case open
    /// The `decision` timer runs.
    case deciding
    /// That timer has ended. The agreement has failed, unless a decision comes before the server has its own quorum.
    case overdue
    /// Decided vectors are missing, and the `fetchDelay` timer runs.
    case awaitingSenders
    /// The server requests them from other servers, and the `fetch` timer runs.
    case fetching
    /// All vectors are here, and the `witnesses` timer runs.
    case awaitingWitnesses
    /// The vectors or the witnesses did not come, so the agreement has failed.
    case unavailable
    /// All vectors are here, and the `flush` timer runs.
    case flushing
    /// The server may aggregate.
    case ready
    /// The server is past the instance, which keeps only the vectors that others may fetch.
    case closed
  }

  /// The vector of a slot, as a server has requested it.
  private struct Delivery: Hashable {
    let slot: Int
    let server: Int
  }

  var agreement: InputAgreement
  var phase = Phase.open
  /// By slot: the vectors that came from their senders.
  var vectors: [Int: Vector] = [:]
  /// By slot: the decided vectors that came from other servers.
  var fetched: [Int: Vector] = [:]
  /// When the server last sent its message to all others.
  var sentAt: Duration?
  /// When it last sent its message to each server that had asked for it.
  var answeredAt: [Int: Duration] = [:]
  /// The requests already answered. Each is answered only once, because a reply is far larger than its request.
  private var delivered: Set<Delivery> = []

  init(_ agreement: InputAgreement) { self.agreement = agreement }

  /// - Invariant: the server waits for vectors only after a decision, and is ready only with all of them.
  /// - Invariant: each vector has the hash that the server has announced for it, or else the decided one.
  func checkInvariants() -> String? {
    switch phase {
    case .open, .deciding, .overdue, .closed: break
    case _ where agreement.decision == nil: return "is \(phase) without a decision"
    case .awaitingSenders, .fetching, .unavailable: break
    case .awaitingWitnesses, .flushing, .ready:
      if !lacking.isEmpty { return "is \(phase), and lacks the vectors of slots \(lacking)" }
    }
    let areAnnounced = vectors.allSatisfy { agreement.hashes[$0] == .hash($1.hash) }
    let areDecided = fetched.allSatisfy { agreement.decision?[$0] == .hash($1.hash) }
    return areAnnounced && areDecided ? nil : "keeps a vector under the hash of another one"
  }

  /// Whether the server must continue with its own vectors.
  var hasFailed: Bool {
    guard let decision = agreement.decision else { return phase == .overdue }
    return phase == .unavailable || !agreement.parameters.hasQuorum(decision)
  }

  /// The decided vector of `slot`. Honest servers' models are equal, so another slot may have it.
  func decidedVector(in slot: Int) -> Vector? {
    guard let entry = agreement.decision?[slot], entry.isHash else { return nil }
    if agreement.hashes[slot] == entry { return vectors[slot] }
    return fetched[slot] ?? agreement.hashes.firstIndex(of: entry).flatMap { vectors[$0] }
  }

  /// The slots whose decided vectors the server does not have.
  var lacking: [Int] {
    (0..<agreement.parameters.senders).filter { agreement.decision?[$0].isHash == true && decidedVector(in: $0) == nil }
  }

  /// Requests the lacking vectors, unless they are more than Byzantine senders can withhold. Some are then still in
  /// flight, and copies would only delay them.
  mutating func requestLacking() {
    let slots = lacking
    guard slots.count <= agreement.parameters.maxFetched else { return }
    // A sender whose slot is filled has sent another vector, so there is nothing to wait for.
    for slot in slots where phase != .awaitingSenders || agreement.hashes[slot] != .empty { agreement.request(slot) }
  }

  /// Whether `server` may request the vector of `slot`.
  private func isOwed(_ slot: Int, to server: Int) -> Bool {
    agreement.announced[server]?[slot] != agreement.hashes[slot]
      && !delivered.contains(Delivery(slot: slot, server: server))
  }

  /// The vector of `slot`, if `server` may get it.
  mutating func deliver(_ slot: Int, to server: Int) -> Vector? {
    let isWithinLimit = delivered.count { $0.server == server } < agreement.parameters.maxFetched
    guard let vector = vectors[slot], isWithinLimit, isOwed(slot, to: server) else { return nil }
    delivered.insert(Delivery(slot: slot, server: server))
    return vector
  }

  /// The slots of the vectors that this server holds, and that `server` has not announced.
  func slots(unknownTo server: Int) -> [Int] {
    vectors.keys.filter { agreement.announced[server]?[$0] != agreement.hashes[$0] }.sorted()
  }

  /// Releases all vectors but those that one of `servers` may still need: as decided ones, or for its witnesses.
  mutating func close(serving servers: [Int]) {
    phase = .closed
    fetched = [:]
    let forwardable = agreement.parameters.needsWitnesses ? servers.flatMap(slots(unknownTo:)) : []
    vectors = vectors.filter { slot, _ in
      forwardable.contains(slot)
        || (agreement.decision?[slot] == agreement.hashes[slot] && servers.contains { isOwed(slot, to: $0) })
    }
  }

  mutating func end(_ timer: AgreementTimer) {
    switch (timer, phase) {
    case (.round(let round), _): agreement.passDeadline(ofRound: round)
    case (.support, _): agreement.waiveSupport()
    case (.decision, .deciding): phase = .overdue
    case (.fetchDelay, .awaitingSenders): phase = .fetching
    case (.fetch, .fetching), (.witnesses, .awaitingWitnesses): phase = .unavailable
    case (.flush, .flushing): phase = .ready
    // What the server has waited for came in time.
    case (.decision, _), (.fetchDelay, _), (.fetch, _), (.witnesses, _), (.flush, _): break
    }
  }
}
