/// Byzantine agreement on a `HashVector`, as one server runs it. It has neither vectors nor a clock:
/// `AgreementInstance` supplies those.
///
/// Servers are named by their positions. n and f are theirs, and `AgreementParameters` defines tau and c.
///
/// 1. The hash of a sender's first vector fills its slot in the server's `hashes`.
/// 2. When its grace period is over, the server *announces* these hashes, and again whenever a slot fills.
/// 3. It *votes* once, with all its hashes: when it has announced and n - f servers have announced the same hashes in a
///    quorum of slots, which is called *support*, or when f + 1 others have voted.
/// 4. If c votes are equal in each slot, they are the decision.
/// 5. In each of f further rounds, the server *relays* what the others have told it in the round before. It does so
///    when that round is complete, or at its deadline.
/// 6. A server's vote counts as what a strict majority of the relays says it was, recursively. Each slot of the
///    decision gets the least entry with tau of these votes.
/// 7. f + 1 equal decisions of others are the decision, too.
///
/// If the honest servers' messages meet their deadlines, all of them decide alike, on a quorum of vectors that honest
/// servers hold. This is the argument, with t for tau:
///
/// 1. Honest servers reach the same decision. A server starts its wait of Delta when it has n - f votes. At least f + 1
///    of these are honest, so all honest servers vote within Delta / 2, and their votes arrive in time. A further round
///    of relays gets 2 Delta more. Since n > 3f, the relays then give all honest servers the same list of votes, in
///    which the honest votes are unchanged. A decision without relays is the same: of c equal votes, at least t are
///    honest, and fewer than t servers remain for any other hash.
/// 2. The decision has a quorum. The first honest server that votes has seen a quorum of slots with n - f equal
///    announcements. In each, n - 2f >= t are honest. A filled slot never changes, so these servers vote for that hash.
/// 3. Every decided vector can be fetched. It has t > f votes, so an honest server holds it. Of the f + 1 servers that
///    are asked, one is honest.
/// 4. Prompt honest workers are in the decision. The honest servers of point 2 have announced only after their grace
///    periods, so at least t votes have the worker's hash if these periods are long enough. No honest worker begins
///    before n - 2f honest servers have decided. One message later, the farthest honest server has the decision, too,
///    and one more brings its model to the workers. So attackers can delay a worker by a round trip, which the grace
///    period includes. They can add a fetch only by a *dispute*, in which votes differ, and the next grace period is
///    then longer still.
/// 5. Late messages do not weaken the rule's bounds. Each decided hash still has an honest vote, so an honest worker's
///    slot holds its true momentum or nothing. A server *gives up* if the decision lacks a quorum, or if the decision
///    or a fetched vector does not arrive within a fixed time after the votes. It then uses its own quorum. Either way,
///    the rule gets a quorum of vectors from distinct workers, which is all that its bounds need.
///
/// The votes begin once a quorum of workers has sent identical momentums to all servers. If more than f_w workers fail,
/// that may never happen, and the run stalls as it does when they are silent. In a gather, a server votes after a
/// timeout anyway.
///
/// Source of the relays: Pease, Shostak and Lamport, "Reaching Agreement in the Presence of Faults", JACM 1980.
struct InputAgreement {
  let parameters: AgreementParameters
  private let me: Int
  private(set) var hashes: HashVector
  /// What this server has said.
  private(set) var message: AgreementMessage
  /// Whether `message` has changed since `takePendingMessage`.
  private var isMessagePending = false
  private(set) var decision: HashVector?
  /// Whether the votes alone have given the decision.
  private(set) var isFast = false
  /// By server, including this one.
  private(set) var announced: [HashVector?]
  private var peerDecisions: [HashVector?]
  /// By round and server: the tables of `AgreementMessage.rounds`.
  private var tables: [[[HashVector?]?]]
  private(set) var witnesses: GatherWitnesses
  private(set) var isGraceOver = false
  private var announcesEarly = false
  private var needsSupport = true
  /// How many rounds have reached their deadlines.
  private var expiredRounds = 0

  init(_ instance: InstanceID, _ parameters: AgreementParameters, at position: Int) {
    self.parameters = parameters
    me = position
    hashes = HashVector(repeating: .empty, count: parameters.slots)
    message = AgreementMessage(instance)
    announced = Array(repeating: nil, count: parameters.servers)
    peerDecisions = announced
    witnesses = GatherWitnesses(parameters)
    tables = Array(repeating: Array(repeating: nil, count: parameters.servers), count: parameters.rounds)
  }

  func vote(of server: Int) -> HashVector? { tables[0][server]?[0] }

  var voteCount: Int { tables[0].count { $0 != nil } }

  /// Whether n - f servers have voted. Then the agreement ends soon, with a decision or without.
  var isUnderWay: Bool { voteCount >= parameters.responsive }

