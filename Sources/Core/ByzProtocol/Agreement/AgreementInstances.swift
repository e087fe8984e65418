import ByzNumerics

/// All agreements in which a server takes part: an `AgreementInstance` for each step and gather near its own.
///
/// Servers need not be at the same step, and no instance depends on an earlier one. So a server also votes in instances
/// that it has not reached or has left, within a window that moves with its step. This type passes vectors, messages
/// and timers to their instances, and turns what these say into actions. The server polls only the `current` one.
struct AgreementInstances {
  private let configuration: ProtocolConfiguration
  private let me: Int
  private let servers: [NodeID]
  private let workers: [NodeID]
  private let others: [NodeID]
  private var instances: [InstanceID: AgreementInstance] = [:]
  /// The steps whose instances can begin; empty until the server knows its step.
  private(set) var window = 0..<0
  /// The instance whose decision the server needs next.
  private var current = InstanceID(.momentum, step: 0)
  /// When the server last asked all others for their messages of that instance.
  private var askedAt: Duration?
  /// The newest step of which each server has sent a message that was beyond the window.
  private var dropped: [NodeID: Int] = [:]
  private var deadlines: VoteDeadlines
  private var roundTrips: RoundTrips
  private var convicted: Set<NodeID> = []

  /// Nil unless the run agrees on inputs.
  init?(of id: NodeID, _ configuration: ProtocolConfiguration) {
    guard configuration.agreesOnInputs, let position = configuration.quorums.position(of: id) else { return nil }
    self.configuration = configuration
    me = position
    servers = configuration.quorums.serverIDs
    workers = configuration.quorums.workerIDs
    others = servers.filter { $0 != id }
    let delta = configuration.agreementDeltaMilliseconds
    deadlines = VoteDeadlines(servers: servers.count, deltaMilliseconds: delta)
    roundTrips = RoundTrips(from: position, servers: servers.count, deltaMilliseconds: delta)
  }

  /// - Invariant: whatever peers send, the server keeps a bounded number of instances.
  func checkInvariants() -> String? {
    if instances.count > 4 * configuration.agreementReach + 2 { return "keeps \(instances.count) agreements" }
    return instances[current]?.checkInvariants()
  }

  private func senders(of kind: VectorKind) -> [NodeID] { kind == .momentum ? workers : servers }

  /// Changes an instance, which begins if necessary, and lets it advance. Does nothing outside of the window.
  private mutating func update(_ id: InstanceID, at time: Duration, _ change: (inout AgreementInstance) -> Void)
    -> [Action]
  {
    guard var instance = instances.removeValue(forKey: id) ?? newInstance(id) else { return [] }
    defer { instances[id] = instance }
    let wasUnderWay = instance.agreement.isUnderWay
    change(&instance)
    instance.agreement.advance(skipping: deadlines.skipped)
    // A server that lags by a round trip would otherwise lag by one more in each step.
    if current < id, instance.agreement.decision != nil { instance.requestLacking() }
    var actions: [Action] = []
    if let message = instance.agreement.takePendingMessage() {
      actions.append(.send(.agreement(message), to: others))
      instance.sentAt = time
    }
    if !wasUnderWay, instance.agreement.isUnderWay { actions += setDeadlines(of: id, instance.agreement, at: time) }
    if instance.phase == .closed { instance.close(serving: servers.indices.filter { $0 != me }) }
    return actions
  }

  private func newInstance(_ id: InstanceID) -> AgreementInstance? {
    guard window.contains(id.step), let parameters = configuration.agreementParameters(of: id) else { return nil }
    var agreement = InputAgreement(id, parameters, at: me)
    for (slot, sender) in senders(of: id.kind).enumerated() where convicted.contains(sender) {
      agreement.hold(.convicted, in: slot)
    }
    return AgreementInstance(agreement)
  }

