/// One server's part in one agreement on a set of hashes. It has no vectors and no clock; `InputRounds` supplies those.
///
/// Servers are named by their positions. n and f are theirs, and `InputShape` defines tau and c.
///
/// 1. A sender's first vector fills its slot of the server's *view*.
/// 2. When its grace period is over, the server *announces* the view, and again whenever it grows.
/// 3. It *votes* once, with its whole view: when it has announced and n - f servers have announced the same hashes in a
///    quorum of slots, or when f + 1 others have voted.
/// 4. If c votes are equal in each slot, they are the decision.
/// 5. In each of f further rounds, the server *relays* what the others have told it in the round before. It does so
///    when that round is complete, or at its deadline.
/// 6. A server's vote counts as what a strict majority of the relays says it was, recursively. Each slot of the
///    decision gets the least entry with tau of these votes.
/// 7. f + 1 equal decisions of others are the decision, too.
///
/// If the honest servers' messages meet their deadlines, all of them decide alike, on a quorum of vectors that honest
/// servers hold. `Documentation/concepts/agreement.md` has the argument.
///
/// Source of the relays: Pease, Shostak and Lamport, "Reaching Agreement in the Presence of Faults", JACM 1980.
struct InputAgreement {
  let shape: InputShape
  private let me: Int
  private(set) var view: InputView
  /// What this server has said.
  private(set) var ballot: InputBallot
  /// Whether `ballot` has changed since `takeNews`.
  private var hasNews = false
  private(set) var decision: InputView?
  /// Whether the votes alone have given the decision.
  private(set) var isFast = false
  /// By server, including this one.
  private(set) var announced: [InputView?]
  private var toldDecisions: [InputView?]
  /// By round and server: the tables of `InputBallot.rounds`.
  private var tables: [[[InputView?]?]]
  private var isGraceOver = false
  private var needsSupport = true
  /// How many rounds have reached their deadlines.
  private var expiredRounds = 0

  init(_ instance: InputInstance, _ shape: InputShape, at position: Int) {
    self.shape = shape
    me = position
    view = InputView(repeating: .empty, count: shape.slots)
    ballot = InputBallot(instance)
    announced = Array(repeating: nil, count: shape.servers)
    toldDecisions = announced
    tables = Array(repeating: Array(repeating: nil, count: shape.servers), count: shape.rounds)
  }

  func vote(of server: Int) -> InputView? { tables[0][server]?[0] }

  var voteCount: Int { tables[0].count { $0 != nil } }

  private var votes: [InputView] { tables[0].compactMap { $0?[0] } }

  /// Whether all servers but the `skipped` ones have voted as this one has.
  func isUnanimous(skipping skipped: Set<Int>) -> Bool {
    ballot.vote != nil && (0..<shape.servers).allSatisfy { skipped.contains($0) || vote(of: $0) == ballot.vote }
  }

  // MARK: Events, after which `advance` must follow

  /// Fills a slot, unless it is filled already. Returns whether it was empty.
  @discardableResult mutating func hold(_ entry: InputEntry, in slot: Int) -> Bool {
    guard view[slot] == .empty else { return false }
    view[slot] = entry
    return true
  }

  mutating func hold(ownMemory hash: Statement.Hash) {
    guard hold(.hash(hash), in: shape.senders + me) else { return }
    ballot.memory = hash
    hasNews = true
  }

  mutating func endGrace() { isGraceOver = true }

  /// Lets the server vote whatever the others have announced. The decision may then lack a quorum.
  mutating func waiveSupport() { needsSupport = false }

  /// - Parameter round: 0 for the votes.
  mutating func passDeadline(ofRound round: Int) { expiredRounds = max(expiredRounds, round + 1) }

  /// - Precondition: `received` fits the shape.
  mutating func receive(_ received: InputBallot, from server: Int) {
    if let memory = received.memory { hold(.hash(memory), in: shape.senders + server) }
    for view in [received.announced, received.vote] { if let view { note(view, of: server) } }
    for (round, table) in received.rounds.enumerated() where tables[round][server] == nil {
      tables[round][server] = table
    }
    if toldDecisions[server] == nil { toldDecisions[server] = received.decision }
  }

  /// Asks up to f + 1 servers that have announced the decided vector of `slot`. One of them is honest.
  mutating func request(_ slot: Int) {
    let asked = ballot.requests.filter { $0.slot == slot }.map(\.holder)
    let holders = (1..<shape.servers).map { (me + $0) % shape.servers }
      .filter { announced[$0]?[slot] == decision?[slot] && !asked.contains($0) }
    for holder in holders.prefix(shape.byzantine + 1 - asked.count) {
      ballot.requests.append(InputBallot.Request(slot: slot, holder: holder))
      hasNews = true
    }
  }

  /// The ballot, if the others must get it again.
  mutating func takeNews() -> InputBallot? {
    defer { hasNews = false }
    return hasNews ? ballot : nil
  }

  // MARK: Rules

