import ByzNumerics

/// The inputs of an update or a gather.
struct StepInputs {
  /// Ordered by sender.
  let vectors: [(sender: NodeID, vector: Vector)]
  /// How many convicted senders have no vector.
  var convicted = 0
  /// The agreed hashes of the servers' rule memories; empty unless they are compared in this gather.
  var memories: InputView = []
}

/// What a node reports where servers agree on inputs.
public enum InputReport: Hashable, Sendable {
  /// The votes alone did not decide, or the server had to request this many vectors.
  case disputed(fetched: Int)
  /// The server continued with its own vectors.
  case gaveUp
  case missedDeadline(NodeID)
  /// A vote that has missed its deadline arrived this long after n - f others.
  case lateVote(NodeID, milliseconds: Int)
  case clearedMemory
  /// The node has requested this many models, because it had none with the hash that a server had sent.
  case requested(Int)
  /// The server's own input to a gather, of which it has sent only the hash.
  case named(Vector)
}

/// A wait within an agreement on inputs.
public enum InputWait: Hashable, Sendable {
  /// Until the deadline of a round; 0 is that of the votes.
  case round(Int)
  /// In a gather, for the other servers to announce the same models.
  case support
  /// For the decision.
  case decision
  /// For decided vectors that may be in flight, before they are requested.
  case arrival
  /// For requested vectors.
  case fetch
  /// Of no length. Actions are performed only after an event is handled, so ballots would wait for the rule.
  case sending
}

/// A server's agreements on inputs: an `InputAgreement` for each step and gather near its own, with their
/// vectors, deadlines and messages.
///
/// No instance depends on an earlier one, and a server votes in those that it has not reached or has left.
struct InputRounds {
  enum Outcome {
    case waiting([Action])
    case decided(StepInputs, [Action])
    /// The server must continue without an agreement.
    case failed
  }

  /// The vector of a slot, as a server has requested it.
  private struct Delivery: Hashable {
    let slot: Int
    let server: Int
  }

  private struct Round {
    var agreement: InputAgreement
    /// By slot: the vectors of the view, and the decided ones that other servers have sent.
    var vectors: [Int: Vector] = [:]
    var fetched: [Int: Vector] = [:]
    /// Each request is answered once, since a reply has a million times its bytes.
    var delivered: Set<Delivery> = []
    /// Whether each wait that has begun is over.
    var waits: [InputWait: Bool] = [:]
    var sentAt: Duration?
    /// When the server has last asked all others for their ballots, and has last answered each.
    var askedAt: Duration?
    var answeredAt: [Int: Duration] = [:]
    var isUsed = false

    var hasFailed: Bool {
      guard let decision = agreement.decision else { return waits[.decision] == true }
      return waits[.fetch] == true
        || decision.prefix(agreement.shape.senders).count(where: \.isHash) < agreement.shape.quorum
    }

    /// The decided vector of `slot`. Honest servers' models are equal, so another slot may have it.
    func decidedVector(in slot: Int) -> Vector? {
      guard let entry = agreement.decision?[slot] else { return nil }
      if agreement.view[slot] == entry { return vectors[slot] }
      return fetched[slot] ?? agreement.view.firstIndex(of: entry).flatMap { vectors[$0] }
    }

    /// The slots whose decided vectors the server does not have.
    var lacking: [Int] {
      (0..<agreement.shape.senders).filter { agreement.decision?[$0].isHash == true && decidedVector(in: $0) == nil }
    }

    /// Requests the lacking vectors, unless they are more than Byzantine senders can withhold. Some are then still in
    /// flight, and copies would only delay them.
    ///
    /// - Parameter isPatient: whether a vector may still come for an empty slot.
    mutating func requestLacking(isPatient: Bool) {
      let slots = lacking
      guard slots.count <= agreement.shape.maxFetched else { return }
      for slot in slots where !isPatient || agreement.view[slot] != .empty { agreement.request(slot) }
    }

    /// The vector of `slot`, if `server` may get it.
    mutating func deliver(_ slot: Int, to server: Int) -> Vector? {
      guard let vector = vectors[slot], agreement.announced[server]?[slot] != agreement.view[slot],
        delivered.count(where: { $0.server == server }) < agreement.shape.maxFetched
      else { return nil }
      return delivered.insert(Delivery(slot: slot, server: server)).inserted ? vector : nil
    }

    mutating func begin(_ wait: InputWait, milliseconds: Int) -> [Action] {
      guard waits[wait] == nil else { return [] }
      waits[wait] = false
      return [.schedule(.inputs(agreement.ballot.instance, wait), afterMilliseconds: milliseconds)]
    }
  }

