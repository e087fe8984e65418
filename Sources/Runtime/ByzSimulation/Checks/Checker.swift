import ByzNumerics
import ByzProtocol

/// Checks the invariants of a simulated run.
///
/// It does not trust the state machines: it counts quorums from the vectors that it saw arrive, and records the honest
/// servers' models itself. It does not check attackers.
struct Checker {
  private(set) var violations: [Violation] = []
  var now = VirtualTime.start

  let configuration: ProtocolConfiguration
  let roster: Roster
  let isHonest: [Bool]
  /// Whether delays are guaranteed to stay below Delta, the bound of synchronous runs. If so, every step must include
  /// all honest nodes.
  let holdsDelta: Bool
  var nodes: [CheckedNode]
  /// The coordinate-wise range of the honest servers' models, keyed by the step that starts from them. `gatherModels`
  /// has the range of the models exchanged in a Gather round, keyed by the step that ends with that round.
  var models: [Int: CoordinateRange] = [:]
  var gatherModels: [Int: CoordinateRange] = [:]
  /// The range of the results of each gather; nil unless gathers must contract.
  var gatherResults: [Int: CoordinateRange]?
  /// In synchronous runs: digests of the honest servers' models, keyed by step.
  var fingerprints: [Int: Set<UInt64>] = [:]
  var maxStep = 0
  /// The number of steps for which ranges and digests are kept. It is lower for large models, to save memory.
  let window: Int
  /// The steps whose gradients each worker has computed, across restarts.
  var computedSteps: [Int: Set<Int>] = [:]
  /// The senders whose vectors any honest node has accepted, by `slot`. Servers that agree on inputs can fetch
  /// these from each other.
  var known: [Int: NodeSet] = [:]
  /// The nodes that have received the final model, have left or have stopped, in any generation.
  var concluded: Set<Int> = []
  /// The servers whose final model each node has accepted in any generation, in a run without certificates.
  var finalModelSenders: [Int: Set<NodeID>] = [:]
  /// The hashes of the final models that honest servers have signed.
  var signedFinalModels: Set<Statement.Hash> = []

  init(
    _ configuration: ProtocolConfiguration, isHonest: [Bool], initialParameters: Vector, holdsDelta: Bool = false
  ) {
    self.configuration = configuration
    window = max(8 * configuration.settings.retainedSteps, 1_000_000 / configuration.dimension)
    self.holdsDelta = holdsDelta
    self.isHonest = isHonest
    roster = Roster(configuration.quorums)
    nodes = roster.all.map { _ in CheckedNode(steps: configuration.modelSteps) }
    includeModel(initialParameters, at: 0)
    fingerprints[0] = [TraceDigest.of(initialParameters)]
    for number in roster.all { restart(number) }
    gatherResults = configuration.hasFewServers ? [:] : nil
  }

  /// The index of a kind and step in an array over all kinds and steps.
  func slot(_ kind: VectorKind, _ step: Int) -> Int {
    (Int(kind.rawValue) - 1) * configuration.modelSteps + step
  }

  /// Resets what the checker knows about a node.
  ///
  /// - Parameter isResuming: whether the node has its checkpoints. A server then waits for nothing until it knows from
  ///   which step to continue.
  mutating func restart(_ number: Int, isResuming: Bool = false) {
    nodes[number] = CheckedNode(steps: configuration.modelSteps)
    if roster.isServer(number) { gatherResults = nil }
    if !isResuming || !roster.isServer(number) { setWaits(of: number, step: 0) }
  }

  mutating func lose(_ number: Int) { nodes[number].isLost = true }

  /// Records that a node continues after a pause, in which its timers could not fire.
  mutating func endPause(of number: Int) {
    for index in nodes[number].waits.indices { nodes[number].waits[index].completeSince = nil }
  }

  mutating func resume() {
    models = [:]
    gatherModels = [:]
    fingerprints = [:]
    maxStep = 0
    for number in roster.all { restart(number, isResuming: true) }
  }

  /// Records that node `number` has accepted a vector from `sender`.
  ///
  /// - Parameter isWhole: false if only the hash arrived. With agreement on inputs, the node may use the vector, but
  ///   may have to fetch it first.
  mutating func accepted(_ kind: VectorKind, step: Int, isWhole: Bool = true, from sender: Int, by number: Int) {
    guard isHonest[number], (0..<configuration.modelSteps).contains(step),
      isWhole || configuration.takesHashes(of: kind)
    else { return }
    let index = roster.id(sender).index
    nodes[number].arrived[slot(kind, step)].insert(index)
    if configuration.agreesOnInputs { known[slot(kind, step), default: NodeSet()].insert(index) }
    for wait in nodes[number].waits.indices
    where isWhole && nodes[number].waits[wait].kind == kind && nodes[number].waits[wait].step == step {
      nodes[number].waits[wait].senders.insert(index)
    }
  }