  /// Of n - f votes, f + 1 are honest. So all honest servers vote within Delta / 2, and their votes arrive within
  /// Delta. They also set their deadlines within Delta, which is why each further round gets twice that.
  private mutating func setDeadlines(of id: InstanceID, _ agreement: InputAgreement, at time: Duration) -> [Action] {
    deadlines.begin(id, missing: Set(servers.indices.filter { agreement.vote(of: $0) == nil }), at: time)
    return (0..<agreement.parameters.byzantine).map { round in
      id.schedule(.round(round), after: (2 * round + 1) * configuration.waits.votes)
    }
  }
}

// MARK: - The current instance

extension AgreementInstances {
  /// Makes `next` the current instance, moves the window, and requests the messages that the server has dropped.
  mutating func enter(_ next: InstanceID, at time: Duration) -> [Action] {
    let reach = configuration.agreementReach
    window = next.step - configuration.settings.retainedSteps + 1..<next.step + reach + 1
    current = next
    askedAt = nil
    for id in Array(instances.keys) where id < next {
      guard var instance = instances.removeValue(forKey: id), id.step > next.step - reach else { continue }
      // A server that has crashed must not cost the memory of many steps.
      let absent = id.step < next.step - 1 ? deadlines.skipped : []
      instance.close(serving: servers.indices.filter { $0 != me && !absent.contains($0) })
      if window.contains(id.step) || !instance.vectors.isEmpty { instances[id] = instance }
    }
    var actions = update(next, at: time) { _ in } + ask(dropped.filter { $0.value >= next.step }.keys.sorted())
    if next.kind == .momentum, let ping = roundTrips.ping(in: next.step, at: time) {
      actions.append(.send(ping, to: others))
    }
    return actions
  }

  /// Sends `peers` this server's message again, and requests theirs.
  func ask(_ peers: [NodeID]) -> [Action] {
    guard !peers.isEmpty, var message = instances[current]?.agreement.message else { return [] }
    message.isWaiting = true
    return [.send(.agreement(message), to: peers)]
  }

  /// Asks all others, in case a message was lost. Attackers can make each step long, so this happens once in Delta.
  mutating func askAgain(at time: Duration) -> [Action] {
    if let askedAt, time - askedAt < .milliseconds(configuration.agreementDeltaMilliseconds) { return [] }
    askedAt = time
    return ask(others)
  }

  /// Tells the others the hash of the rule's `memory`, if this gather compares memories.
  mutating func announce(memory: [Vector], at time: Duration) -> [Action] {
    guard configuration.agreementParameters(of: current)?.comparesMemory == true else { return [] }
    let number = current.step / configuration.settings.memoryCheckEvery
    let hash = Statement.Hash(of: memory.flatMap { $0.sample(number: number) })
    return update(current, at: time) { $0.agreement.hold(ownMemory: hash) }
  }

  /// Lets the server announce its vectors, and vote once others support them.
  ///
  /// If one server is down and another lies, the models of a gather may never have enough support. That is more than
  /// f = 1 covers, but need not stall the run: honest models are not late for long, so the server then votes anyway.
  /// Honest momentums can be late for any time, and attackers could use such a vote to split the servers.
  mutating func endGrace(at time: Duration) -> [Action] {
    guard !isGraceOver else { return [] }
    let actions = update(current, at: time) { $0.agreement.endGrace() }
    guard current.kind == .gatherModel, let hashes = instances[current]?.agreement.hashes else { return actions }
    // A server whose model is missing may still be fetching the momentums of this step.
    let mayBeFetching = servers.indices.contains { hashes[$0] == .empty && !deadlines.skipped.contains($0) }
    let fetching = mayBeFetching ? configuration.waits.maxFetchDelay + configuration.waits.fetch : 0
    return actions + [current.schedule(.support, after: fetching + configuration.waits.support)]
  }