  private let configuration: ProtocolConfiguration
  private let me: Int
  private let servers: [NodeID]
  private let workers: [NodeID]
  private let others: [NodeID]
  private var rounds: [InputInstance: Round] = [:]
  /// The steps whose instances can begin; nil until the server knows its step.
  private var window: ClosedRange<Int>?
  /// The instance whose decision the server needs next.
  private var current = InputInstance(.momentum, step: 0)
  /// The newest step of which each server has sent a ballot that was beyond the window.
  private var dropped: [NodeID: Int] = [:]
  private var deadlines: VoteDeadlines
  private var convicted: Set<NodeID> = []

  /// Nil unless the run agrees on inputs.
  init?(of id: NodeID, _ configuration: ProtocolConfiguration) {
    guard configuration.agreesOnInputs, let position = configuration.quorums.position(of: id) else { return nil }
    self.configuration = configuration
    me = position
    servers = configuration.quorums.serverIDs
    workers = configuration.quorums.workerIDs
    others = servers.filter { $0 != id }
    deadlines = VoteDeadlines(servers: servers.count, deltaMilliseconds: configuration.agreementDeltaMilliseconds)
  }

  /// - Invariant: whatever peers send, the server keeps a bounded number of instances.
  func checkInvariants() -> String? {
    rounds.count <= 4 * configuration.agreementReach + 2 ? nil : "keeps \(rounds.count) agreements"
  }

  private func senders(of kind: VectorKind) -> [NodeID] { kind == .momentum ? workers : servers }

  /// Changes an instance, which begins if necessary, and lets it advance. Does nothing outside of the window.
  private mutating func update(_ instance: InputInstance, at time: Duration, _ change: (inout Round) -> [Action])
    -> [Action]
  {
    guard var round = rounds.removeValue(forKey: instance) ?? newRound(of: instance) else { return [] }
    defer { rounds[instance] = round }
    let changes = change(&round)
    round.agreement.advance(skipping: deadlines.skipped)
    // A server that lags by a round trip would otherwise lag by one more in each step.
    if current < instance, round.agreement.decision != nil { round.requestLacking(isPatient: false) }
    var actions: [Action] = []
    if let ballot = round.agreement.takeNews() {
      actions.append(.send(.ballot(ballot), to: others))
      round.sentAt = time
    }
    if round.waits[.round(0)] == nil, round.agreement.voteCount >= round.agreement.shape.responsive {
      actions += setDeadlines(of: &round, at: time)
    }
    if round.isUsed { releaseVectors(of: &round, for: []) }
    return actions + changes
  }

  private func newRound(of instance: InputInstance) -> Round? {
    guard window?.contains(instance.step) == true, let shape = configuration.shape(of: instance) else { return nil }
    var round = Round(agreement: InputAgreement(instance, shape, at: me))
    for (slot, sender) in senders(of: instance.kind).enumerated() where convicted.contains(sender) {
      round.agreement.hold(.convicted, in: slot)
    }
    return round
  }

  /// Of n - f votes, f + 1 are honest. So all honest servers vote within Delta / 2, and their votes arrive within
  /// Delta. They also set their deadlines within Delta, which is why each further round gets twice that.
  private mutating func setDeadlines(of round: inout Round, at time: Duration) -> [Action] {
    let missing = servers.indices.filter { round.agreement.vote(of: $0) == nil }
    deadlines.begin(round.agreement.ballot.instance, missing: Set(missing), at: time)
    return (0..<round.agreement.shape.byzantine).flatMap {
      round.begin(.round($0), milliseconds: (2 * $0 + 1) * configuration.agreementDeltaMilliseconds)
    }
  }

  /// Keeps only the vectors of a used instance that a server may still request.
  ///
  /// - Parameter absent: servers that need none.
  private func releaseVectors(of round: inout Round, for absent: Set<Int>) {
    let agreement = round.agreement
    round.fetched = [:]
    round.vectors = round.vectors.filter { slot, _ in
      agreement.decision?[slot] == agreement.view[slot]
        && servers.indices.contains { server in
          server != me && !absent.contains(server) && agreement.announced[server]?[slot] != agreement.view[slot]
            && !round.delivered.contains(Delivery(slot: slot, server: server))
        }
    }
  }
}

// MARK: - The server's own progress

extension InputRounds {
  /// Moves the window when the server begins to wait for `current`, and requests the ballots that it has dropped.
  mutating func enter(_ current: InputInstance, at time: Duration) -> [Action] {
    let reach = configuration.agreementReach
    let window = current.step - configuration.settings.retainedSteps + 1...current.step + reach
    self.window = window
    self.current = current
    for instance in Array(rounds.keys) where instance < current {
      guard var round = rounds.removeValue(forKey: instance), instance.step > current.step - reach else { continue }
      round.isUsed = true
      // A server that has crashed must not cost the memory of many steps.
      releaseVectors(of: &round, for: instance.step < current.step - 1 ? deadlines.skipped : [])
      if window.contains(instance.step) || !round.vectors.isEmpty { rounds[instance] = round }
    }
    return update(current, at: time) { _ in [] } + ask(others.filter { dropped[$0] ?? -1 >= current.step })
  }

