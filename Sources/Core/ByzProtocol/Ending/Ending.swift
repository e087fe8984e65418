import ByzAggregation
import ByzNumerics

/// Wraps the machines that train and sign. It ends the run when the node has a *result*: the final model with its
/// certificate (`FinalSignatures`). These rules hold in every phase and generation of the wrapped machine:
///
/// 1. **Anyone serves the result.** A node offers its certificate (`Message.done`) to each peer that is not done, and
///    sends the model on request. Both count from any sender and generation.
/// 2. **The result is final.** A node saves its first one, and drops the wrapped machine. After a restart, it only
///    serves.
/// 3. **Without it, no node is done.** A server that has signed and gets no certificate has stalled like any other
///    (`GenerationMachine`), so the last steps are repeated.
/// 4. **A late server signs the model for which f_ps + 1 servers vouch** in its generation. It signs one model in a
///    generation, and only where `SigningGuard` permits.
/// 5. **Two timers end a node.** With a result, it exits when all peers are done, or `linger_ms` after n_ps - f_ps
///    servers are. Otherwise it gives up at a deadline.
///
/// A worker normally has the final model before the certificate, since servers deliver it like the model of any step.
///
/// In a run without certificates, the result is the wrapped machine's final model. That machine gets the servers' final
/// models of any generation. It then keeps answering slower peers, but enters no generation. If no server may be
/// Byzantine, any server's final model is a result, too.
///
/// A node that leaves or stops (`Departures`) has no result. It repeats its farewell, and exits when all peers are
/// done, or after `linger_ms`.
///
/// The deadline begins when the node has a final model that attackers alone cannot supply: its own, one that f + 1
/// servers have signed, or the median of 2f + 1 servers' models. So attackers cannot start it early. A restarted node
/// has no such deadline until it has timed a step. Otherwise it could give up during a slow step that the others repeat
/// with its help.
///
/// What f attackers gain:
///
/// - If they forge a certificate, or replay that of another run: none. Signatures cover the topology's digest, and a
///   node checks one offer of each peer.
/// - If they offer a certificate, and withhold the model: a delay of `retry_ms` for each. The node asks the offering
///   peers in turn, and trains on meanwhile.
/// - If they show a certificate to one honest node only: that node stops voting, but serves the result to all its
///   peers.
/// - If they say falsely that they are done, or never say it: f + 1 honest servers have the result before `linger_ms`
///   begins. It may then run in full.
/// - If they withhold their signatures: the honest servers suffice. While one of them is down, the others repeat the
///   last steps until the deadline. That spends a private run's reserve.
/// - If they complete the certificates of two generations: honest sites can end with different certified models.
///
/// `Tests/Integration/specification` has a checked model of these rules.
package struct Ending: Machine {
  /// A model after the last step.
  private struct FinalModel {
    let vector: Vector
    /// What servers sign for it; nil in a run without certificates.
    let hash: Statement.Hash?
    /// The servers from which it comes; empty if it comes from the node's disk.
    var sources: [NodeID]
  }

  /// The longest outage of a host that the deadline allows for.
  package static let maxOutage = Duration.seconds(600)

  package let id: NodeID
  private let configuration: ProtocolConfiguration
  private let peers: [NodeID]
  private let lastStep: Int
  private var machine: (any Machine)?
  private var generation: Int
  private var now = Duration.zero
  /// Nil in a run without certificates.
  private var signatures: FinalSignatures?

  /// The model that the node serves: its result, else a server's newest own, else one that is between honest ones.
  private var held: FinalModel?
  /// The certificate of `held`, which is empty in a run without certificates; nil until the node has a result.
  private var certificate: [SignedStatement]?
  /// The checkpoint of the last step that the node has saved in this generation and process.
  private var lastCheckpoint: Checkpoint?
  /// The newest checkpoint on the disk, until the wrapped machine has made a step.
  private var restored: Checkpoint?

  /// The final model that each peer has last sent.
  private var models: [NodeID: FinalModel] = [:]
  /// The peers whose next final model is accepted. Each one costs a pass over it.
  private var expected: Set<NodeID>
  private var askedAt: [NodeID: Duration] = [:]
  /// Until when a worker that has made the last step leaves it to the wrapped machine to get the final model.
  private var finalModelDueAt = Duration.zero
  /// The certificate of each peer that has said that it has a result; empty if it has sent no valid one.
  private var offers: [NodeID: [SignedStatement]] = [:]
  /// The peers that may still need the result.
  private var awaited: Set<NodeID>
  private var replies: ReplyThrottle

  private var stepTimes = RecentTimes()
  /// When the node last made a step; nil after a restart, since it has seen only a part of its first one.
  private var lastStepAt: Duration?
  private let isRestarted: Bool
  /// When the wait for the deadline began, and when that for `linger_ms` did.
  private var waitingSince: Duration?
  private var lingeringSince: Duration?
  /// Whether the node has learned something about the end, on which it has not acted yet.
  private var hasNews = false
  private var isTicking = false
  private var hasSaidDone = false
  private var hasWarned = false
  /// What the node has told its peers when it left or stopped in this generation.
  private var farewell: Message?
  private var isOver = false

  /// Wraps `machine`, which has not started.
  ///
  /// - Parameters:
  ///   - signing: the node's signer and signing record; nil where vectors are not signed.
  ///   - previous: what its previous process has promised; nil if it has no record of this run.
  ///   - newest: its newest checkpoint.
  package init(
    _ machine: any Machine, _ configuration: ProtocolConfiguration, _ signing: Signing?,
    after previous: CrossGenerationState.Durable?, newest: Checkpoint?
  ) {
    let quorums = configuration.quorums
    id = machine.id
    self.machine = machine
    self.configuration = configuration
    peers = quorums.peers(of: id)
    lastStep = configuration.training.steps
    generation = previous?.generations.entered ?? 0
    isRestarted = previous != nil
    restored = newest
    expected = Set(quorums.serverIDs)
    awaited = Set(peers.filter { previous?.departures[$0] == nil })
    replies = ReplyThrottle(configuration.settings, dimension: configuration.dimension)
    if let signing, configuration.agreesOnInputs { signatures = FinalSignatures(of: id, signing, in: quorums) }
    // The checkpoint may be of a run with other settings.
    guard let newest, newest.step == lastStep, let model = newest.model.map({ finalModel($0, from: []) }) else {
      return
    }
    if model.hash.flatMap({ signatures?.contains($0) }) ?? (previous?.hasCompleted == true) { held = model }
  }

  package var checkpoints: [Checkpoint] {
    if certificate != nil || isOver, let lastCheckpoint { [lastCheckpoint] } else { machine?.checkpoints ?? [] }
  }

  package func holds(_ kind: VectorKind, of step: Int, by author: NodeID) -> Bool {
    machine?.holds(kind, of: step, by: author) ?? false
  }

  package var keptVectors: [Message] { machine?.keptVectors ?? [] }

  /// - Invariant: a node with a result has saved its model, and the certificate is of that model.
  package func checkInvariants() -> String? {
    if let certificate, lastCheckpoint?.model != held?.vector || certificate.first?.statement.hash != held?.hash {
      return "has a result, and has not saved the model of its certificate"
    }
    return machine?.checkInvariants()
  }

  package mutating func handle(_ event: Event, at time: Duration) -> [Action] {
    guard !isOver else { return [] }
    now = time
    let actions = react(to: event)
    guard hasNews else { return actions }
    switch actions.last {
    case .enter, .diverge: return actions
    default: return actions + adoptVouchedModel() + concludeIfPossible() + sayDone() + exitIfDue()
    }
  }

  private mutating func react(to event: Event) -> [Action] {
    switch event {
    case .start:
      if !isRestarted { lastStepAt = now }
      hasNews = held != nil
      return concludeIfPossible() + pass(event)
    case .restored(let checkpoints):
      // Entering a generation has cancelled the timer.
      hasNews = hasNews || isTicking
      isTicking = false
      farewell = nil
      lingeringSince = nil
      restored = checkpoints.last
      lastCheckpoint = nil
      return pass(event) + peers.flatMap { passModel(of: $0) }
    case .timer(.ending):
      return tick()
    case .timer(.generation) where certificate != nil, .received(.generation, _, _) where certificate != nil:
      return []
    case .reconnected(let peer):
      askedAt[peer] = nil
      return announce(to: [peer]) + pass(event)
    case .received(let message, let sender, _) where message.concernsEnd:
      if let rejection = configuration.rejection(of: message, from: sender, to: id) {
        return [.reject(from: sender, rejection)]
      }
      return receive(message, from: sender, as: event)
    case .received(.request, let sender, _):
      // A peer that had stopped or left takes part again.
      if peers.contains(sender) { awaited.insert(sender) }
      return pass(event)
    case .received(.vector(.model, lastStep, let model), let sender, _) where signatures == nil:
      let actions = pass(event)
      if !actions.contains(where: \.isRejection) { models[sender] = finalModel(model, from: [sender]) }
      return actions
    default:
      return pass(event)
    }
  }

  /// Whether this is a worker whose training loop has ended. It needs no result.
  private var hasLeft: Bool { if case .left = farewell { id.role == .worker } else { false } }

  private var knownModels: [FinalModel] { (held.map { [$0] } ?? []) + models.values }

  private func finalModel(_ vector: Vector, from sources: [NodeID]) -> FinalModel {
    let equal = knownModels.first { $0.vector == vector }
    return FinalModel(
      vector: equal?.vector ?? vector, hash: equal?.hash ?? signatures?.hash(of: vector), sources: sources)
  }
}

