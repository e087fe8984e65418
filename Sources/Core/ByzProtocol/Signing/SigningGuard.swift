/// Prevents a node from signing two vectors of one kind, step and generation, however often it is restarted, with or
/// without its records.
///
/// Before a node signs a vector of step t, it records that it may have signed vectors of all steps below some later
/// step. After a restart, it signs nothing below that step until the next generation. A node without such records does
/// this:
///
/// 1. **It asks whether it is new.** It signs its incarnation, a random number, and sends it to its partners, all nodes
///    of the other role. Each one replies with the first statement that it has ever received from this node, and has
///    persisted.
/// 2. **If n - f partners reply with this incarnation, the node is new,** and signs from step 0 on. If it had signed
///    before, n - f partners would have received an earlier incarnation first. Any two sets of n - f partners have f +
///    1 in common, and one of these is honest and remembers. A partner that may have lost its own records never
///    replies like that, but says that it cannot know (`Signing.mayHaveLostRecords`). So no number of losses helps
///    attackers here, or in rule 5.
/// 3. **If a partner replies with an older statement, the node has lost its records.** The same is assumed if more than
///    f partners have lost their own records, and cannot know: then n - f replies are impossible.
/// 4. **Then it signs nothing until n - f partners have sent it vectors of the same step s.** After that it signs from
///    step s + R on, a server from step s + R + 1 on. A node that still waits for replies may do so, too.
/// 5. **Or it signs from generation g + 1 on, if n - f partners say after their reply that they are in g or before.**
///    A node signs in a generation only after a quorum of partners has entered it: a worker has their models, and a
///    server waits for their votes. An honest node of that quorum is among the n - f, and its generation never falls.
///    For the same reason, the node has signed nothing in a later generation than that of the vectors of rule 4.
///
/// Step s + R is late enough. Let the node's last signed vector be of step t, or a server's model of step t + 1. For
/// it, the node had received a quorum of vectors of step t. An honest node of that quorum is among the n - f partners,
/// and no honest node sends a vector that is R steps older than its newest. So t < s + R.
///
/// For example, a worker has 5 servers, of which 1 may be Byzantine, and R = 3:
///
/// | what arrives                              | what the worker knows                              | it signs        |
/// | ----------------------------------------- | -------------------------------------------------- | --------------- |
/// | another incarnation, as server-4's reply  | it has lost its records                            | nothing         |
/// | models of step 11 from three servers      | one may be Byzantine, and another one behind       | nothing         |
/// | a model of step 11 from a fourth server   | it has signed no vector of step 14 or later        | from step 14 on |
struct SigningGuard {
  private enum State {
    /// Waits until n - f partners have confirmed that the node is new.
    case unconfirmed(by: Set<NodeID>)
    /// Has lost its records, and signs from `safePosition` on.
    case lost
    case signing(from: SigningPosition)
  }

  let incarnation: SignedStatement
  private let configuration: ProtocolConfiguration
  private let id: NodeID
  private let reservationInterval: Duration
  /// n - f and f of the partners, the nodes of the other role.
  private let needed, byzantine: Int
  private var state: State
  private var generation: Int
  private var reserved: SigningPosition
  /// The lowest and the highest position at which this process has let a vector be signed.
  private var signed: ClosedRange<SigningPosition>?
  private var reservedAt: Duration?
  private var reservedSteps = 1
  /// The vectors that wait for the partners' replies or votes.
  private var deferred: [Action] = []
  /// The partners that have replied, and those of them that cannot know whether the node is new.
  private var answered: Set<NodeID> = []
  private var unable: Set<NodeID> = []
  /// The newest R steps of each partner's vectors since its reply. Vectors that arrive before the reply may be old.
  private var seen: [NodeID: [Int]] = [:]
  /// Each partner's highest generation, and its first one since its reply.
  private var generations: [NodeID: Int] = [:]
  private var generationsSinceReply: [NodeID: Int] = [:]
  /// The position from which a node without records may sign, by rule 4 or 5.
  private var safePosition: SigningPosition?
  private(set) var hasLostRecords = false