  /// Sends `peers` this server's ballot of the current instance again, and requests theirs.
  func ask(_ peers: [NodeID]) -> [Action] {
    guard !peers.isEmpty, var ballot = rounds[current]?.agreement.ballot else { return [] }
    ballot.isWaiting = true
    return [.send(.ballot(ballot), to: peers)]
  }

  /// Asks all others, in case a ballot was lost. Attackers can make each step long, so this is done only once in Delta.
  mutating func askAgain(at time: Duration) -> [Action] {
    if let last = rounds[current]?.askedAt, time - last < .milliseconds(configuration.agreementDeltaMilliseconds) {
      return []
    }
    rounds[current]?.askedAt = time
    return ask(others)
  }

  /// Whether `vector` would be new to its instance.
  func wants(vectorOf sender: NodeID, in instance: InputInstance) -> Bool {
    guard window?.contains(instance.step) == true, let slot = configuration.quorums.position(of: sender) else {
      return false
    }
    guard let round = rounds[instance] else { return configuration.shape(of: instance) != nil }
    return !round.isUsed && round.agreement.view[slot] == .empty
  }

  /// - Precondition: `vector` is finite.
  mutating func hold(_ vector: Vector, of sender: NodeID, in instance: InputInstance, at time: Duration) -> [Action] {
    guard wants(vectorOf: sender, in: instance), let slot = configuration.quorums.position(of: sender) else {
      return []
    }
    return update(instance, at: time) { round in
      if round.agreement.hold(.hash(vector.hash), in: slot) { round.vectors[slot] = vector }
      return []
    }
  }

  /// The vectors that have come from the senders of `instance`.
  func vectors(of instance: InputInstance) -> [(sender: NodeID, vector: Vector)] {
    let senders = senders(of: instance.kind)
    return rounds[instance]?.vectors.map { (senders[$0.key], $0.value) } ?? []
  }

  mutating func hold(ownMemory hash: Statement.Hash, in instance: InputInstance, at time: Duration) -> [Action] {
    update(instance, at: time) { round in
      round.agreement.hold(ownMemory: hash)
      return []
    }
  }

  /// If one server is down and another lies, the models of a gather may never have enough support. That is more than
  /// f = 1 covers, but need not stall the run: honest models are not late for long, so the server then votes anyway.
  /// Honest momentums can be late for any time, and attackers could use such a vote to split the servers.
  mutating func endGrace(of instance: InputInstance, at time: Duration) -> [Action] {
    let milliseconds = configuration.supportMilliseconds
    return update(instance, at: time) { round in
      round.agreement.endGrace()
      return instance.kind == .gatherModel ? round.begin(.support, milliseconds: milliseconds) : []
    }
  }

  mutating func exclude(_ peer: NodeID, at time: Duration) -> [Action] {
    guard let slot = configuration.quorums.position(of: peer) else { return [] }
    convicted.insert(peer)
    if peer.role == .server { deadlines.exclude(slot) }
    return rounds.keys.sorted().flatMap { instance in
      update(instance, at: time) { round in
        if instance.kind.sender == peer.role { round.agreement.hold(.convicted, in: slot) }
        return []
      }
    }
  }

  /// Whether honest servers may have been late in the step before `current`, or in a gather since.
  func hasDispute(before current: InputInstance) -> Bool {
    rounds.contains { instance, round in
      instance < current && instance.step >= current.step - 1
        && !round.agreement.isUnanimous(skipping: deadlines.skipped)
    }
  }

  /// Whether n - f servers have voted in `instance`. Then it ends soon, with a decision or without.
  func isUnderWay(_ instance: InputInstance) -> Bool { rounds[instance]?.waits[.round(0)] != nil }

  func hasFailed(_ instance: InputInstance) -> Bool { rounds[instance]?.hasFailed == true }

  /// Whether the server has the decision of `instance`, and needs at most vectors that it has requested.
  func isFetching(_ instance: InputInstance) -> Bool {
    guard let round = rounds[instance], round.agreement.decision != nil else { return false }
    return round.lacking.count <= round.agreement.shape.maxFetched
  }

  /// Limits the wait for a decision although votes are missing, since other servers seem to have passed `instance`.
  mutating func limitWait(for instance: InputInstance) -> [Action] {
    let milliseconds = configuration.decisionMilliseconds
    return rounds[instance]?.begin(.decision, milliseconds: milliseconds) ?? []
  }