// MARK: - The wrapped machine

extension Ending {
  /// Passes `event` to the wrapped machine, and takes over its final model.
  private mutating func pass(_ event: Event) -> [Action] {
    guard let inner = machine?.handle(event, at: now) else { return [] }
    var actions: [Action] = []
    actions.reserveCapacity(inner.count)
    for action in inner {
      switch action {
      case .notify(.finalModel(let model, let servers)):
        actions += complete(with: model, from: servers)
        continue
      case .send(let message, let receivers) where message.committedStep == lastStep && signatures != nil:
        // Servers take a final model only by rule 4.
        let workers = receivers.filter { $0.role == .worker }
        actions += sign() + (workers.isEmpty ? [] : [.send(message, to: workers)])
        continue
      case .send(let message, _) where message.isFarewell:
        farewell = message
        lingeringSince = now
        hasNews = true
      case .enter(let generation, _, _): self.generation = generation
      case .report(.updated): noteStep()
      case .report(.estimated(let step, _, _, _, _)):
        noteStep()
        if step == lastStep - 1 { finalModelDueAt = now + (stepTimes.median ?? .zero) * 2 }
      default: break
      }
      actions.append(action)
      switch action {
      case .report(.updated(lastStep, let model, _, _, _)), .report(.adopted(lastStep, let model, _)):
        if !hasSigned { actions += complete(with: model, from: [id]) }
      default: break
      }
    }
    return actions
  }