  private var votes: [HashVector] { tables[0].compactMap { $0?[0] } }

  /// Whether all servers but the `skipped` ones have voted as this one has.
  func isUnanimous(skipping skipped: Set<Int>) -> Bool {
    message.vote != nil && (0..<parameters.servers).allSatisfy { skipped.contains($0) || vote(of: $0) == message.vote }
  }

  // MARK: Events, after which `advance` must follow

  /// Fills a slot, unless it is filled already. Returns whether it was empty.
  @discardableResult mutating func hold(_ entry: SlotEntry, in slot: Int) -> Bool {
    guard hashes[slot] == .empty else { return false }
    hashes[slot] = entry
    return true
  }

  mutating func hold(ownMemory hash: Statement.Hash) {
    guard hold(.hash(hash), in: parameters.senders + me) else { return }
    message.memory = hash
    isMessagePending = true
  }

  mutating func endGrace() { isGraceOver = true }

  /// Lets the server announce its hashes although it has no quorum. They then count as support for their own slots.
  mutating func announceEarly() { announcesEarly = true }

  /// Lets the server vote whatever the others have announced. The decision may then lack a quorum.
  mutating func waiveSupport() { needsSupport = false }

  /// - Parameter round: 0 for the votes.
  mutating func passDeadline(ofRound round: Int) { expiredRounds = max(expiredRounds, round + 1) }

  /// - Precondition: `received` fits the parameters.
  mutating func receive(_ received: AgreementMessage, from server: Int) {
    if let memory = received.memory { hold(.hash(memory), in: parameters.senders + server) }
    for hashes in [received.announced, received.vote] { if let hashes { note(hashes, of: server) } }
    for (round, table) in received.rounds.enumerated() where tables[round][server] == nil {
      tables[round][server] = table
    }
    if peerDecisions[server] == nil { peerDecisions[server] = received.decision }
    witnesses.note(received.report, of: server)
  }

  /// Reports `inputs` to the other servers, unless this server has reported others.
  mutating func report(_ inputs: HashVector?) {
    guard witnesses.note(inputs, of: me) else { return }
    message.report = inputs
    isMessagePending = true
  }

  /// Asks up to f + 1 servers that have announced the decided vector of `slot`. One of them is honest.
  mutating func request(_ slot: Int) {
    let asked = message.requests.filter { $0.slot == slot }.map(\.holder)
    let holders = (1..<parameters.servers).map { (me + $0) % parameters.servers }
      .filter { announced[$0]?[slot] == decision?[slot] && !asked.contains($0) }
    for holder in holders.prefix(parameters.byzantine + 1 - asked.count) {
      message.requests.append(AgreementMessage.Request(slot: slot, holder: holder))
      isMessagePending = true
    }
  }

  /// The message, if the others must get it again.
  mutating func takePendingMessage() -> AgreementMessage? {
    defer { isMessagePending = false }
    return isMessagePending ? message : nil
  }

  // MARK: Rules

  /// - Parameter skipped: the servers whose messages no round waits for.
  mutating func advance(skipping skipped: Set<Int>) {
    announceIfDue()
    if message.vote == nil, voteCount > parameters.byzantine || (isGraceOver && (!needsSupport || isQuorumSupported)) {
      send([hashes])
    }
    guard message.vote != nil else { return }
    let needsHelp = !willAllDecideAtOnce
    while needsHelp, message.rounds.count < parameters.rounds, isOver(message.rounds.count - 1, skipping: skipped) {
      relay()
    }
    if decision == nil {
      decision = settled(by: parameters.fastQuorum)
      isFast = decision != nil
      decision = decision ?? decisionFromPeers ?? resolvedDecision
      report(decision)
    }
    if needsHelp, message.decision == nil, decision != nil {
      message.decision = decision
      isMessagePending = true
    }
  }

  /// Whether all honest servers get c equal votes, and so need neither relays nor this server's decision.
  ///
  /// With c + f equal votes, c honest servers have sent them to all. An announcement without an empty slot is as good
  /// as a vote, since slots never change. That saves one of three broadcasts, and must make no server late. So it
  /// counts only if a server's own vote and those of the n - 2f that a worker needs are enough for a decision.
  private var willAllDecideAtOnce: Bool {
    let areEnough = parameters.servers - 2 * parameters.byzantine + 1 >= parameters.fastQuorum
    let areAllEqual = announced.indices.allSatisfy { vote(of: $0) ?? announced[$0] == hashes }
    if areEnough, areAllEqual, !hashes.contains(.empty) { return true }
    return settled(by: parameters.fastQuorum + parameters.byzantine) != nil
  }

