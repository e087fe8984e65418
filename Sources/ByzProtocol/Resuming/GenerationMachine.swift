/// Wraps a node's machine, so that the run continues however many nodes restart. The wrapped machine knows nothing of
/// generations.
///
/// A restart can leave a run without a quorum for good: a node signs nothing for steps that it may have signed before,
/// and servers that lost steps cannot serve the workers that are past them. The servers then agree on a new
/// *generation* (`GenerationAgreement`), in which every node starts over with a new machine and resumes from its
/// checkpoints (`Resumption`). Links drop the messages of other generations (`Session`).
///
/// A server complains if it has completed no step for a while (`Patience`), and any node has said that it was restarted
/// in this generation. A node says so until the generation ends: it cannot know whether the run will still miss what it
/// has lost. A run without restarts and attackers sends none of these messages.
///
/// `Documentation/concepts/recovery.md` has the argument.
public struct GenerationMachine: Machine {
  /// How a node's process began.
  public enum Start: Sendable {
    /// The node has not taken part in this run before.
    case first
    /// The node has no record of this run, but may have lost it.
    case unknown
    /// The node has taken part before.
    case restart(GenerationRecord)

    /// The generations with which the node starts.
    public var record: GenerationRecord { if case .restart(let record) = self { record } else { GenerationRecord() } }
  }

  public let id: NodeID
  private let configuration: ProtocolConfiguration
  private let peers: [NodeID]
  private let makeMachine: @Sendable ([Checkpoint]) -> any Machine
  private var machine: any Machine
  private var agreement: GenerationAgreement
  private var patience: Patience
  private var completion: Completion
  private var convicted: [NodeID] = []
  private var (isRestarted, isComplaining) = (false, false)
  /// Whether the node has no record, and has sent no vector yet. If the run is under way, it may have lost both.
  private var mayBeRestarted = false
  /// Whether the wrapped machine takes no further step.
  private var isLingering = false
  private var isTicking = false
  private var now = Duration.zero

  /// Wraps `machine`, which has not started.
  ///
  /// - Parameters:
  ///   - newest: the node's newest checkpoint. A server with that of the last step has completed the run before.
  ///   - makeMachine: makes the machine of a new generation, which resumes from the given checkpoints.
  public init(
    _ machine: some Machine, _ configuration: ProtocolConfiguration, start: Start, newest: Checkpoint? = nil,
    makeMachine: @escaping @Sendable ([Checkpoint]) -> any Machine
  ) {
    let id = machine.id
    self.id = id
    self.machine = machine
    self.configuration = configuration
    self.makeMachine = makeMachine
    peers = configuration.quorums.peers(of: id)
    agreement = GenerationAgreement(of: id.role, from: start.record, in: configuration)
    patience = Patience(configuration, highestStep: newest?.step ?? 0)
    completion = Completion(configuration)
    if let newest, newest.step == configuration.training.steps, id.role == .server { completion.checkpoints = [newest] }
    switch start {
    case .first: break
    case .unknown: mayBeRestarted = true
    case .restart: isRestarted = true
    }
  }

  public var checkpoints: [Checkpoint] {
    isLingering ? machine.checkpoints : completion.checkpoints ?? machine.checkpoints
  }

  public func holds(_ kind: VectorKind, of step: Int, by author: NodeID) -> Bool {
    machine.holds(kind, of: step, by: author)
  }

  public var keptVectors: [Message] { machine.keptVectors }

  public func checkInvariants() -> String? { machine.checkInvariants() }

  public mutating func handle(_ event: Event, at time: Duration) -> [Action] {
    now = time
    switch event {
    case .start:
      patience.restart(at: time)
      let timer = completion.checkpoints == nil ? [] : [completion.timer]
      return (isRestarted ? announce() : []) + timer + process(event)
    case .restored(let checkpoints):
      return resume(from: checkpoints)
    case .cannotSign:
      return noteRestart()
    case .received(.generation(let vote), let sender, _):
      return receive(vote, from: sender)
    case .received(let message, let sender, _):
      if message.isFarewell, peers.contains(sender) { completion.note(sender) }
      let isUnderWay = mayBeRestarted && message.vector != nil && message.step != 0
      return (isUnderWay ? noteRestart() : []) + process(event)
    case .timer(.generation):
      return tick()
    case .timer(.linger) where completion.checkpoints != nil:
      // Steps that are repeated may be slow.
      if isNeeded, !(isLingering || patience.isOver(at: time)) || !completion.givesUp() { return [completion.timer] }
      return isLingering ? process(event) : finishWithEarlierResult()
    case .reconnected(let peer):
      return (isTicking ? sendVote(to: [peer], isWaiting: true) : []) + process(event)
    case .convicted(let peer):
      convicted.append(peer)
      return process(event)
    case .gradient, .left, .ignoresWork, .timer, .overheard:
      return process(event)
    }
  }