  /// Whether only the wrapped machine can tell when the node may stop. A worker that took the median of any 2 f_ps + 1
  /// final models could leave too few servers able to finish, and no certificate would help these.
  private var needsUsualMedian: Bool { signatures == nil && configuration.quorums.servers.byzantine > 0 }

  /// Gives the wrapped machine the final model of `peer` as one of its own generation.
  private mutating func passModel(of peer: NodeID) -> [Action] {
    guard needsUsualMedian, peer.role == .server, let model = models[peer] else { return [] }
    return pass(.received(.vector(.model, step: lastStep, model.vector), from: peer)).filter { !$0.isRejection }
  }

  private mutating func noteStep() {
    // Repeated steps include ever longer timeouts, and would keep moving the deadline away.
    if let lastStepAt, waitingSince == nil || stepTimes.count == 0 { stepTimes.record(now - lastStepAt) }
    lastStepAt = now
    restored = nil
  }

  /// A server saves its final model before it signs or sends it, so that it can serve it after a restart.
  private mutating func complete(with model: Vector, from servers: [NodeID]) -> [Action] {
    held = finalModel(model, from: servers)
    hasNews = true
    return (id.role == .server ? save(model) : []) + concludeIfPossible()
  }

  /// Saves `model` with the node's newest optimizer state, from which a longer run can continue.
  private mutating func save(_ model: Vector) -> [Action] {
    guard lastCheckpoint?.model != model else { return [] }
    let newest = machine?.checkpoints.last
    let checkpoint = Checkpoint(
      step: lastStep, model: model, momentum: newest?.momentum ?? restored?.momentum,
      secondMoment: newest?.secondMoment ?? restored?.secondMoment, aggregate: newest?.aggregate ?? restored?.aggregate,
      ruleRecords: (newest ?? restored)?.ruleRecords ?? [:])
    lastCheckpoint = checkpoint
    return [.save(checkpoint)]
  }

