import ByzNumerics

/// What a node needs in order to sign.
public struct Signing: Sendable {
  /// Signs with the node's key, and checks signatures with all public keys.
  public let signer: any Signer
  /// The node may have signed vectors of steps below this one; nil if it has no records of this run.
  public let reserved: Int?
  /// The first statement of each partner (a node of the other role) that the node has received.
  public let persistedStatements: [SignedStatement]
  /// A random number that stays the same after a restart, unless the node has lost its records.
  public let incarnation: Statement.Hash
  /// How long the steps that a node reserves for signing at once should last.
  public let reservationInterval: Duration

  public init(
    by signer: any Signer, reserved: Int?, incarnation: Statement.Hash, persistedStatements: [SignedStatement] = [],
    reservingEvery reservationInterval: Duration = .seconds(1)
  ) {
    self.signer = signer
    self.reserved = reserved
    self.incarnation = incarnation
    self.persistedStatements = persistedStatements
    self.reservationInterval = reservationInterval
  }
}

/// Prevents a node from signing two vectors of one kind and step, however often it is restarted, with or without its
/// records.
///
/// Before a node signs a vector of step t, it records that it may have signed vectors of all steps below some later
/// step. After a restart, it signs nothing below that step. A node without such records does this:
///
/// 1. **It asks whether it is new.** It signs its incarnation, a random number, and sends it to its partners, all nodes
///    of the other role. Each one replies with the first statement that it has ever received from this node, and has
///    persisted.
/// 2. **If n - f partners reply with this incarnation, the node is new,** and signs from step 0 on. If it had signed
///    before, n - f partners would have received an earlier incarnation first. Any two sets of n - f partners have f +
///    1 in common, and one of these is honest.
/// 3. **If a partner replies with an older statement, the node has lost its records.** The same is assumed if more than
///    f partners have lost their own records, and cannot know: then n - f replies are impossible.
/// 4. **Then it signs nothing until n - f partners have sent it vectors of the same step s.** After that it signs from
///    step s + R on, a server from step s + R + 1 on. A node that still waits for replies may do so, too.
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
///
/// A worker of a synchronous run signs n_ps steps later. In most steps it uses one server's model, and that server may
/// be ahead of the others. But in n_ps steps each server has its turn, and while more than f_ps are behind, the worker
/// then waits for a quorum. If n_ps <= 3 f_ps, the only honest server among the n - f may be one that is behind, so the
/// worker never signs again.
struct SigningGuard {
  private enum State {
    /// Waits until n - f partners have confirmed that the node is new.
    case unconfirmed(by: Set<NodeID>, deferred: [Action])
    /// Has lost its records.
    case silent
    case signing(from: Int)
  }

  let incarnation: SignedStatement
  private let configuration: ProtocolConfiguration
  private let id: NodeID
  private let reservationInterval: Duration
  /// n - f and f of the partners, the nodes of the other role.
  private let needed, byzantine: Int
  private var state: State
  private var reserved: Int
  private var reservedAt: Duration?
  private var reservedSteps = 1
  /// The partners that have replied, and those of them that cannot know whether the node is new.
  private var answered: Set<NodeID> = []
  private var unable: Set<NodeID> = []
  /// The newest R steps of each partner's vectors since its reply. Vectors that arrive before the reply may be old.
  private var seen: [NodeID: [Int]] = [:]
  /// The step from which a node without records may sign: s + R of rule 4.
  private var safeStep: Int?
  private(set) var hasLostRecords = false

  /// More vectors than a node produces before its partners reply, unless they are absent.
  private static let maxDeferred = 16
  private static let maxReservedSteps = 1024