  /// The decided inputs, if the server has all of them. Otherwise requests those that it lacks.
  ///
  /// - Parameter patience: for how many milliseconds a vector may still come from its sender.
  mutating func outcome(of instance: InputInstance, patience: Int, at time: Duration) -> Outcome {
    guard let round = rounds[instance] else { return .waiting([]) }
    if round.hasFailed { return .failed }
    guard let decision = round.agreement.decision else {
      return .waiting(round.waits[.round(0)] == nil ? [] : limitWait(for: instance))
    }
    let senders = senders(of: instance.kind)
    let slots = senders.indices.filter { decision[$0].isHash }
    guard round.lacking.isEmpty else { return .waiting(fetch(in: instance, patience: patience, at: time)) }
    if round.sentAt == time, round.waits[.sending] != true {
      return .waiting(rounds[instance]?.begin(.sending, milliseconds: 0) ?? [])
    }
    let inputs = StepInputs(
      vectors: slots.compactMap { slot in round.decidedVector(in: slot).map { (senders[slot], $0) } },
      convicted: senders.indices.count { decision[$0] == .convicted }, memories: Array(decision[senders.count...]))
    let isSmooth = round.agreement.isFast && round.fetched.isEmpty
    return .decided(
      inputs, isSmooth ? [] : [.report(.inputs(step: instance.step, .disputed(fetched: round.fetched.count)))])
  }

  private mutating func fetch(in instance: InputInstance, patience: Int, at time: Duration) -> [Action] {
    let timeout = configuration.fetchMilliseconds + patience
    return update(instance, at: time) { round in
      let isPatient = patience > 0 && round.waits[.arrival] != true
      round.requestLacking(isPatient: isPatient)
      return round.begin(.fetch, milliseconds: timeout)
        + (isPatient ? round.begin(.arrival, milliseconds: patience) : [])
    }
  }
}

// MARK: - Messages and timers

extension InputRounds {
  /// - Precondition: `ballot` fits its instance.
  mutating func receive(_ ballot: InputBallot, from sender: NodeID, at time: Duration) -> [Action] {
    guard let server = configuration.quorums.position(of: sender) else { return [] }
    let instance = ballot.instance
    var actions: [Action] = []
    if ballot.vote != nil, let delay = deadlines.noteVote(of: server, in: instance, at: time) {
      let late = InputReport.lateVote(sender, milliseconds: Int(delay / .milliseconds(1)))
      actions.append(.report(.inputs(step: instance.step, late)))
    }
    if instance.step > window?.upperBound ?? -1 { dropped[sender] = max(dropped[sender] ?? 0, instance.step) }
    let me = me
    let senders = senders(of: instance.kind)
    actions += update(instance, at: time) { round in
      round.agreement.receive(ballot, from: server)
      return ballot.requests.filter { $0.holder == me }.compactMap { request in
        round.deliver(request.slot, to: server).map {
          .send(.input(instance, $0, of: senders[request.slot]), to: [sender])
        }
      }
    }
    return ballot.isWaiting ? actions + answer(server, in: instance, at: time) : actions
  }

  /// Sends a waiting server the newest ballot. A ballot can be far longer than the request for it.
  private mutating func answer(_ server: Int, in instance: InputInstance, at time: Duration) -> [Action] {
    guard let ballot = rounds[instance]?.agreement.ballot else { return [] }
    let pause = Duration.milliseconds(configuration.agreementDeltaMilliseconds) / 4
    if let last = rounds[instance]?.answeredAt[server], time - last < pause { return [] }
    rounds[instance]?.answeredAt[server] = time
    return [.send(.ballot(ballot), to: [servers[server]])]
  }

  /// Takes a vector that another server has sent on request. Returns why it is of no use, if so.
  mutating func take(_ vector: Vector, of author: NodeID, in instance: InputInstance) -> Rejection? {
    guard instance.step <= window?.upperBound ?? -1 else { return .unexpected }
    guard let round = rounds[instance], !round.isUsed else { return .late }
    guard let slot = configuration.quorums.position(of: author),
      round.agreement.ballot.requests.contains(where: { $0.slot == slot })
    else { return .unexpected }
    guard round.decidedVector(in: slot) == nil else { return .late }
    guard vector.isFinite else { return .nonFinite }
    guard round.agreement.decision?[slot] == .hash(vector.hash) else { return .wrongHash }
    rounds[instance]?.fetched[slot] = vector
    return nil
  }

  mutating func end(_ wait: InputWait, of instance: InputInstance, at time: Duration) -> [Action] {
    let missing = wait == .round(0) ? deadlines.passDeadline(of: instance) : []
    let reports = missing.map { Action.report(.inputs(step: instance.step, .missedDeadline(servers[$0]))) }
    guard rounds[instance] != nil else { return reports }
    return reports
      + update(instance, at: time) { round in
        round.waits[wait] = true
        if wait == .support { round.agreement.waiveSupport() }
        if case .round(let number) = wait { round.agreement.passDeadline(ofRound: number) }
        return []
      }
  }
}