  /// Tells the others which momentums a late server has, and reports who holds the step up. If a step needs all
  /// workers, a server that has them all could not know that otherwise.
  ///
  /// It names workers that an honest server misses, or else the servers that have not announced the same as this one.
  mutating func compareMomentums(at time: Duration) -> [Action] {
    guard current.kind == .momentum, !isUnderWay else { return [] }
    let actions = update(current, at: time) { $0.agreement.announceEarly() }
    guard let agreement = instances[current]?.agreement else { return actions }
    let contested = agreement.contestedSlots.map { workers[$0] }
    let dissenting = servers.indices.filter { agreement.announced[$0] != agreement.hashes }.map { servers[$0] }
    return actions + [.report(.inputs(step: current.step, .lacksSupport(contested.isEmpty ? dissenting : contested)))]
  }

  var isGraceOver: Bool { instances[current]?.agreement.isGraceOver == true }

  var isUnderWay: Bool { instances[current]?.agreement.isUnderWay == true }

  var hasFailed: Bool { instances[current]?.hasFailed == true }

  /// Whether the server has the decision, and needs at most vectors that it has requested.
  var isFetching: Bool {
    guard let instance = instances[current], instance.agreement.decision != nil else { return false }
    return instance.lacking.count <= instance.agreement.parameters.maxFetched
  }

  /// Whether the votes of the previous step, or of a gather since, were not unanimous. That can delay honest servers.
  var hasDispute: Bool {
    instances.contains { id, instance in
      id < current && id.step >= current.step - 1 && !instance.agreement.isUnanimous(skipping: deadlines.skipped)
    }
  }

  /// The extra grace time for workers that need the model of the farthest live server: the longest round trip. In step
  /// 0 it is Delta, because nodes must first exchange their incarnations (`SigningGuard`).
  var roundTripAllowance: Duration {
    guard current.step > 0 else { return .milliseconds(configuration.agreementDeltaMilliseconds) }
    return roundTrips.maximum(skipping: deadlines.skipped)
  }

  /// The live servers whose message keeps the instance from ending, once most servers have sent theirs.
  var laggards: [NodeID] {
    guard let agreement = instances[current]?.agreement, agreement.decision == nil || agreement.message.report != nil
    else { return [] }
    let missing = servers.indices.filter { server in
      if agreement.message.report != nil { return agreement.witnesses.reports[server] == nil }
      return (agreement.isUnderWay ? agreement.vote(of: server) : agreement.announced[server]) == nil
    }
    return 2 * missing.count < servers.count ? Set(missing).subtracting(deadlines.skipped).map { servers[$0] } : []
  }

  /// Starts the time limit for the decision, unless it has been started.
  mutating func limitWait() -> [Action] {
    guard instances[current]?.phase == .open else { return [] }
    instances[current]?.phase = .deciding
    return [current.schedule(.decision, after: configuration.waits.decision)]
  }

  /// The decided inputs, if the server has all of them. Otherwise requests those that it lacks.
  ///
  /// - Parameter quorumTime: how long a quorum of momentums usually takes.
  /// - Precondition: the agreement has not failed.
  mutating func poll(quorumTime: Duration, at time: Duration) -> InputSource.Poll {
    guard let instance = instances[current], let decision = instance.agreement.decision else {
      return .waiting(isUnderWay ? limitWait() : [])
    }
    guard instance.lacking.isEmpty else { return .waiting(fetch(quorumTime: quorumTime, at: time)) }
    guard hasWitnesses(for: decision) else {
      instances[current]?.phase = .awaitingWitnesses
      let timer = current.schedule(.witnesses, after: configuration.waits.witnesses)
      return .waiting(instance.phase == .awaitingWitnesses ? [] : [timer])
    }
    if instance.sentAt == time, instance.phase != .ready {
      instances[current]?.phase = .flushing
      return .waiting(instance.phase == .flushing ? [] : [current.schedule(.flush, after: 0)])
    }
    let senders = senders(of: current.kind)
    let inputs = StepInputs(
      vectors: senders.indices.compactMap { slot in instance.decidedVector(in: slot).map { (senders[slot], $0) } },
      convicted: senders.indices.count { decision[$0] == .convicted }, memories: Array(decision[senders.count...]))
    if instance.agreement.isFast, instance.fetched.isEmpty { return .ready(inputs, []) }
    return .ready(inputs, [.report(.inputs(step: current.step, .disputed(fetched: instance.fetched.count)))])
  }