  /// Announces new hashes after the grace period. That is unnecessary once n - f servers have voted, because all honest
  /// servers will then vote anyway.
  private mutating func announceIfDue() {
    guard isGraceOver || announcesEarly, !isUnderWay, announced[me] != hashes else { return }
    message.announced = hashes
    announced[me] = hashes
    isMessagePending = true
  }

  /// Merges `hashes` into the server's announcement. Messages can arrive out of order, but a filled slot never changes.
  private mutating func note(_ hashes: HashVector, of server: Int) {
    guard let known = announced[server], known != hashes else { return announced[server] = hashes }
    announced[server] = zip(known, hashes).map { $0 == .empty ? $1 : $0 }
  }

  private var isQuorumSupported: Bool {
    let hashVectors = announced.compactMap(\.self)
    guard hashVectors.count >= parameters.responsive else { return false }
    return (0..<parameters.senders).count { Self.entry(in: $0, of: hashVectors, needing: parameters.responsive).isHash }
      >= parameters.quorum
  }

  /// The slots of senders whose vector an honest server lacks, or has in another version: this server, or one of f + 1
  /// that have announced something else. So Byzantine servers alone cannot put a sender on this list.
  var contestedSlots: [Int] {
    let hashVectors = announced.compactMap(\.self)
    return (0..<parameters.senders).filter { slot in
      !hashes[slot].isHash || hashVectors.count { $0[slot] != hashes[slot] } > parameters.byzantine
    }
  }

  private mutating func send(_ table: [HashVector?]) {
    tables[message.rounds.count][me] = table
    message.rounds.append(table)
    if let vote = message.vote { note(vote, of: me) }
    isMessagePending = true
  }

  private func isOver(_ round: Int, skipping skipped: Set<Int>) -> Bool {
    expiredRounds > round || (0..<parameters.servers).allSatisfy { tables[round][$0] != nil || skipped.contains($0) }
  }

  private mutating func relay() {
    let round = message.rounds.count - 1
    let heard = tables[round]
    send(
      (0..<parameters.relays(inRound: round)).flatMap { path in heard.indices.map { $0 == me ? nil : heard[$0]?[path] }
      })
  }

  /// The decision if `needed` votes are equal in each slot. Here an empty slot is an entry like any other.
  private func settled(by needed: Int) -> HashVector? {
    guard voteCount >= needed else { return nil }
    let votes = votes
    if votes.allSatisfy({ $0 == votes[0] }) { return votes[0] }
    var result = HashVector()
    for slot in 0..<parameters.slots {
      guard let common = votes.first(where: { one in votes.count { $0[slot] == one[slot] } >= needed }) else {
        return nil
      }
      result.append(common[slot])
    }
    return result
  }

  private var decisionFromPeers: HashVector? {
    peerDecisions.first { one in one != nil && peerDecisions.count { $0 == one } > parameters.byzantine } ?? nil
  }

  /// The least entry of `slot` that `needed` of the hash vectors have; empty if there is none.
  private static func entry(in slot: Int, of hashVectors: [HashVector], needing needed: Int) -> SlotEntry {
    var least = SlotEntry.empty
    for hashes in hashVectors where hashes[slot] != .empty && hashes[slot] != least {
      guard hashVectors.count(where: { $0[slot] == hashes[slot] }) >= needed else { continue }
      switch (least, hashes[slot]) {
      case (.hash(let known), .hash(let other)) where !other.isBefore(known): break
      case (.hash, .convicted): break
      default: least = hashes[slot]
      }
    }
    return least
  }
}

// MARK: - Relays

extension InputAgreement {
  /// A server's vote as others have passed it on.
  private enum RelayedVote: Equatable {
    /// Nil if the server has not voted in time, or has told others different things.
    case known(HashVector?)
    /// Messages that are missing can still change it.
    case open
  }

  private var resolvedDecision: HashVector? {
    guard tables[parameters.rounds - 1].count(where: { $0 != nil }) >= parameters.responsive else { return nil }
    var votes: [HashVector] = []
    for server in 0..<parameters.servers {
      guard case .known(let vote) = resolve([server]) else { return nil }
      if let vote { votes.append(vote) }
    }
    return (0..<parameters.slots).map { Self.entry(in: $0, of: votes, needing: parameters.inclusion) }
  }

  /// The vote of `path[0]`, as `path[1]`, `path[2]` and so on have passed it on.
  private func resolve(_ path: [Int]) -> RelayedVote {
    if path.count == parameters.rounds {
      let index = path.dropLast().reduce(0) { $0 * parameters.servers + $1 }
      return tables[path.count - 1][path[path.count - 1]].map { .known($0[index]) } ?? .open
    }
    let versions = (0..<parameters.servers).filter { !path.contains($0) }.map { resolve(path + [$0]) }
    let majority = versions.first { one in 2 * versions.count { $0 == one } > versions.count }
    return majority ?? (versions.contains(.open) ? .open : .known(nil))
  }
}