  private var hasSigned: Bool { signatures?.newest(of: id)?.statement.generation == generation }

  /// Signs the server's final model, which `SigningGuard` has just let pass.
  private mutating func sign() -> [Action] {
    guard !hasSigned, let held, let hash = held.hash, let signed = signatures?.sign(hash, in: generation) else {
      return []
    }
    hasNews = true
    return [.persistStatement(signed), .send(.statements(.finalModel, [signed]), to: peers)]
  }

  /// Rule 4. A model of another generation is only held: signing it could divide this generation's signatures.
  private mutating func adoptVouchedModel() -> [Action] {
    guard certificate == nil, !hasSigned, let vouching = signatures?.vouching else { return [] }
    if held == nil || id.role == .worker, let model = vouching.lazy.compactMap(model(signedBy:)).first {
      held = model
      // Its site can then export the model even if it stops the worker before there is a certificate.
      if id.role == .worker, !hasLeft { return save(model.vector) }
    }
    let current = vouching.filter { $0[0].statement.generation == generation }
    guard id.role == .server, let model = current.lazy.compactMap(model(signedBy:)).first else { return [] }
    return pass(.vouched(model.vector, by: model.sources))
  }

  /// The model of these matching signatures; nil if the node lacks it.
  private func model(signedBy signed: [SignedStatement]) -> FinalModel? {
    guard let hash = signed.first?.statement.hash else { return nil }
    if held?.hash == hash, held?.sources == [] { return held }
    var model = knownModels.first { $0.hash == hash }
    model?.sources = signed.map(\.statement.author).sorted()
    return model
  }
}

// MARK: - Getting the result

extension Ending {
  private mutating func receive(_ message: Message, from sender: NodeID, as event: Event) -> [Action] {
    hasNews = true
    switch message {
    case .statements(_, let statements):
      guard signatures != nil else { return [.reject(from: sender, .unexpected)] }
      return signatures?.take(statements, from: sender).map { [.reject(from: sender, $0)] } ?? []
    case .vector(_, let step, let model):
      guard step == lastStep else { return [.reject(from: sender, .outOfRange)] }
      guard certificate == nil else { return [] }
      guard expected.remove(sender) != nil else { return [.reject(from: sender, .duplicate)] }
      guard model.isFinite else { return [.reject(from: sender, .nonFinite)] }
      models[sender] = finalModel(model, from: [sender])
      return passModel(of: sender)
    case .request:
      awaited.insert(sender)
      guard let held else { return [] }
      return replies.send([.vector(.finalModel, step: lastStep, held.vector)], to: sender, at: now)
    default:
      // A peer that was done first may have missed that this node is.
      var actions = awaited.remove(sender) != nil && isDone ? announce(to: [sender]) : []
      if case .done(let offer) = message { actions += take(offer, from: sender) }
      return actions + pass(event)
    }
  }