  /// What a server does with its `own` inputs after the agreement has failed: it uses them, unless they lack witnesses.
  mutating func fallBack(on own: StepInputs, at time: Duration) -> InputSource.Poll {
    let gaveUp = Action.report(.inputs(step: current.step, .gaveUp))
    guard let parameters = instances[current]?.agreement.parameters, parameters.needsWitnesses else {
      return .ready(own, [gaveUp])
    }
    var hashes = HashVector(repeating: .empty, count: parameters.slots)
    for (slot, server) in servers.enumerated() {
      if let model = own.vectors.first(where: { $0.sender == server })?.vector { hashes[slot] = .hash(model.hash) }
    }
    let actions = update(current, at: time) { $0.agreement.report(hashes) }
    if hasWitnesses(for: hashes) { return .ready(own, actions + [gaveUp]) }
    let requests = askAgain(at: time)
    let late = Set(others).subtracting(witnesses(for: hashes).map { servers[$0] }).sorted()
    let notice = Action.report(.inputs(step: current.step, .lacksWitnesses(late)))
    return .waiting(actions + (requests.isEmpty ? [] : requests + [notice]))
  }

  private func hasWitnesses(for inputs: HashVector) -> Bool {
    guard let parameters = instances[current]?.agreement.parameters, parameters.needsWitnesses else { return true }
    return witnesses(for: inputs).count >= parameters.responsive
  }

  private func witnesses(for inputs: HashVector) -> [Int] {
    let slots = Set(servers.indices.filter { convicted.contains(servers[$0]) })
    return instances[current]?.agreement.witnesses.servers(for: inputs, besides: slots) ?? []
  }

  /// Requests the lacking vectors after a delay. On slow links, the last one is often still in flight, and copies of it
  /// would hold it up. The delay only has to cover a transfer, however long a gradient takes.
  private mutating func fetch(quorumTime: Duration, at time: Duration) -> [Action] {
    let maxDelay = configuration.hooks.capsFetchDelay ? configuration.waits.maxFetchDelay : .max
    let delay = min((quorumTime / 4).wholeMilliseconds, maxDelay)
    var timers: [Action] = []
    if ![.awaitingSenders, .fetching].contains(instances[current]?.phase) {
      instances[current]?.phase = .awaitingSenders
      timers.append(current.schedule(.fetch, after: delay + configuration.waits.fetch))
      if delay > 0 { timers.append(current.schedule(.fetchDelay, after: delay)) }
    }
    if delay == 0 { instances[current]?.phase = .fetching }
    return update(current, at: time) { $0.requestLacking() } + timers
  }
}

// MARK: - Events of any instance

extension AgreementInstances {
  /// Fills the slot of `sender`, unless it is filled already.
  ///
  /// - Precondition: `vector` is finite.
  mutating func hold(_ vector: Vector, of sender: NodeID, in id: InstanceID, at time: Duration) -> [Action] {
    guard let slot = configuration.quorums.position(of: sender) else { return [] }
    if let known = instances[id], known.phase == .closed || known.agreement.hashes[slot] != .empty { return [] }
    return update(id, at: time) { if $0.agreement.hold(.hash(vector.hash), in: slot) { $0.vectors[slot] = vector } }
  }

  mutating func exclude(_ peer: NodeID, at time: Duration) -> [Action] {
    guard let slot = configuration.quorums.position(of: peer) else { return [] }
    convicted.insert(peer)
    if peer.role == .server { deadlines.exclude(slot) }
    return instances.keys.sorted().flatMap { id in
      update(id, at: time) { if id.kind.sender == peer.role { $0.agreement.hold(.convicted, in: slot) } }
    }
  }

