/// Wraps a node's machine, so that the run continues however many nodes restart. The wrapped machine knows nothing of
/// generations.
///
/// A restart can leave a run without a quorum for good: a node signs nothing for steps that it may have signed before,
/// and servers that lost steps cannot serve the workers that are past them. The servers then agree on a new
/// *generation* (`GenerationAgreement`), in which every node starts over with a new machine and resumes from its
/// checkpoints (`Resumption`) and its `CrossGenerationState`.
/// Links drop the messages of other generations (`Session`).
///
/// A server *complains*, that is, votes to end the generation, if it has completed no step for a while (`StallTimeout`)
/// and some node *claims* to have restarted in this generation. A node keeps up its claim until the generation ends,
/// because the run may yet need the state that it lost. A run without restarts and attackers sends none of these
/// messages. A server that has completed the run and gets no certificate claims a restart itself (`Ending`).
///
/// Why the run continues. Suppose that it stalls after a restart, while n - f honest servers and a quorum of honest
/// workers are up.
///
/// 1. The restarted node announces its restart. Hence these servers all complain after the timeout, and all become
///    ready.
/// 2. If one honest server enters the generation, f + 1 honest ones are ready, and remain so even if they restart. So
///    all honest servers become ready and enter it, and the honest workers follow.
/// 3. No honest node has signed anything in the new generation, and none is ahead of the servers. So it begins like a
///    new run.
///
/// What attackers can do. An attacker can always claim a restart, but that has an effect only while n - 2f honest
/// servers have made no step within the timeout. During an unusually slow step, attackers can thus cause a few
/// generations, until the timeout has grown enough.
package struct GenerationMachine: Machine {
  /// How a node's process began.
  package enum Start: Sendable {
    /// The node has not taken part in this run before.
    case first
    /// The node has no record of this run, but may have lost it.
    case unknown
    /// The node has taken part before.
    case restart(CrossGenerationState.Durable)

    /// The state with which the node starts.
    package var state: CrossGenerationState {
      if case .restart(let found) = self { CrossGenerationState(found) } else { CrossGenerationState() }
    }
  }

  /// Makes the machine of a new generation, which resumes from the given checkpoints.
  package typealias Factory = @Sendable ([Checkpoint], CrossGenerationState) -> any TrainingMachine

  /// Whether the node has lost something that this generation may need.
  private enum Standing: Equatable {
    case intact
    /// The node has no record, and has sent no vector yet. If the run is under way, it may have lost both. The
    /// `witnesses` have sent it vectors of later steps than 0.
    case uncertain(witnesses: Set<NodeID>)
    /// The node was restarted, may not sign, or cannot resume. It claims a restart until the generation ends.
    case restarted
  }

  /// The node's part in the vote on leaving this generation.
  private enum Voting {
    /// The node has neither sent nor received a vote, and has no timer for it.
    case dormant
    /// A timer repeats the node's vote.
    case watching
    /// As `watching`, and the server wants to leave the generation.
    case complaining
  }

  /// The maximum number of disk writes per generation that one peer can cause by leaving and returning. The node waits
  /// for each write, and a Byzantine peer could leave and return forever.
  private static let maxWritesForPeer = 8

  package let id: NodeID
  private let configuration: ProtocolConfiguration
  private let peers: [NodeID]
  private let makeMachine: Factory
  private var state: CrossGenerationState
  private var agreement: GenerationAgreement
  private var stallTimeout: StallTimeout
  private var now = Duration.zero

  // These begin anew in each generation.
  private var machine: any TrainingMachine
  private var standing: Standing
  private var voting = Voting.dormant
  private var writesForPeer: [NodeID: Int] = [:]

  /// Wraps `machine`, which has not started, and was made with `start.state`.
  ///
  /// - Parameter newest: the node's newest checkpoint.
  package init(
    _ machine: some TrainingMachine, _ configuration: ProtocolConfiguration, start: Start, newest: Checkpoint? = nil,
    makeMachine: @escaping Factory
  ) {
    let id = machine.id
    self.id = id
    self.machine = machine
    self.configuration = configuration
    self.makeMachine = makeMachine
    peers = configuration.quorums.peers(of: id)
    state = start.state
    agreement = GenerationAgreement(of: id.role, from: state.durable.generations, in: configuration)
    stallTimeout = StallTimeout(configuration, highestStep: newest?.step ?? 0)
    standing =
      switch start {
      case .first: .intact
      case .unknown: .uncertain(witnesses: [])
      case .restart: .restarted
      }
  }

  package var checkpoints: [Checkpoint] { machine.checkpoints }

  package func holds(_ kind: VectorKind, of step: Int, by author: NodeID) -> Bool {
    machine.holds(kind, of: step, by: author)
  }

  package var keptVectors: [Message] { machine.keptVectors }

  /// - Invariant: the node says of generations only what it has promised on its disk.
  /// - Invariant: a node that claims a restart repeats its vote.
  package func checkInvariants() -> String? {
    if state.durable.generations != agreement.record {
      return "votes \(agreement.record), and has promised \(state.durable.generations)"
    }
    if standing == .restarted, voting == .dormant { return "claims a restart, and does not repeat its vote" }
    return agreement.checkInvariants() ?? machine.checkInvariants()
  }

  package mutating func handle(_ event: Event, at time: Duration) -> [Action] {
    now = time
    switch event {
    case .start:
      stallTimeout.restart(at: time)
      return (standing == .restarted ? announce() : []) + process(event)
    case .restored(let checkpoints):
      return resume(from: checkpoints)
    case .cannotSign:
      return claimRestart()
    case .received(.generation(let vote), let sender, _):
      return receive(vote, from: sender)
    case .received(let message, let sender, _):
      return showsLostRecord(message, from: sender)
        ? claimRestart() + process(event, of: sender) : process(event, of: sender)
    case .timer(.generation):
      return tick()
    case .reconnected(let peer):
      return (voting == .dormant ? [] : sendVote(to: [peer], isWaiting: true)) + process(event, of: peer)
    case .convicted(let peer):
      state.convicted.append(peer)
      return process(event)
    case .saved, .listed, .gradient, .classShares, .examples, .measured, .left, .timer, .overheard, .vouched:
      return process(event)
    }
  }

  /// Passes `event` to the machine, and follows its progress.
  private mutating func process(_ event: Event) -> [Action] {
    let previous = machine.progress
    let actions = machine.handle(event, at: now)
    let progress = machine.progress
    if case .uncertain = standing {
      for case .send(let message, _) in actions where message.committedStep != nil { standing = .intact }
    }
    var preceding: [Action] =
      switch progress.stage {
      case previous.stage, .training, .stopped: []
      // Without a claim no server would complain, and this generation would never end.
      case .unableToResume: claimRestart()
      case .completed: id.role == .server ? startWatching() : []
      }
    // Attackers can use up the grace periods of the first step. Its gather must not then count as a stall.
    if progress.resumedStep != previous.resumedStep || progress.hasGatheredFirstStep != previous.hasGatheredFirstStep {
      stallTimeout.restart(at: now)
    }
    if let step = progress.step, step != previous.step { stallTimeout.reach(step, at: now) }
    let hasProgressed = progress.step != previous.step || progress.resumedStep != previous.resumedStep
    if hasProgressed, voting == .complaining {
      voting = .watching
      preceding += sendVote(to: peers)
    }
    return preceding.isEmpty ? actions : preceding + actions
  }

  /// Passes an event to the machine by which `peer` may have left or returned.
  private mutating func process(_ event: Event, of peer: NodeID) -> [Action] {
    let actions = process(event)
    let step = machine.departure(of: peer)
    guard step != state.durable.departures[peer] else { return actions }
    state.durable.departures[peer] = step
    writesForPeer[peer, default: 0] += 1
    guard writesForPeer[peer, default: 0] <= Self.maxWritesForPeer else { return actions }
    return [.persistGenerations(state.durable)] + actions
  }

  private mutating func resume(from checkpoints: [Checkpoint]) -> [Action] {
    var inherited = state
    inherited.ruleMemory = machine.ruleMemory
    inherited.lastResult = machine.lastResult
    inherited.interruptedTime = stallTimeout.timeSinceLastStep(at: now)
    machine = makeMachine(checkpoints, inherited)
    if standing == .restarted { standing = .intact }
    voting = .dormant
    writesForPeer = [:]
    stallTimeout.restart(at: now)
    var actions = announce() + process(.start)
    for peer in state.convicted { actions += process(.convicted(peer)) }
    return actions
  }
}