  init(of id: NodeID, _ configuration: ProtocolConfiguration, _ signing: Signing) {
    self.id = id
    self.configuration = configuration
    reservationInterval = signing.reservationInterval
    let partners = id.role == .server ? configuration.quorums.workers : configuration.quorums.servers
    (needed, byzantine) = (partners.count - partners.byzantine, partners.byzantine)
    incarnation = signing.signer.sign(Statement(by: id, of: .incarnation, signing.incarnation))
    reserved = signing.reserved ?? 0
    state = signing.reserved.map { .signing(from: $0) } ?? .unconfirmed(by: [], deferred: [])
  }

  func isWaiting(for partner: NodeID) -> Bool {
    if case .signing = state { return false }
    return partner.role != id.role && !answered.contains(partner)
  }

  /// Handles the reply of a partner that cannot know whether the node is new.
  mutating func noteUnable(_ partner: NodeID) {
    answered.insert(partner)
    guard case .unconfirmed = state else { return }
    unable.insert(partner)
    if unable.count > byzantine { fallSilent() }
  }

  private mutating func fallSilent() {
    (state, hasLostRecords) = (safeStep.map { .signing(from: $0) } ?? .silent, true)
  }

  /// Handles a reply with the node's `first` statement, which is genuine. Returns the deferred actions if the node is
  /// new.
  mutating func confirm(_ first: SignedStatement, by partner: NodeID, at time: Duration) -> [Action] {
    answered.insert(partner)
    guard case .unconfirmed(var partners, let deferred) = state else { return [] }
    guard first.statement == incarnation.statement else {
      fallSilent()
      return []
    }
    partners.insert(partner)
    guard partners.count >= needed else {
      state = .unconfirmed(by: partners, deferred: deferred)
      return []
    }
    state = .signing(from: 0)
    // The node records that it has signed nothing, in case it is restarted before its first vector.
    var actions: [Action] = [.reserve(below: 0)]
    for action in deferred { perform(action, at: time, in: &actions) }
    return actions
  }

  /// Looks for the step s of rule 4, which n - f partners have reached, in the statements of arriving vectors.
  mutating func observe(_ statement: Statement) {
    if case .signing = state { return }
    guard safeStep == nil, id.role == .server || configuration.quorums.hasServerMajority,
      answered.contains(statement.author),
      case .vector(let kind, let step) = statement.subject,
      kind == .model || kind == .momentum,
      statement.author.role != id.role
    else { return }
    let steps = (seen[statement.author] ?? []).filter { $0 != step } + [step]
    seen[statement.author] = steps.suffix(configuration.settings.retainedSteps)
    guard let common = seen.values.joined().steps(occurring: needed).first else { return }
    let lead =
      id.role == .server ? 1 : configuration.training.mode.isSynchronous ? configuration.quorums.servers.count : 0
    let first = common + configuration.settings.retainedSteps + lead
    (safeStep, seen) = (first, [:])
    if case .silent = state { state = .signing(from: first) }
  }

  /// Appends `action`, or what the node does instead if it may not sign the vector in it.
  mutating func perform(_ action: Action, at time: Duration, in actions: inout [Action]) {
    guard case .send(.vector(let kind, let step, _), let receivers) = action, kind != .checkpoint else {
      return actions.append(action)
    }
    if case .unconfirmed = state, let safeStep, step >= safeStep { fallSilent() }
    switch state {
    case .unconfirmed(let partners, let deferred):
      state = .unconfirmed(by: partners, deferred: (deferred + [action]).suffix(Self.maxDeferred))
    case .signing(let first) where step >= first:
      guard step >= reserved else { return actions.append(action) }
      if let reservedAt {
        let isQuick = time - reservedAt < reservationInterval
        reservedSteps = isQuick ? min(2 * reservedSteps, Self.maxReservedSteps) : max(reservedSteps / 2, 1)
      }
      (reserved, reservedAt) = (step + reservedSteps, time)
      actions += [.reserve(below: reserved), action]
    case .signing, .silent:
      // The momentum would also have been the request for the next model.
      let next = step + 1
      guard kind == .momentum, next < configuration.modelSteps else { return }
      actions.append(.send(.request(.model, step: next), to: receivers))
    }
  }
}
