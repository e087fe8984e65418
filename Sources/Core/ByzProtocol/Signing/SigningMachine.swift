/// Wraps a node's machine if vectors are signed. The wrapped machine knows nothing of signatures.
///
/// A vector is sent only if the node may sign it (`SigningGuard`). Every few steps, the node reports to the servers
/// what others have signed. If two statements contradict each other (`EquivocationDetector`), all nodes get the proof,
/// and the wrapped machine no longer waits for their author.
package struct SigningMachine: Machine {
  private var machine: any Machine
  private let configuration: ProtocolConfiguration
  private let signer: any Signer
  private let peers: [NodeID]
  /// All other servers. They compare the reports of all nodes.
  private let servers: [NodeID]
  private var signingGuard: SigningGuard
  private var equivocationDetector: EquivocationDetector
  /// The first known statement of each node of the other role. If there is one of this node itself, it may have lost
  /// its records, and cannot know whether others are new.
  private var firstStatements: [NodeID: SignedStatement]
  /// The signatures of the servers' vectors that the machine keeps, needed to forward them.
  private var signatures: [NodeID: [Statement.Subject: SignedStatement]] = [:]
  /// The signatures of kept vectors that arrived long before their step. They are reported when it is near: others
  /// would not keep them earlier.
  private var early: [NodeID: [SignedStatement]] = [:]
  private var inherited: InheritedQuorum
  private var generation: Int
  /// The peers that have sent a message, and so can be reached.
  private var contacted: Set<NodeID> = []
  private var step = 0
  private var reportedAt = 0

  /// Wraps `machine`, which has not started.
  package init(_ machine: some Machine, _ configuration: ProtocolConfiguration, _ signing: Signing) {
    self.machine = machine
    self.configuration = configuration
    signer = signing.signer
    inherited = InheritedQuorum(configuration)
    generation = signing.generation
    servers = configuration.quorums.serverIDs.filter { $0 != machine.id }
    peers = configuration.quorums.peers(of: machine.id)
    signingGuard = SigningGuard(of: machine.id, configuration, signing)
    let persisted = signing.persistedStatements.filter { !$0.statement.isOfFinalModel && signing.signer.isGenuine($0) }
    firstStatements = Dictionary(persisted.map { ($0.statement.author, $0) }) { first, _ in first }
    if signing.mayHaveLostRecords { firstStatements[machine.id] = signingGuard.incarnation }
    equivocationDetector = EquivocationDetector(configuration, signing)
  }

  package var id: NodeID { machine.id }

  package var checkpoints: [Checkpoint] { machine.checkpoints }

  package func holds(_ kind: VectorKind, of step: Int, by author: NodeID) -> Bool {
    machine.holds(kind, of: step, by: author)
  }

  package var keptVectors: [Message] { machine.keptVectors }

  package func checkInvariants() -> String? { signingGuard.checkInvariants() ?? machine.checkInvariants() }

  package mutating func handle(_ event: Event, at time: Duration) -> [Action] {
    switch event {
    case .start:
      let convicted = equivocationDetector.proofs.keys.filter { $0 != id }.sorted()
      return process(event, at: time, after: introduce(to: peers))
        + convicted.flatMap { process(.convicted($0), at: time) }
    case .received(.generation(let vote), let sender, _):
      let deferred = peers.contains(sender) ? signingGuard.note(sender, in: vote.record.entered, at: time) : []
      return process(event, at: time, after: deferred + noteContact(with: sender))
    case .restored:
      return process(event, at: time) + notifyIfCannotSign(at: time)
    case .received(.statements(let topic, let statements), let sender, _):
      return receive(topic, statements, from: sender, at: time)
    case .received(let message, let sender, let signed):
      let isEarly = signed.map { equivocationDetector.isEarly($0, at: step) } ?? false
      let preceding = (signed.map { record($0, at: time) } ?? []) + noteContact(with: sender)
      guard case .forwarded(let kind, let step, let vector, let author) = message else {
        return preceding + receive(event, signed, as: message.subject, isEarly: isEarly, at: time)
          + forwardInherited(for: message, to: sender, at: time)
      }
      if let rejection = configuration.rejection(of: message, from: sender, to: id) {
        return preceding + [.reject(from: sender, rejection)]
      }
      // The forwarded vector counts for its author, but a rejection counts against the peer that forwarded it.
      let isInherited = signed?.statement.generation ?? generation < generation
      let own = Message.vector(isInherited ? .checkpoint : kind, step: step, vector)
      let actions = receive(.received(own, from: author), signed, as: own.subject, isEarly: isEarly, at: time)
      return preceding
        + actions.map { if case .reject(author, let reason) = $0 { .reject(from: sender, reason) } else { $0 } }
    case .reconnected(let peer):
      let proofs = equivocationDetector.proofs.values.sorted { $0.author < $1.author }
      let messages = proofs.map { Action.send(.statements(.proof, $0.statements), to: [peer]) }
      return process(event, at: time, after: introduce(to: [peer]) + messages)
    case .gradient, .classShares, .examples, .measured, .left, .timer, .overheard, .convicted, .cannotSign, .saved,
      .listed,
      .vouched:
      return process(event, at: time)
    }
  }

  private mutating func record(_ signed: SignedStatement, at time: Duration) -> [Action] {
    signingGuard.observe(signed.statement)
    // A vector of this node that another one sends back does not show that this node has lost its records.
    let isOthers = signed.statement.canProveEquivocation && signed.statement.author != id
    return (isOthers ? persist(signed) : [])
      + convict([equivocationDetector.record(signed, at: step)].compactMap(\.self), at: time)
      + (equivocationDetector.isFull ? report() : [])
  }

  /// On the first message from `peer`, resends the incarnation, which it may have missed before it connected.
  private mutating func noteContact(with peer: NodeID) -> [Action] {
    contacted.insert(peer).inserted ? introduce(to: [peer]) : []
  }

  /// Tells the machine if the node has lost its records, and may not sign all vectors of this generation.
  private mutating func notifyIfCannotSign(at time: Duration) -> [Action] {
    signingGuard.needsNewGeneration ? process(.cannotSign, at: time) : []
  }

  /// Asks those of `peers` that have not replied yet whether this node is new.
  private func introduce(to peers: [NodeID]) -> [Action] {
    let partners = peers.filter { signingGuard.isWaiting(for: $0) }
    return partners.isEmpty ? [] : [.send(.statements(.incarnation, [signingGuard.incarnation]), to: partners)]
  }

  /// Passes `event` to the machine. Returns `preceding`, and then the machine's actions as far as the node may perform
  /// them.
  private mutating func process(_ event: Event, at time: Duration, after preceding: [Action] = []) -> [Action] {
    var actions = preceding
    var proofs: [Evidence] = []
    for action in machine.handle(event, at: time) {
      if let reached = action.reachedStep, reached > step {
        step = reached
        inherited.forget(before: reached)
        proofs += recordEarly()
      }
      if case .enter(let generation, _, _) = action { enter(generation) }
      // Servers compare reports only until they have their result.
      let interval = step >= configuration.training.steps - 1 ? 1 : configuration.reportInterval
      if action.isFarewell || step >= reportedAt + interval { actions += report() }
      if case .send(let message, let receivers) = action, case .forwarded = message {
        if let (original, signed) = withSignature(message) { actions.append(.forward(original, signed, to: receivers)) }
      } else {
        signingGuard.perform(action, at: time, in: &actions)
      }
    }
    return (signingGuard.hasLostRecords ? persist(signingGuard.incarnation) : []) + actions + convict(proofs, at: time)
  }

  /// A forwarded vector as its author has signed it. An inherited model was passed to the machine as a checkpoint.
  private func withSignature(_ message: Message) -> (message: Message, signed: SignedStatement)? {
    guard case .forwarded(let kind, let step, let vector, let author) = message,
      let signed = signatures[author]?[.vector(kind, step: step)],
      case .vector(let signedKind, _) = signed.statement.subject
    else { return nil }
    return (.forwarded(signedKind, step: step, vector, of: author), signed)
  }

  private mutating func forwardInherited(for message: Message, to peer: NodeID, at time: Duration) -> [Action] {
    guard case .request(.model, let first) = message, servers.contains(peer) else { return [] }
    return inherited.send(from: first, to: peer, at: time)
  }

  private mutating func enter(_ generation: Int) {
    if configuration.hasFewServers { inherited.replace(with: machine.keptVectors.compactMap(withSignature)) }
    self.generation = generation
    signingGuard.enter(generation: generation)
    equivocationDetector.enter(generation: generation)
    signatures = [:]
    early = [:]
    step = 0
    reportedAt = 0
  }

  /// Passes a message to the machine, and keeps its signature while the machine keeps the vector as `subject`.
  private mutating func receive(
    _ event: Event, _ signed: SignedStatement?, as subject: Statement.Subject?, isEarly: Bool, at time: Duration
  ) -> [Action] {
    let actions = process(event, at: time)
    guard let signed, let subject, !actions.contains(where: \.isRejection) else { return actions }
    let author = signed.statement.author
    if case .vector(let kind, _) = subject, configuration.forwards(kind) {
      signatures[author, default: [:]][subject] = signed
      signatures[author] = signatures[author]?.filter { isKept($0.key, of: author) }
    }
    guard isEarly else { return actions }
    early[author] = (early[author] ?? []).filter { isKept($0.statement.subject, of: author) } + [signed]
    // The vector may have moved the machine to its step.
    return actions + convict(recordEarly(), at: time)
  }

  private func isKept(_ subject: Statement.Subject, of author: NodeID) -> Bool {
    guard case .vector(let kind, let step) = subject else { return false }
    return machine.holds(kind, of: step, by: author)
  }

  private mutating func recordEarly() -> [Evidence] {
    var proofs: [Evidence] = []
    for (author, statements) in early.sorted(by: { $0.key < $1.key }) {
      let rest = statements.filter { equivocationDetector.isEarly($0, at: step) }
      guard rest.count < statements.count else { continue }
      early[author] = rest.isEmpty ? nil : rest
      for signed in statements where !rest.contains(signed) {
        if let evidence = equivocationDetector.record(signed, at: step) { proofs.append(evidence) }
      }
    }
    return proofs
  }

  private mutating func report() -> [Action] {
    reportedAt = step
    let statements = equivocationDetector.takeUnreported(at: step)
    // After catching up, a node may have more statements than a message can hold.
    return stride(from: 0, to: statements.count, by: configuration.maxStatements).map { start in
      .send(.statements(.news, Array(statements[start...].prefix(configuration.maxStatements))), to: servers)
    }
  }

  // MARK: - Messages with statements

  private mutating func receive(
    _ topic: StatementTopic, _ statements: [SignedStatement], from sender: NodeID, at time: Duration
  ) -> [Action] {
    guard peers.contains(sender), let first = statements.first, statements.count <= configuration.maxStatements else {
      return [.reject(from: sender, .unexpected)]
    }
    switch topic {
    case .incarnation:
      return answer(first, by: sender)
    case .firstStatement:
      guard signingGuard.isWaiting(for: sender) else { return [] }
      // A checkpoint proves no earlier incarnation: servers sign checkpoints before any partner has replied.
      guard [id, sender].contains(first.statement.author),
        first.statement.subject == .incarnation || first.statement.canProveEquivocation, signer.isGenuine(first)
      else { return [.reject(from: sender, .falseAccusation)] }
      var actions: [Action] = []
      if first.statement.author == id {
        actions = signingGuard.confirm(first, by: sender, at: time)
      } else {
        signingGuard.noteUnable(sender)
      }
      return (signingGuard.hasLostRecords ? persist(signingGuard.incarnation) : []) + actions
        + notifyIfCannotSign(at: time)
    case .finalModel:
      // `Ending` handles these.
      return []
    case .news, .proof:
      let (proofs, isFalseAccusation) = equivocationDetector.receive(statements, from: sender, at: step)
      return convict(proofs, at: time) + (isFalseAccusation ? [.reject(from: sender, .falseAccusation)] : [])
    }
  }

  /// Replies with the first known statement of `peer`, or if this node may have lost its records, with its own. It then
  /// knows neither what `peer` has signed first, nor which generations it has entered itself.
  private mutating func answer(_ incarnation: SignedStatement, by peer: NodeID) -> [Action] {
    guard incarnation.statement.author == peer, incarnation.statement.subject == .incarnation,
      signer.isGenuine(incarnation)
    else { return [.reject(from: peer, .falseAccusation)] }
    let actions = firstStatements[id] == nil ? persist(incarnation) : []
    let answer = firstStatements[id] ?? firstStatements[peer]
    return actions + (answer.map { [.send(.statements(.firstStatement, [$0]), to: [peer])] } ?? [])
  }

  private mutating func persist(_ signed: SignedStatement) -> [Action] {
    let author = signed.statement.author
    guard author == id || author.role != id.role, firstStatements[author] == nil else { return [] }
    firstStatements[author] = signed
    return [.persistStatement(signed)]
  }

  private mutating func convict(_ proofs: [Evidence], at time: Duration) -> [Action] {
    proofs.flatMap { evidence -> [Action] in
      let actions: [Action] = [.convict(evidence), .send(.statements(.proof, evidence.statements), to: peers)]
      // If this node itself is convicted, another process has its key. It continues, although the others ignore it.
      return evidence.author == id ? actions : process(.convicted(evidence.author), at: time, after: actions)
    }
  }
}

extension ProtocolConfiguration {
  /// The number of steps between a node's reports of what others have signed: at most T / 2, and an eighth of the
  /// detector's window.
  package var reportInterval: Int { max(1, min(training.gatherEvery, EquivocationDetector.window / 4) / 2) }

  /// How many statements a message has at most. In a step there are at most two of each node.
  package var maxStatements: Int { max(64, 2 * quorums.nodeIDs.count) }
}

extension Action {
  /// Whether the action says that the machine dropped the received message. `wrongIncrements` and `negativeWeight` are
  /// counted as rejections, but do not drop it.
  package var isRejection: Bool {
    guard case .reject(_, let reason) = self else { return false }
    return reason != .wrongIncrements && reason != .negativeWeight
  }

  fileprivate var isFarewell: Bool { if case .send(let message, _) = self { message.isFarewell } else { false } }

  /// The step that the machine has reached, if the action shows it.
  fileprivate var reachedStep: Int? {
    switch self {
    case .send(let message, _): message.committedStep
    case .computeGradient(let step, _, _, _, _), .report(.adopted(let step, _, _)), .report(.resumed(let step, _)): step
    default: nil
    }
  }
}