// MARK: - Votes

extension GenerationMachine {
  private var tickMilliseconds: Int { 2 * configuration.settings.retryMilliseconds }

  private var timer: Action { .schedule(.generation, afterMilliseconds: tickMilliseconds) }

  private func sendVote(to receivers: [NodeID], isWaiting: Bool = false) -> [Action] {
    var vote = GenerationVote(
      agreement.record, isRestarted: standing == .restarted, isComplaining: voting == .complaining,
      isWaiting: isWaiting)
    vote.isLingering = hasStopped
    return receivers.isEmpty ? [] : [.send(.generation(vote), to: receivers)]
  }

  private mutating func startWatching() -> [Action] {
    guard voting == .dormant else { return [] }
    voting = .watching
    return [timer]
  }

  private mutating func announce() -> [Action] { sendVote(to: peers, isWaiting: true) + startWatching() }

  /// Whether a node without a record now knows from an honest peer that the run is under way. A Byzantine one alone
  /// could otherwise make it claim a restart, and so take the blame for a generation.
  private mutating func showsLostRecord(_ message: Message, from sender: NodeID) -> Bool {
    guard case .uncertain(var witnesses) = standing, message.vector != nil || message.subject != nil, message.step != 0
    else { return false }
    witnesses.insert(sender)
    standing = .uncertain(witnesses: witnesses)
    let group = sender.role == .server ? configuration.quorums.servers : configuration.quorums.workers
    return witnesses.count { $0.role == sender.role } > group.byzantine
  }