  mutating func acceptedFinalModel(as kind: VectorKind, from server: NodeID, by number: Int) {
    finalModelSenders[number, default: []].insert(server)
    if kind == .finalModel, configuration.quorums.servers.byzantine > 0 {
      accepted(.model, step: configuration.training.steps, from: roster.number(server), by: number)
    }
  }

  mutating func performed(_ action: Action, fingerprint: UInt64?, by number: Int, at time: VirtualTime) {
    guard isHonest[number] else { return }
    now = time
    switch action {
    case .persistStatement(let signed) where signed.statement.isOfFinalModel:
      signedFinalModels.insert(signed.statement.hash)
    case .send(.vector(let kind, let step, let vector), _) where kind != .finalModel:
      checkSent(kind, step, vector, fingerprint ?? 0, by: number)
    case .computeGradient(let step, draw: 0, _, _, let parameters):
      nodes[number].isComputing = true
      if configuration.isSynchronous { nodes[number].gradientsAt.append(parameters) }
      setWaits(of: number, step: step + 1)
      // In a synchronous run the worker may still reject this model because of its gradient.
      if !configuration.isSynchronous {
        check(parameters, within: models[step], "computes the gradient of step \(step) at a model", by: number)
      }
    case .notify(let notice):
      check(notice, by: number)
    case .report(let report):
      check(report, by: number)
    case .diverge(let step):
      report(.survival, number, "diverged at step \(step)")
    case .convict(let evidence):
      if evidence.author.role == .server { gatherResults = nil }
      if isHonest[roster.number(evidence.author)] {
        report(.accountability, number, "convicted \(evidence.author), which is honest")
      }
    case .finish:
      if !roster.isServer(number), !concluded.contains(number) {
        report(.result, number, "ended without the final model")
      }
    case .send, .forward, .garble, .leak, .computeGradient, .schedule, .save, .warn, .persistGenerations, .enter,
      .adjustLabels, .keepCheckpoint, .keepSharedCheckpoints, .persistSigningLimit, .persistStatement, .persistResult,
      .reject:
      break
    }
  }

  mutating func computed(_ step: Int, by number: Int) {
    nodes[number].isComputing = false
    if configuration.loop.mayEndEarly { computedSteps[number, default: []].insert(step) }
  }

  /// Checks that node `number` does not keep waiting when it has a quorum. Called after all actions of an event.
  mutating func checkProgress(_ number: Int, at time: VirtualTime) {
    guard isHonest[number], !nodes[number].isComputing else { return }
    // With agreement on inputs, a server also waits for the other servers.
    if configuration.agreesOnInputs, roster.isServer(number) { return }
    now = time
    for index in nodes[number].waits.indices {
      let wait = nodes[number].waits[index]
      guard wait.isActive, wait.senders.count >= wait.quorum else { continue }
      let since = wait.completeSince ?? time
      nodes[number].waits[index].completeSince = since
      let grace = timeout(of: wait)
      if time > since + VirtualTime(milliseconds: Double(grace + 1)) {
        report(
          .progress, number,
          "has had a quorum of \(wait.senders.count) vectors of kind \(wait.kind), step \(wait.step), since "
            + "\(since.seconds) s, and does not continue")
        nodes[number].waits[index].completeSince = VirtualTime(microseconds: Int.max / 2)
      }
    }
  }

  private func timeout(of wait: Wait) -> Int {
    // A gather leads to the next step, so it never has the startup grace period.
    let grace = configuration.graceMilliseconds(at: wait.kind == .gatherModel ? wait.step + 1 : wait.step)
    if wait.kind == .momentum, wait.step == 0, !configuration.isSynchronous {
      return max(grace, configuration.settings.graceMilliseconds)
    }
    // A worker of a synchronous run may try one server after the other.
    return configuration.isSynchronous ? (configuration.quorums.servers.count + 2) * (grace + 1) : grace
  }

  mutating func report(_ invariant: Violation.Invariant, _ number: Int?, _ message: String) {
    violations.append(Violation(invariant: invariant, time: now, node: number.map(roster.id), message: message))
  }
}

struct CheckedNode {
  var step = 0
  var advancedAt = VirtualTime.start
  var isComputing = false
  var isLost = false
  /// The models at which the node computed gradients since its last step, including rejected ones.
  var gradientsAt: [Vector] = []
  var waits: [Wait] = []
  /// The senders whose vectors were accepted, by `Checker.slot`.
  var arrived: [NodeSet]
  /// The digests of the vectors that it sent, by `Checker.slot`.
  var sent: [UInt64?]

  init(steps: Int) {
    arrived = Array(repeating: NodeSet(), count: VectorKind.allCases.count * steps)
    sent = Array(repeating: nil, count: VectorKind.allCases.count * steps)
  }
}

struct Wait {
  let kind: VectorKind
  let step: Int
  let quorum: Int
  var isActive: Bool
  var senders = NodeSet()
  var completeSince: VirtualTime?
}