  /// Passes `event` to the machine, and follows its progress.
  private mutating func process(_ event: Event) -> [Action] {
    let actions = machine.handle(event, at: now)
    var (hasProgressed, preceding) = (false, [Action]())
    for action in actions {
      switch action {
      case .report(.updated(let step, _, _, _, _)), .report(.adopted(let step, _, _)),
        .report(.estimated(let step, _, _, _, _)):
        patience.reach(step, at: now)
        hasProgressed = true
      case .report(.resumed):
        patience.restart(at: now)
        hasProgressed = true
      case .send(.vector(let kind, _, _), _) where kind != .checkpoint:
        mayBeRestarted = false
      case .send(let message, _) where message.isFarewell && !isLingering:
        isLingering = true
        if hasReachedLastStep(in: actions) { preceding = complete() }
      default: break
      }
    }
    if hasProgressed { completion.noteProgress() }
    if hasProgressed, isComplaining {
      isComplaining = false
      preceding += sendVote(to: peers)
    }
    return preceding.isEmpty ? actions : preceding + actions
  }
}

// MARK: - The end of the run

extension GenerationMachine {
  /// Others end when a server says that it is done, so its model must be on its disk by then.
  private mutating func complete() -> [Action] {
    let last = Array(machine.checkpoints.suffix(1))
    completion.checkpoints = last
    completion.note(id)
    return id.role == .server ? last.map { .save($0) } : []
  }

  /// Whether others may still need this node, which has completed the run.
  private var isNeeded: Bool { !completion.hasServers || mayLackFinalModels }

  /// Whether restarted servers may be unable to sign the final model, which workers need.
  private var mayLackFinalModels: Bool {
    id.role == .server && completion.checkpoints != nil && completion.hasWaitingLoop && (!isLingering || knowsOfRestart)
  }

  private func hasReachedLastStep(in actions: [Action]) -> Bool {
    if id.role == .worker, configuration.hasOwnLoops {
      return actions.contains { if case .notify(.finalModel) = $0 { true } else { false } }
    }
    return machine.checkpoints.last?.step == configuration.training.steps
  }

  /// Ends a node that completed the run in an earlier generation or process.
  private func finishWithEarlierResult() -> [Action] {
    guard let last = completion.checkpoints?.last, let model = last.model else { return [.finish] }
    return [.report(.resumed(step: last.step, parameters: model)), .finish]
  }
}

// MARK: - Votes

extension GenerationMachine {
  private var tickMilliseconds: Int { 2 * configuration.settings.retryMilliseconds }

  private func sendVote(to receivers: [NodeID], isWaiting: Bool = false) -> [Action] {
    let vote = GenerationVote(
      agreement.record, isRestarted: isRestarted, isComplaining: isComplaining, isWaiting: isWaiting)
    return receivers.isEmpty ? [] : [.send(.generation(vote), to: receivers)]
  }

  private mutating func startTicking() -> [Action] {
    defer { isTicking = true }
    return isTicking ? [] : [.schedule(.generation, afterMilliseconds: tickMilliseconds)]
  }

  private mutating func announce() -> [Action] { sendVote(to: peers, isWaiting: true) + startTicking() }

  private mutating func noteRestart() -> [Action] {
    defer { mayBeRestarted = false }
    guard !isRestarted else { return [] }
    isRestarted = true
    return announce()
  }

  private mutating func receive(_ vote: GenerationVote, from sender: NodeID) -> [Action] {
    guard peers.contains(sender) else { return [.reject(from: sender, .unexpected)] }
    let hadWorkers = agreement.hasWorkers
    agreement.note(vote, from: sender, at: now)
    if !hadWorkers, agreement.hasWorkers { patience.restart(at: now) }
    return (vote.isWaiting ? sendVote(to: [sender]) : []) + startTicking() + decide()
  }

  /// Repeats the vote, since messages to a peer that is not connected are lost.
  private mutating func tick() -> [Action] {
    isTicking = false
    let isStalled = now - patience.since >= .milliseconds(tickMilliseconds)
    let receivers = isStalled && (isRestarted || isComplaining) ? peers : peers.filter(agreement.isBehind)
    return sendVote(to: receivers, isWaiting: true) + startTicking() + decide()
  }

  private var knowsOfRestart: Bool { isRestarted || agreement.hasRestartedPeer }

  private var wantsToLeave: Bool {
    guard id.role == .server else { return false }
    // A server that takes no further step leaves only for the sake of an honest node.
    if isLingering, agreement.complaints(at: now) > configuration.quorums.servers.byzantine { return true }
    return (!isLingering || mayLackFinalModels) && knowsOfRestart && agreement.hasWorkers && patience.isOver(at: now)
  }

  private mutating func decide() -> [Action] {
    let (previous, wasComplaining) = (agreement.record, isComplaining)
    isComplaining = wantsToLeave
    agreement.update(isComplaining: isComplaining, at: now)
    let record = agreement.record
    if record == previous { return isComplaining == wasComplaining ? [] : sendVote(to: peers) }
    guard record.entered > previous.entered else { return [.promise(record)] + sendVote(to: peers) }
    return [.promise(record), .enter(generation: record.entered, saving: machine.checkpoints)]
  }

  private mutating func resume(from checkpoints: [Checkpoint]) -> [Action] {
    machine = makeMachine(checkpoints)
    (isRestarted, isComplaining, isLingering, isTicking) = (false, false, false, false)
    patience.enterGeneration(at: now)
    var actions = announce() + (completion.checkpoints == nil ? [] : [completion.timer]) + process(.start)
    for peer in convicted { actions += process(.convicted(peer)) }
    return actions
  }
}