  /// Checks one offer of each peer, since an honest peer's result is final.
  private mutating func take(_ offer: [SignedStatement], from peer: NodeID) -> [Action] {
    let hasStopped = peer.role == .worker && offer.isEmpty
    guard offers[peer] == nil, !hasStopped else { return [] }
    let isValid = signatures?.isCertificate(offer) ?? offer.isEmpty
    offers[peer] = isValid ? offer : []
    return isValid ? [] : [.reject(from: peer, .falseAccusation)]
  }

  /// Repeats what the node has to say, since messages to a peer that is not connected are lost, and fetches models.
  private mutating func tick() -> [Action] {
    isTicking = false
    hasNews = true
    let ofServers = models.filter { $0.key.role == .server }.sorted { $0.key < $1.key }
    if held == nil, !needsUsualMedian, ofServers.count > 2 * configuration.quorums.servers.byzantine {
      held = finalModel(coordinatewiseMedian(of: ofServers.map(\.value.vector)), from: ofServers.map(\.key))
    }
    return announce(to: peers.filter(awaited.contains)) + requestModel()
  }

  /// Asks one peer after the other, since a peer that offers a model may withhold it. Asking all of them costs no more
  /// than the vectors of a step.
  private mutating func requestModel() -> [Action] {
    guard certificate == nil, !hasLeft, held != nil || now >= finalModelDueAt else { return [] }
    // On a slow link, the reply takes a part of a step.
    let pause = (stepTimes.median ?? .zero) / 4
    let due = sources.filter { now >= askedAt[$0].map { $0 + pause } ?? .zero }
    guard let next = due.min(by: { (askedAt[$0] ?? .zero, $0) < (askedAt[$1] ?? .zero, $1) }) else { return [] }
    askedAt[next] = now
    expected.insert(next)
    return [.send(.request(.finalModel, step: lastStep), to: [next])]
  }

  /// The peers that should have a model which this node needs.
  private var sources: [NodeID] {
    guard let signatures else {
      let isOneHonest = doneServers.count > configuration.quorums.servers.byzantine
      return isOneHonest ? doneServers.filter { models[$0] == nil } : []
    }
    let signers = signatures.vouching.filter { model(signedBy: $0) == nil }.joined().map(\.statement.author)
    return offers.filter { !$0.value.isEmpty }.keys + signers.filter { $0 != id }
  }

  private var doneServers: [NodeID] { offers.keys.filter { $0.role == .server } }

  private mutating func concludeIfPossible() -> [Action] {
    guard certificate == nil, !hasLeft else { return [] }
    guard let signatures else { return held.map { conclude(with: $0, certifiedBy: []) } ?? [] }
    for signed in signatures.certificates + peers.compactMap({ offers[$0] }) {
      if let model = model(signedBy: signed) { return conclude(with: model, certifiedBy: signed) }
    }
    return []
  }

  /// Rule 2.
  private mutating func conclude(with model: FinalModel, certifiedBy signed: [SignedStatement]) -> [Action] {
    let actions = deliver(model, then: [.persistResult(signed)])
    held = model
    certificate = signed
    waitingSince = now
    lingeringSince = nil
    hasNews = true
    models = [:]
    if !needsUsualMedian || model.sources.isEmpty { machine = nil }
    return actions
  }

  /// Saves the model with which the node ends, and performs `actions`. A server reports the model, unless it already
  /// has, and a worker hands it to its program.
  private mutating func deliver(_ model: FinalModel, then actions: [Action]) -> [Action] {
    let saving = save(model.vector)
    guard id.role == .server else {
      return saving + actions + [.notify(.finalModel(model.vector, contributors: model.sources))]
    }
    let report: Report =
      model.sources.allSatisfy { $0 == id }
      ? .resumed(step: lastStep, parameters: model.vector)
      : .adopted(step: lastStep, parameters: model.vector, contributors: model.sources)
    return (saving.isEmpty ? [] : [.report(report)] + saving) + actions
  }
}