  /// More vectors than a node produces before its partners reply, unless they are absent.
  private static let maxDeferred = 16
  private static let maxReservedSteps = 1024

  init(of id: NodeID, _ configuration: ProtocolConfiguration, _ signing: Signing) {
    self.id = id
    self.configuration = configuration
    reservationInterval = signing.reservationInterval
    let partners = id.role == .server ? configuration.quorums.workers : configuration.quorums.servers
    needed = partners.count - partners.byzantine
    byzantine = partners.byzantine
    incarnation = signing.signer.sign(Statement(by: id, of: .incarnation, signing.incarnation))
    generation = signing.generation
    reserved = signing.reserved ?? SigningPosition()
    state = signing.reserved.map { .signing(from: $0) } ?? .unconfirmed(by: [])
  }

  mutating func enter(generation: Int) {
    self.generation = generation
    deferred = []
    seen = [:]
  }

  /// Appends `action`, or what the node does instead if it may not sign the vector in it.
  mutating func perform(_ action: Action, at time: Duration, in actions: inout [Action]) {
    guard case .send(let message, let receivers) = action, let step = message.committedStep else {
      return actions.append(action)
    }
    let position = SigningPosition(generation: generation, step: step)
    if let safePosition, position >= safePosition, !isSigning {
      state = .signing(from: safePosition)
      hasLostRecords = true
    }
    switch state {
    case .unconfirmed:
      deferred = (deferred + [action]).suffix(Self.maxDeferred)
    case .signing(let first) where position >= first:
      if awaitsWorkers { return deferred = (deferred + [action]).suffix(Self.maxDeferred) }
      signed = min(position, signed?.lowerBound ?? position)...max(position, signed?.upperBound ?? position)
      actions += reserve(position, at: time) + [action]
    case .signing, .lost:
      // The momentum would also have been the request for the next model.
      guard case .vector(.momentum, _, _) = message else { return }
      actions.append(.send(configuration.requestForModel(after: step), to: receivers))
    }
  }

  private var isSigning: Bool { if case .signing = state { true } else { false } }

  /// Whether this is a server that has not signed in its generation, which too few workers have entered (rule 5).
  ///
  /// Those for a step are enough: they are at least 2 f + 1, and so have f + 1 in common with any n - f. The others may
  /// have left the run.
  private var awaitsWorkers: Bool {
    guard id.role == .server, reserved.generation < generation else { return false }
    return generations.values.count { $0 >= generation } < configuration.quorums.workersForGeneration
  }

  private mutating func reserve(_ position: SigningPosition, at time: Duration) -> [Action] {
    guard position >= reserved else { return [] }
    if let reservedAt {
      let isFast = time - reservedAt < reservationInterval
      reservedSteps = isFast ? min(2 * reservedSteps, Self.maxReservedSteps) : max(reservedSteps / 2, 1)
    }
    // A server that restarts shortly before the end must still be able to sign the final model.
    let end = max(position.step + 1, min(position.step + reservedSteps, configuration.training.steps))
    reserved = SigningPosition(generation: generation, step: end)
    reservedAt = time
    return [.persistSigningLimit(below: reserved)]
  }

  private mutating func performDeferred(at time: Duration) -> [Action] {
    var waiting: [Action] = []
    var actions: [Action] = []
    swap(&waiting, &deferred)
    for action in waiting { perform(action, at: time, in: &actions) }
    return actions
  }

  /// Handles the vote of a peer that is in `generation`. Returns the deferred actions that may follow now.
  mutating func note(_ peer: NodeID, in generation: Int, at time: Duration) -> [Action] {
    guard peer.role != id.role else { return [] }
    generations[peer] = max(generations[peer] ?? 0, generation)
    if !isSigning, answered.contains(peer), !unable.contains(peer), generationsSinceReply[peer] == nil {
      generationsSinceReply[peer] = generation
      if let last = generationsSinceReply.values.sorted().dropFirst(needed - 1).first {
        allowSigning(from: SigningPosition(generation: last + 1))
      }
    }
    return performDeferred(at: time)
  }
}