  private mutating func claimRestart() -> [Action] {
    guard standing != .restarted else { return [] }
    standing = .restarted
    return announce()
  }

  private mutating func receive(_ vote: GenerationVote, from sender: NodeID) -> [Action] {
    guard peers.contains(sender) else { return [.reject(from: sender, .unexpected)] }
    let hadWorkers = agreement.hasWorkers
    agreement.note(vote, from: sender, at: now)
    if !hadWorkers, agreement.hasWorkers { stallTimeout.restart(at: now) }
    return (vote.isWaiting ? sendVote(to: [sender]) : []) + startWatching() + decide()
  }

  /// Repeats the vote, since messages to a peer that is not connected are lost.
  private mutating func tick() -> [Action] {
    let lacksCertificate = id.role == .server && machine.progress.stage == .completed && stallTimeout.isOver(at: now)
    let claim = lacksCertificate ? claimRestart() : []
    let isStalled = now - stallTimeout.since >= .milliseconds(tickMilliseconds)
    let asksForWorkers = hasStopped && needsGeneration
    let concernsAll = isStalled && (standing == .restarted || voting == .complaining || asksForWorkers)
    let receivers = concernsAll ? peers : peers.filter(agreement.isBehind)
    return claim + sendVote(to: receivers, isWaiting: true) + [timer] + decide()
  }

  private var knowsOfRestart: Bool { standing == .restarted || agreement.hasRestartedPeer }

  private var hasStopped: Bool { machine.progress.stage == .stopped }

  /// Whether this server should complain. A stopped one does so only if enough workers have answered one of its last
  /// three votes. The others may have exited, and a new generation could not make a step without them.
  private var wantsToLeave: Bool {
    needsGeneration && (!hasStopped || agreement.hasWorkers(since: now - .milliseconds(3 * tickMilliseconds)))
  }

  private var needsGeneration: Bool {
    guard id.role == .server else { return false }
    if hasStopped {
      // A stopped server leaves only for the sake of an honest one. It does not follow other stopped servers, or they
      // would keep each other's complaints alive.
      let complaints = agreement.complaints(at: now, onlyTraining: true)
      return complaints > configuration.quorums.servers.byzantine && stallTimeout.isOver(at: now)
    }
    guard knowsOfRestart, agreement.hasWorkers else { return false }
    // If an honest server complains, a quorum of momentums may not help. Restarted servers cannot sign the next model.
    let hasHonestComplaint = agreement.complaints(at: now) > configuration.quorums.servers.byzantine
    return stallTimeout.isOver(at: now, grace: hasHonestComplaint ? nil : machine.progress.grace)
  }

  /// - Precondition: `voting` is not `dormant`.
  private mutating func decide() -> [Action] {
    let previous = agreement.record
    let previousVoting = voting
    voting = wantsToLeave ? .complaining : .watching
    agreement.update(isComplaining: voting == .complaining, at: now)
    let record = agreement.record
    if record == previous { return voting == previousVoting ? [] : sendVote(to: peers) }
    state.durable.generations = record
    guard record.entered > previous.entered else { return [.persistGenerations(state.durable)] + sendVote(to: peers) }
    stallTimeout.enterGeneration(at: now)
    let claimants = agreement.claimants(since: previous.entered) + (standing == .restarted ? [id] : [])
    return [
      .persistGenerations(state.durable),
      .enter(generation: record.entered, saving: machine.checkpoints, claimants: claimants.sorted()),
    ]
  }
}