  /// - Precondition: `message` fits its instance.
  mutating func receive(_ message: AgreementMessage, from sender: NodeID, at time: Duration) -> [Action] {
    guard let server = configuration.quorums.position(of: sender) else { return [] }
    let id = message.instance
    var actions: [Action] = []
    if message.vote != nil, let delay = deadlines.noteVote(of: server, in: id, at: time) {
      actions.append(.report(.inputs(step: id.step, .lateVote(sender, milliseconds: delay.wholeMilliseconds))))
    }
    if id.step >= window.upperBound { dropped[sender] = max(dropped[sender] ?? 0, id.step) }
    actions += update(id, at: time) { $0.agreement.receive(message, from: server) }
    for request in message.requests where request.holder == me {
      guard let vector = instances[id]?.deliver(request.slot, to: server) else { continue }
      actions.append(.send(.input(id, vector, of: senders(of: id.kind)[request.slot]), to: [sender]))
    }
    return message.isWaiting ? actions + answer(server, in: id, at: time) : actions
  }

  /// The models of a gather that `sender` may lack, if `message` shows that it waits for witnesses.
  func models(lackedBy sender: NodeID, of message: AgreementMessage) -> [Message] {
    guard message.isWaiting, message.report != nil, window.contains(message.instance.step),
      let instance = instances[message.instance],
      let server = configuration.quorums.position(of: sender)
    else { return [] }
    // It requests this server's own model in the usual way.
    return instance.slots(unknownTo: server).filter { $0 != me && $0 != server }.compactMap { slot in
      instance.vectors[slot].map { .forwarded(.gatherModel, step: message.instance.step, $0, of: servers[slot]) }
    }
  }

  /// Whether the server may still forward the model of `author` for the gather of `step`.
  func holds(gatherModelOf author: NodeID, at step: Int) -> Bool {
    guard let slot = configuration.quorums.position(of: author) else { return false }
    return instances[InstanceID(.gatherModel, step: step)]?.vectors[slot] != nil
  }

  mutating func receivePong(of step: Int, from sender: NodeID, at time: Duration) {
    guard let server = configuration.quorums.position(of: sender) else { return }
    roundTrips.receivePong(of: step, from: server, at: time)
  }

  /// Sends a waiting server the newest message, but not often: it can be far longer than the request for it.
  private mutating func answer(_ server: Int, in id: InstanceID, at time: Duration) -> [Action] {
    guard let message = instances[id]?.agreement.message else { return [] }
    let pause = Duration.milliseconds(configuration.agreementDeltaMilliseconds) / 4
    if let last = instances[id]?.answeredAt[server], time - last < pause { return [] }
    instances[id]?.answeredAt[server] = time
    return [.send(.agreement(message), to: [servers[server]])]
  }

  /// Takes a vector that another server has sent on request. Returns why it is of no use, if so.
  mutating func take(_ vector: Vector, of author: NodeID, in id: InstanceID) -> Rejection? {
    guard id.step < window.upperBound else { return .unexpected }
    guard let instance = instances[id], instance.phase != .closed else { return .late }
    let requested = instance.agreement.message.requests.map(\.slot)
    guard let slot = configuration.quorums.position(of: author), requested.contains(slot) else { return .unexpected }
    guard instance.decidedVector(in: slot) == nil else { return .late }
    guard vector.isFinite else { return .nonFinite }
    guard instance.agreement.decision?[slot] == .hash(vector.hash) else { return .wrongHash }
    instances[id]?.fetched[slot] = vector
    return nil
  }

  mutating func end(_ timer: AgreementTimer, of id: InstanceID, at time: Duration) -> [Action] {
    let missing = timer == .round(0) ? deadlines.passDeadline(of: id) : []
    let reports = missing.map { Action.report(.inputs(step: id.step, .missedDeadline(servers[$0]))) }
    return instances[id] == nil ? reports : reports + update(id, at: time) { $0.end(timer) }
  }
}