// MARK: - Invariants

extension SigningGuard {
  /// - Invariant: the node has signed nothing that an earlier process may have signed, and nothing that a later one may
  ///   sign, since it is not reserved.
  /// - Invariant: it waits for replies only while they can still show that it is new (rules 2 and 3).
  /// - Invariant: after a loss of its records, it signs only from the position of rule 4 or 5 on.
  /// - Invariant: only partners have replied, and only those that have replied count for rules 4 and 5.
  func checkInvariants() -> String? {
    switch state {
    case .unconfirmed(let partners):
      if partners.count >= needed || unable.count > byzantine || hasLostRecords {
        return "waits for replies, although \(partners.count) confirm it and \(unable.count) cannot know"
      }
    case .lost:
      if !deferred.isEmpty { return "has lost its records, and keeps vectors that it may never sign" }
    case .signing(let first):
      if hasLostRecords, first != safePosition { return "has lost its records, and signs from \(first) on" }
      if let signed, signed.lowerBound < first || signed.upperBound >= reserved {
        return "has signed in \(signed), but may sign only from \(first) on and below \(reserved)"
      }
    }
    if signed != nil, !isSigning { return "has signed a vector before it knew that it may" }
    for node in answered where node.role == id.role { return "has a reply of \(node), which is not a partner" }
    guard seen.keys.allSatisfy(answered.contains), generationsSinceReply.keys.allSatisfy(answered.contains) else {
      return "counts a partner that has not replied"
    }
    return nil
  }
}

// MARK: - Without records

extension SigningGuard {
  /// Whether the node has lost its records, and may not sign all vectors of this generation.
  var needsNewGeneration: Bool {
    hasLostRecords && safePosition.map { $0 > SigningPosition(generation: generation) } ?? true
  }

  func isWaiting(for partner: NodeID) -> Bool { !isSigning && partner.role != id.role && !answered.contains(partner) }

  /// Handles the reply of a partner that cannot know whether the node is new.
  mutating func noteUnable(_ partner: NodeID) {
    answered.insert(partner)
    unable.insert(partner)
    if case .unconfirmed = state, unable.count > byzantine { noteLoss() }
  }

  private mutating func noteLoss() {
    state = .lost
    hasLostRecords = true
    deferred = []
  }

  private mutating func allowSigning(from position: SigningPosition) {
    safePosition = min(safePosition ?? position, position)
  }

  /// Handles a reply with the node's `first` statement, which is genuine. Returns the deferred actions if the node is
  /// new.
  mutating func confirm(_ first: SignedStatement, by partner: NodeID, at time: Duration) -> [Action] {
    answered.insert(partner)
    guard case .unconfirmed(var partners) = state else { return [] }
    guard first.statement == incarnation.statement else {
      noteLoss()
      return []
    }
    partners.insert(partner)
    guard partners.count >= needed else {
      state = .unconfirmed(by: partners)
      return []
    }
    state = .signing(from: SigningPosition())
    // The node records that it has signed nothing, in case it is restarted before its first vector.
    return [.persistSigningLimit(below: SigningPosition())] + performDeferred(at: time)
  }

  /// Looks for the step s of rule 4, which n - f partners have reached, in the statements of arriving vectors.
  mutating func observe(_ statement: Statement) {
    guard !isSigning, safePosition?.generation ?? .max > generation, answered.contains(statement.author),
      case .vector(let kind, let step) = statement.subject, kind == .model || kind == .momentum,
      statement.author.role != id.role
    else { return }
    let steps = (seen[statement.author] ?? []).filter { $0 != step } + [step]
    seen[statement.author] = steps.suffix(configuration.settings.retainedSteps)
    guard let common = seen.values.joined().steps(occurring: needed).first else { return }
    let lead = id.role == .server ? 1 : 0
    allowSigning(
      from: SigningPosition(generation: generation, step: common + configuration.settings.retainedSteps + lead))
    seen = [:]
  }
}