  /// - Parameter skipped: the servers whose messages no round waits for.
  mutating func advance(skipping skipped: Set<Int>) {
    announceIfDue()
    if ballot.vote == nil, voteCount > shape.byzantine || (isGraceOver && (!needsSupport || isQuorumSupported)) {
      send([view])
    }
    guard ballot.vote != nil else { return }
    // With c + f equal votes, c honest servers have sent them to all.
    let needsHelp = settled(by: shape.fastQuorum + shape.byzantine) == nil
    while needsHelp, ballot.rounds.count < shape.rounds, isOver(ballot.rounds.count - 1, skipping: skipped) { relay() }
    if decision == nil {
      decision = settled(by: shape.fastQuorum)
      isFast = decision != nil
      decision = decision ?? toldDecision ?? resolvedDecision
    }
    // While a vote is missing, this server cannot know that the others will decide at once.
    if needsHelp, ballot.decision == nil, decision != nil {
      ballot.decision = decision
      hasNews = true
    }
  }

  /// With n - f votes, all honest servers will vote whatever is announced.
  private mutating func announceIfDue() {
    guard isGraceOver, voteCount < shape.responsive, announced[me] != view else { return }
    ballot.announced = view
    announced[me] = view
    hasNews = true
  }

  /// Ballots may overtake each other, and a slot never changes.
  private mutating func note(_ view: InputView, of server: Int) {
    guard let known = announced[server], known != view else { return announced[server] = view }
    announced[server] = zip(known, view).map { $0 == .empty ? $1 : $0 }
  }

  private var isQuorumSupported: Bool {
    let views = announced.compactMap(\.self)
    guard views.count >= shape.responsive else { return false }
    return (0..<shape.senders).count { Self.entry(in: $0, of: views, needing: shape.responsive).isHash } >= shape.quorum
  }

  private mutating func send(_ table: [InputView?]) {
    tables[ballot.rounds.count][me] = table
    ballot.rounds.append(table)
    if let vote = ballot.vote { note(vote, of: me) }
    hasNews = true
  }

  private func isOver(_ round: Int, skipping skipped: Set<Int>) -> Bool {
    expiredRounds > round || (0..<shape.servers).allSatisfy { tables[round][$0] != nil || skipped.contains($0) }
  }

  private mutating func relay() {
    let round = ballot.rounds.count - 1
    let heard = tables[round]
    send((0..<shape.relays(inRound: round)).flatMap { path in heard.indices.map { $0 == me ? nil : heard[$0]?[path] } })
  }

  /// The decision if `needed` votes are equal in each slot. Here an empty slot is an entry like any other.
  private func settled(by needed: Int) -> InputView? {
    let votes = votes
    guard votes.count >= needed else { return nil }
    var result = InputView()
    for slot in 0..<shape.slots {
      guard let common = votes.first(where: { one in votes.count { $0[slot] == one[slot] } >= needed }) else {
        return nil
      }
      result.append(common[slot])
    }
    return result
  }

  private var toldDecision: InputView? {
    toldDecisions.first { one in one != nil && toldDecisions.count { $0 == one } > shape.byzantine } ?? nil
  }

  /// The least entry of `slot` that `needed` of the views have; empty if there is none.
  private static func entry(in slot: Int, of views: [InputView], needing needed: Int) -> InputEntry {
    var least = InputEntry.empty
    for view in views where view[slot] != .empty && view[slot] != least {
      guard views.count(where: { $0[slot] == view[slot] }) >= needed else { continue }
      switch (least, view[slot]) {
      case (.hash(let known), .hash(let other)) where !other.isBefore(known): break
      case (.hash, .convicted): break
      default: least = view[slot]
      }
    }
    return least
  }
}

// MARK: - Relays

extension InputAgreement {
  /// A server's vote as others have passed it on.
  private enum Hearsay: Equatable {
    /// Nil if the server has not voted in time, or has told others different things.
    case known(InputView?)
    /// Messages that are missing can still change it.
    case open
  }

  private var resolvedDecision: InputView? {
    guard tables[shape.rounds - 1].count(where: { $0 != nil }) >= shape.responsive else { return nil }
    var votes: [InputView] = []
    for server in 0..<shape.servers {
      guard case .known(let vote) = resolve([server]) else { return nil }
      if let vote { votes.append(vote) }
    }
    return (0..<shape.slots).map { Self.entry(in: $0, of: votes, needing: shape.inclusion) }
  }

  /// The vote of `path[0]`, as `path[1]`, `path[2]` and so on have passed it on.
  private func resolve(_ path: [Int]) -> Hearsay {
    if path.count == shape.rounds {
      let index = path.dropLast().reduce(0) { $0 * shape.servers + $1 }
      return tables[path.count - 1][path[path.count - 1]].map { .known($0[index]) } ?? .open
    }
    let versions = (0..<shape.servers).filter { !path.contains($0) }.map { resolve(path + [$0]) }
    let majority = versions.first { one in 2 * versions.count { $0 == one } > versions.count }
    return majority ?? (versions.contains(.open) ? .open : .known(nil))
  }
}