// MARK: - Serving and exiting

extension Ending {
  private var isDone: Bool { certificate != nil || farewell != nil }

  /// Sends the node's certificate, or else its farewell or its own signature.
  private func announce(to receivers: [NodeID]) -> [Action] {
    let signature = signatures?.newest(of: id).map { Message.statements(.finalModel, [$0]) }
    guard let message = certificate.map(Message.done) ?? farewell ?? signature, !receivers.isEmpty else { return [] }
    return [.send(message, to: receivers)]
  }

  /// Tells all peers of a new result, and the operator if a peer has another one.
  private mutating func sayDone() -> [Action] {
    guard certificate != nil else { return [] }
    var actions = hasSaidDone ? [] : announce(to: peers)
    hasSaidDone = true
    let other = peers.first { offers[$0]?.first.map { $0.statement.hash != held?.hash } ?? false }
    if let other, !hasWarned {
      hasWarned = true
      actions.append(.warn(.otherCertificate(at: other)))
    }
    return actions
  }

  /// Rule 5.
  private mutating func exitIfDue() -> [Action] {
    hasNews = false
    if held != nil, waitingSince == nil { waitingSince = now }
    let servers = configuration.quorums.servers
    let doneCount = doneServers.count + (id.role == .server ? 1 : 0)
    if certificate != nil, lingeringSince == nil, doneCount >= servers.count - servers.byzantine {
      lingeringSince = now
    }
    guard isDone && awaited.isEmpty || exitTime.map({ now >= $0 }) == true else {
      defer { isTicking = true }
      return isTicking ? [] : [.schedule(.ending, afterMilliseconds: configuration.settings.retryMilliseconds)]
    }
    isOver = true
    guard !isDone, let held else { return [.finish] }
    return deliver(held, then: [.notify(.uncertified)]) + [.finish]
  }

  /// When the node stops waiting for its peers; nil if it has no final model.
  ///
  /// Without a result, it is also nil until the node knows how long a step takes. Otherwise a restarted node could give
  /// up during a slow step that the others repeat with its help.
  private var exitTime: Duration? {
    guard isDone || stepTimes.median != nil else { return nil }
    let settings = configuration.settings
    let step = stepTimes.median ?? .zero
    // On slow links, the final model needs about as long as a step.
    let linger = settings.lingerMilliseconds == 0 ? .zero : max(.milliseconds(settings.lingerMilliseconds), step * 4)
    if let lingeringSince { return lingeringSince + linger }
    guard let waitingSince else { return nil }
    let repeatedSteps = step * min(settings.checkpointEvery, lastStep)
    let repetition = StallTimeout.longest(forStepsOf: step, in: configuration) * 4 + repeatedSteps
    return waitingSince + (certificate == nil ? recoveryTime + repetition : max(Self.maxOutage, repetition, linger))
  }

  /// How long an outage can delay the repeated steps.
  ///
  /// A generation's first step may wait for the missing host. Its grace periods are then multiples of that wait, and
  /// attackers can use them up. If that is step 0, they can also use up both waits for the start.
  private var recoveryTime: Duration {
    let settings = configuration.settings
    let mayStartOver = settings.checkpointEvery == 0 || lastStep <= Checkpoint.kept * settings.checkpointEvery
    let start = Duration.milliseconds(mayStartOver ? 2 * configuration.startGraceMilliseconds : 0)
    return (Self.maxOutage + start) * (2 + settings.graceShare)
  }
}

extension Message {
  /// Whether `Ending` handles the message.
  fileprivate var concernsEnd: Bool {
    switch self {
    case .done, .left, .statements(.finalModel, _), .vector(.finalModel, _, _), .request(.finalModel, _): true
    default: false
    }
  }
}
