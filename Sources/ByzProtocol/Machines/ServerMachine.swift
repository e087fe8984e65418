import ByzAggregation
import ByzNumerics

/// The state machine of a server: aggregate a quorum of momentums, and update the model. After every T steps, gather:
/// take the `widenedMedian` of a quorum of servers' models (Distributed Median Contraction).
///
/// By default, the servers first agree on which momentums and models they use (`ServerMachine+Agreeing.swift`).
///
/// In a synchronous run, it waits up to Delta for all workers, or in a gather for all servers, and sends its model only
/// to the workers whose turn it is.
///
/// Source: El-Mhamdi et al., PODC 2020 (arXiv 1905.03853), section 3.2.
public struct ServerMachine: Machine {
  enum Phase {
    /// Finds out after a restart where the others are, or which checkpoint all can resume from.
    case resuming
    /// Scatter: waits for momentums of `step`.
    case collecting
    /// Gather: the update of `step` gave `own`; waits for the other servers' models.
    case gathering(own: Vector)
    /// The last step is reached, or too many peers have left. Others may still need this server's vectors.
    case lingering
    case diverged
  }

  public let id: NodeID
  let configuration: ProtocolConfiguration
  let workers: [NodeID]
  let others: [NodeID]
  var phase = Phase.collecting
  /// t, the number of updates made; never decreases.
  var step = 0
  var model: Vector
  var wait: QuorumWait
  var momentums: QuorumCollector
  var gatherModels: QuorumCollector
  var service: ModelService
  var catchUp: CatchUp
  var now = Duration.zero
  var waitPolicy: WaitPolicy
  private var lockstep: Lockstep?
  /// Nil unless the servers agree on their inputs.
  var agreement: InputRounds?
  /// The inputs of the last update, for the next report; nil if the model was adopted.
  var aggregated: (contributors: [NodeID], selected: [NodeID], sample: AggregationSample?)?
  var arrivals: ArrivalCounter
  /// The workers that have sent anything: during step 0, and later until they are a quorum.
  private var heardWorkers: Set<NodeID> = []
  private var heardQuorumAt: Duration?
  public internal(set) var ruleMemory: RuleMemory
  /// The momentum of the aggregates, if servers have it. Gathers align models, but not these momentums.
  var recursion: MomentumRecursion
  /// The checkpoints of those of the last R steps that the server has not skipped, oldest first.
  private var recentCheckpoints: [Checkpoint] = []
  var resumption: Resumption
  var lingering: Lingering
  var departures: Departures
  /// The last step in which this server has reported a stall.
  var stalledStep: Int?

  /// A new or restarted server.
  ///
  /// - Parameters:
  ///   - index: its number among the servers, from 0.
  ///   - configuration: the run.
  ///   - model: theta_0, which is equal on all honest nodes. A server with `checkpoints` does not use it.
  ///   - checkpoints: the saved checkpoints of a restarted server; nil at the start of a run, or if it lost them.
  ///   - state: what it knows from earlier generations and processes.
  public init(
    _ index: Int, _ configuration: ProtocolConfiguration, model: Vector, resuming checkpoints: [Checkpoint]? = nil,
    inheriting state: LastingState = LastingState()
  ) {
    precondition(model.count == configuration.dimension, "theta_0 must have d elements")
    id = .server(index)
    self.configuration = configuration
    self.model = model
    workers = configuration.quorums.workerIDs
    others = configuration.quorums.serverIDs.filter { $0.index != index }
    waitPolicy = WaitPolicy(configuration)
    if configuration.keepsLockstep { lockstep = Lockstep(with: others, configuration) }
    wait = waitPolicy.wait(for: .momentum, step: 0)
    momentums = QuorumCollector(of: .momentum, by: workers, wanting: 0, in: configuration)
    arrivals = ArrivalCounter(workers: configuration.quorums.workers)
    gatherModels = QuorumCollector(
      of: .gatherModel, by: others, wanting: configuration.nextGather(from: 0), in: configuration)
    service = ModelService(configuration)
    catchUp = CatchUp(configuration)
    recursion = MomentumRecursion(configuration.training, at: .server)
    lingering = Lingering(for: others + workers)
    for peer in state.durable.departures.keys { _ = lingering.release(peer) }
    departures = Departures(configuration.quorums, inheriting: state.durable)
    agreement = InputRounds(of: id, configuration)
    // Restarted servers have lost their memories, and agreeing ones need equal ones.
    ruleMemory = agreement == nil ? state.ruleMemory : RuleMemory()
    if checkpoints == nil { recentCheckpoints = [Checkpoint(step: 0, model: model)] } else { phase = .resuming }
    resumption = Resumption(from: checkpoints ?? recentCheckpoints, in: configuration)
  }

  public var checkpoints: [Checkpoint] {
    // For a step that the server skipped, only the model exists.
    let skipped = service.models.vectors(from: 0).filter { kept in !recentCheckpoints.contains { $0.step == kept.step }
    }
    return (recentCheckpoints + skipped.map { Checkpoint(step: $0.step, model: $0.vector) }).sorted {
      $0.step < $1.step
    }
  }

  public var keptVectors: [Message] { (resumption.fetchedQuorum(at: id) ?? catchUp.keptQuorum).forwarded }

  public func holds(_ kind: VectorKind, of step: Int, by author: NodeID) -> Bool {
    if catchUp.keptQuorum.holds(kind, step, from: author) { return true }
    return switch kind {
    case .momentum: momentums.inbox.holds(step, from: author)
    case .gatherModel: gatherModels.inbox.hasAnswer(step, from: author)
    case .model: catchUp.models.holds(step, from: author)
    case .checkpoint: resumption.fetched.holds(step, from: author)
    }
  }

  /// - Invariant: while it collects, the server wants momentums of its step, and keeps its model of that step.
  /// - Invariant: while it gathers, it wants models of this gather, and momentums of the next step.
  public func checkInvariants() -> String? {
    switch phase {
    case .collecting:
      if momentums.wanted != step { return "is at step \(step) and collects momentums of step \(momentums.wanted)" }
      if service.models[step] == nil { return "is at step \(step) and does not keep its model" }
      if gatherModels.wanted != configuration.nextGather(from: step) {
        return "is at step \(step) and expects a gather after step \(gatherModels.wanted)"
      }
    case .gathering:
      if (momentums.wanted, gatherModels.wanted) != (step + 1, step) {
        return "gathers after step \(step) and wants momentums \(momentums.wanted) and models \(gatherModels.wanted)"
      }
    case .resuming, .lingering, .diverged: break
    }
    return momentums.inbox.checkInvariants() ?? gatherModels.inbox.checkInvariants() ?? resumption.checkInvariants()
      ?? agreement?.checkInvariants()
  }

  public mutating func handle(_ event: Event, at time: Duration) -> [Action] {
    now = time
    if case .reconnected(let peer) = event { noteReturn(of: peer) }
    if lingering.isOver { return [] }
    switch (phase, event) {
    case (.diverged, _):
      return []
    case (.collecting, .start):
      return scatter()
    case (.resuming, .start):
      return startResuming()
    case (_, .received(let message, let sender, _)):
      if let rejection = configuration.rejection(of: message, from: sender, to: id) {
        return [.reject(from: sender, rejection)]
      }
      if sender.role == .worker, step == 0 || isCutOffFromWorkers {
        heardWorkers.insert(sender)
        if heardQuorumAt == nil, !isCutOffFromWorkers { heardQuorumAt = now }
      }
      if departures.hear(message, from: sender) { noteReturn(of: sender) }
      return receive(message, from: sender)
    case (_, .saved(let checkpoint)):
      return claim(checkpoint)
    case (_, .timer(.inputs(let instance, let ended))):
      return (agreement?.end(ended, of: instance, at: now) ?? []) + advance()
    case (.collecting, .timer(wait.retryTimer)), (.gathering, .timer(wait.retryTimer)):
      return retry()
    case (.resuming, .timer(.resume)), (.collecting, .timer(.resume)), (.gathering, .timer(.resume)):
      return retryResuming()
    case (.collecting, .timer(let timer)), (.gathering, .timer(let timer)):
      wait.end(timer)
      lockstep?.end(timer)
      return advance()
    case (.lingering, .timer(.linger)):
      return lingering.end()
    case (.collecting, .reconnected(let peer)), (.gathering, .reconnected(let peer)):
      // Earlier messages may be lost.
      return (missing.contains(peer) ? ask([peer]) : [])
        + (resumption.isReady && peer.role == .server ? sendVote(to: [peer]) : [])
        + (peer.role == .server ? agreement?.ask([peer]) ?? [] : [])
    case (.resuming, .reconnected(let peer)):
      return peer.role == .server ? negotiateResumption(with: peer) : []
    case (.lingering, .reconnected(let peer)):
      return lingering.resendDone(to: peer)
    case (_, .convicted(let peer)):
      return exclude(peer)
    // Timers whose wait is over, and events for workers or faulty nodes.
    case (_, .timer), (_, .gradient), (_, .left), (_, .ignoresWork), (_, .start), (_, .overheard), (_, .restored),
      (_, .cannotSign):
      return []
    }
  }

  /// Stops waiting for a convicted peer, and rejects its later momentums and gather models. Its forwarded models still
  /// count, because the forwarding nodes may not know of the conviction.
  private mutating func exclude(_ peer: NodeID) -> [Action] {
    momentums.exclude(peer)
    gatherModels.exclude(peer)
    lockstep?.exclude(peer)
    return (agreement?.exclude(peer, at: now) ?? []) + advance() + lingering.release(peer)
  }

  private mutating func receive(_ message: Message, from sender: NodeID) -> [Action] {
    switch message {
    case .vector(.momentum, _, _) where momentums.convicted.contains(sender),
      .vector(.gatherModel, _, _) where gatherModels.convicted.contains(sender),
      .digest where gatherModels.convicted.contains(sender):
      return [.reject(from: sender, .convicted)]
    case .vector(.momentum, let step, let momentum):
      return receive(momentum: momentum, of: step, from: sender)
    case .vector(.gatherModel, let step, let model):
      return receive(gatherModel: model, of: step, from: sender)
    case .vector(.checkpoint, let step, let model):
      return receive(checkpoint: model, of: step, from: sender)
    case .vector(.model, let step, let model):
      return receive(model: model, of: step, from: sender)
    case .request(.gatherModel, let step):
      return serve(sender, gatherModelOf: step)
    case .request(.checkpoint, let step):
      return serve(sender, checkpointOf: step)
    case .request(.momentum, let step):
      lockstep?.note(sender, reached: step)
      return advance()
    case .request(.model, let step):
      return sender.role == .server
        ? serve(sender, historyFrom: step) : serve(sender, modelFrom: step, exactly: true)
    case .ballot(let ballot):
      return (agreement?.receive(ballot, from: sender, at: now) ?? []) + advance()
    case .input(let instance, let vector, let author):
      if let rejection = agreement?.take(vector, of: author, in: instance) { return [.reject(from: sender, rejection)] }
      return advance()
    case .digest(_, let step, let hash):
      if let rejection = gatherModels.inbox.take(name: hash, step: step, from: sender) {
        return [.reject(from: sender, rejection)]
      }
      return resolveGatherModels() + advance()
    case .counts, .arrival, .forwarded, .statements, .generation:
      // `rejection` drops counts and arrivals, which only workers get. The wrappers handle the rest.
      return []
    case .resumption(let vote):
      return receive(vote, from: sender)
    case .left(let step):
      departures.note(sender, leftAt: step)
      return lingering.release(sender) + advance()
    case .done:
      return lingering.release(sender)
    }
  }

  private mutating func receive(momentum: Vector, of step: Int, from sender: NodeID) -> [Action] {
    noteReturn(of: sender, at: step)
    waitPolicy.vectorArrived(.momentum, step: step, during: wait)
    let isQuorumComplete =
      step == self.step && momentums.inbox.count(of: step) >= momentums.quorum(of: step, after: departures)
    let rejection = momentums.inbox.take(momentum, step: step, from: sender)
    if rejection == nil || rejection == .late {
      arrivals.receive(step, from: sender, at: now, isQuorumComplete: isQuorumComplete)
    }
    switch rejection {
    case .late:
      // This momentum is too late to count, but it still requests a model.
      return [.reject(from: sender, .late)] + serve(sender, modelFrom: step + 1, exactly: false)
    case let rejection?:
      return [.reject(from: sender, rejection)]
    case nil:
      return offer(momentum, as: .momentum, of: step, by: sender) + serve(sender, whatFollows: step) + advance()
    }
  }

  private mutating func receive(gatherModel: Vector, of step: Int, from sender: NodeID) -> [Action] {
    waitPolicy.vectorArrived(.gatherModel, step: step, during: wait)
    switch gatherModels.inbox.take(gatherModel, step: step, from: sender) {
    case .late where isMissing(gatherModelOf: step):
      return receive(missedGatherModel: gatherModel, of: step, from: sender)
    case let rejection?:
      return [.reject(from: sender, rejection)]
    case nil:
      return offer(gatherModel, as: .gatherModel, of: step, by: sender) + resolveGatherModels() + advance()
    }
  }
}

// MARK: - Scatter

extension ServerMachine {
  private mutating func scatter() -> [Action] {
    phase = .collecting
    // A server without workers only adopts models, once it is late. If these waits counted as step times, they would
    // keep doubling.
    waitPolicy.beginStep(at: now, timingLastStep: !isCutOffFromWorkers)
    arrivals.begin(step, at: now)
    forgetOld()
    let (answers, receivers) = service.publish(model, of: step)
    for worker in receivers { arrivals.modelSent(of: step, to: worker, at: now) }
    return answers + awaitQuorum(of: .momentum) + announceStep() + (lockstep?.begin(step) ?? []) + advance()
  }

  /// Where steps are slow, workers that get neither this server's model nor its digest learn from a request that it has
  /// reached `step`.
  private func announceStep() -> [Action] {
    guard configuration.training.mode.isSynchronous, waitPolicy.mayStepsSeemSlow else { return [] }
    return ask(missing.filter { configuration.reply(of: id.index, to: $0.index, at: step) == .nothing })
  }

  private mutating func forgetOld() {
    service.retain(oldestKept...step, servingCheckpointsOf: resumption.alwaysServed)
    catchUp.forget(before: oldestKept)
  }

  private var isCutOffFromWorkers: Bool { heardWorkers.count < momentums.quorum(of: step) }

  var oldestKept: Int { step - configuration.settings.retainedSteps + 1 }

  private mutating func awaitQuorum(of kind: VectorKind) -> [Action] {
    wait = waitPolicy.wait(for: kind, step: step)
    wait.startedAt = now
    return [waitPolicy.scheduleRetry(of: wait, at: now)] + enterAgreement()
  }

  /// Continues if the awaited vectors have arrived.
  ///
  /// This runs for every vector, so it calls no computed property of the machine: the compiler would copy the whole
  /// machine for each.
  private mutating func advance() -> [Action] {
    let grace: [Action]?
    switch phase {
    case .collecting:
      let hasQuorum = momentums.inbox.count(of: step) >= momentums.quorum(of: step, after: departures)
      if !hasQuorum, agreement?.isUnderWay(InputInstance(.momentum, step: step)) != true, let stop = stopIfDeserted() {
        return stop
      }
      grace = hasQuorum ? awaitOtherMomentums() : askIfBehind()
    case .gathering:
      let hasQuorum = gatherModels.inbox.count(of: step) >= gatherModels.quorum(of: step)
      grace =
        hasQuorum
        ? awaitOthers(than: gatherModels.inbox.senders(of: step), by: gatherModels.failureDetector) : askIfBehind()
    case .resuming, .lingering, .diverged:
      return []
    }
    return advanceByAgreement(during: grace) ?? grace ?? proceed(with: ownInputs())
  }

  /// Nil if the grace period is over.
  private mutating func awaitOtherMomentums() -> [Action]? {
    if let actions = lockstep?.hold(grace: wait.fixGrace(at: now)) { return actions }
    var present = momentums.inbox.senders(of: step) + momentums.absent(at: step, after: departures)
    if step == 0 { present += workersThatMissedTheStart() }
    return awaitOthers(than: present, by: momentums.failureDetector)
  }

  private mutating func awaitOthers(than present: [NodeID], by failureDetector: FailureDetector) -> [Action]? {
    if wait.isGraceOpen, agreement?.hasDispute(before: InputInstance(wait.kind, step: step)) == true {
      wait.fixGrace(at: now, prolongedBy: configuration.disputeMilliseconds)
    }
    return wait.awaitOthers(than: present, by: failureDetector, at: now)
  }

  /// The vectors that have arrived for this step or gather.
  mutating func ownInputs() -> StepInputs {
    guard case .gathering(let own) = phase else {
      return StepInputs(vectors: momentums.inbox.vectors(of: step), convicted: momentums.missingConvicted(at: step))
    }
    return StepInputs(vectors: (gatherModels.inbox.vectors(of: step) + [(id, own)]).sorted { $0.sender < $1.sender })
  }

  mutating func proceed(with inputs: StepInputs) -> [Action] {
    if case .gathering(let own) = phase { contract(own, with: inputs) } else { update(with: inputs) }
  }

  /// The workers that have sent nothing within the grace period of the start, counted from when a quorum had.
  ///
  /// If a site never comes, workers first wait that long for its servers. Its workers must not cost that time again.
  /// A worker that has asked for the model keeps the whole period for its gradient, so a server that withholds its
  /// model cannot keep slower workers out of the first step. Synchronous servers must all wait equally long.
  private mutating func workersThatMissedTheStart() -> [NodeID] {
    let unheard = Set(workers).subtracting(heardWorkers)
    guard !configuration.training.mode.isSynchronous, !unheard.isEmpty, let heardQuorumAt else { return [] }
    let left = configuration.startGraceMilliseconds - Int((now - heardQuorumAt) / .milliseconds(1))
    return wait.isPastDeadline(in: left) ? Array(unheard) : []
  }

  var awaited: QuorumCollector? {
    switch phase {
    case .collecting: momentums
    case .gathering: gatherModels
    case .resuming, .lingering, .diverged: nil
    }
  }

  private mutating func update(with stepInputs: StepInputs) -> [Action] {
    let inputs = stepInputs.vectors
    let contributors = inputs.map(\.sender)
    waitPolicy.close(wait)
    let statistics = configuration.statistics
    let vectors = inputs.map { $0.vector.dropLast(statistics) }
    let tolerated = configuration.quorums.tolerance(of: inputs.count, besides: stepInputs.convicted)
    let round = configuration.round(at: step, of: contributors)
    let aggregate = configuration.rule.aggregate(vectors, tolerating: tolerated, in: round, updating: &ruleMemory)
    let sample =
      Report.includesNoise(of: step + 1)
      ? AggregationSample(
        of: vectors, tolerating: tolerated, aggregate: aggregate.vector, weights: ruleMemory.state?.senderWeights ?? [])
      : nil
    let selected = aggregate.selected.map { contributors[$0] }
    aggregated = (contributors, selected, sample)
    let present = momentums.inbox.senders(of: step)
    for fetched in contributors where !present.contains(fetched) {
      arrivals.receive(step, from: fetched, at: now, isQuorumComplete: true)
    }
    arrivals.aggregate(step, contributors, selected: selected, at: now)
    momentums.failureDetector.record(present: present) { [arrivals] in arrivals.arrival(of: $0).timing == .early }
    let rate = Float(configuration.training.rate(at: step))
    let direction = recursion.update(gradient: aggregate.vector)
    var updated = model.dropLast(statistics).adding(-rate, times: direction)
    if statistics > 0 {
      updated = updated.joined(with: coordinatewiseMedian(of: inputs.map { $0.vector.suffix(statistics) }))
    }
    guard updated.isFinite else {
      phase = .diverged
      return [.diverge(step: step)]
    }
    return resumption.takeWarning(atUpdateOf: step) + sendArrivals()
      + (configuration.gathers(after: step) ? gather(updated) : [report(updated)] + move(to: step + 1, with: updated))
  }

  private func sendArrivals() -> [Action] {
    guard configuration.adaptsWork(taking: arrivals.quorumTime) else { return [] }
    return workers.map { .send(.arrival(arrivals.arrival(of: $0)), to: [$0]) }
  }

  private func report(_ result: Vector, gatheredFrom servers: [NodeID] = []) -> Action {
    guard let aggregated else {
      return .report(.adopted(step: step + 1, parameters: result, contributors: servers))
    }
    return .report(
      .updated(
        step: step + 1, parameters: result, contributors: aggregated.contributors, selected: aggregated.selected,
        sample: aggregated.sample))
  }

  mutating func move(to step: Int, with model: Vector) -> [Action] {
    let model = configuration.sharedModel(model).lasting
    self.step = step
    self.model = model
    aggregated?.sample = nil
    let checkpoint = Checkpoint(step: step, model: model, momentum: recursion.state, aggregate: ruleMemory.saved)
    recentCheckpoints = recentCheckpoints.filter { $0.step >= oldestKept && $0.step < step } + [checkpoint]
    resumption.discard(upTo: step)
    momentums.inbox.want(step)
    gatherModels.inbox.want(configuration.nextGather(from: step))
    if step == configuration.training.steps { return sendCounts() + linger() }
    return sendCounts() + (configuration.saves(at: step) ? [.save(checkpoint)] : []) + scatter()
  }

  private mutating func linger() -> [Action] {
    phase = .lingering
    forgetOld()
    return sendFinalModel() + lingering.begin(forMilliseconds: waitPolicy.lingerMilliseconds)
  }

  /// Workers get the final model without a request: a slow one may ask only after this server has ended.
  private mutating func sendFinalModel() -> [Action] {
    service.models.keep(model, of: step)
    let receivers = workers.filter { departures.of(.worker)[$0] == nil }
    return service.send(model, of: step, to: receivers)
  }

  private func sendCounts() -> [Action] {
    guard configuration.sendsCounts(at: step), let counts = arrivals.counts else { return [] }
    return (configuration.recordsCounts(at: step) ? [.report(.counted(step: step, counts))] : [])
      + workers.compactMap { worker in counts[worker].map { .send(.counts($0), to: [worker]) } }
  }

  mutating func resume(from checkpoint: Checkpoint, _ model: Vector) -> [Action] {
    recursion = MomentumRecursion(configuration.training, at: .server, state: checkpoint.momentum)
    // The rule's other state stays, like that of a server that catches up.
    ruleMemory.saved = checkpoint.aggregate
    aggregated = nil
    if let signed = resumption.signedCheckpoints(of: checkpoint.step, at: id) { catchUp.keptQuorum = signed }
    let warning = resumption.noteResuming(from: checkpoint.step)
    return [.report(.resumed(step: checkpoint.step, parameters: model))] + warning
      + move(to: checkpoint.step, with: model)
  }
}

// MARK: - Gather

extension ServerMachine {
  mutating func gather(_ updated: Vector) -> [Action] {
    let updated = configuration.sharedModel(updated).lasting
    phase = .gathering(own: updated)
    // The momentums of this step are no longer needed.
    momentums.inbox.want(step + 1)
    service.gatherModels.keep(updated, of: step)
    let sending: [Action] =
      configuration.namesModels
      ? [
        .report(.inputs(step: step, .named(updated))),
        .send(.digest(.gatherModel, step: step, updated.hash), to: others),
      ]
      : [.send(.vector(.gatherModel, step: step, updated), to: others)]
    let waiting = awaitQuorum(of: .gatherModel)
    if agreement == nil { return sending + waiting + advance() }
    // The hash of the memory leaves first, so that each server which has the model has that, too.
    let own = announceMemory() + sending + offer(updated, as: .gatherModel, of: step, by: id)
    return waiting + own + resolveGatherModels() + advance()
  }

  /// Distributed Median Contraction: in every coordinate, an honest server's result is between the smallest and the
  /// largest honest input (El-Mhamdi et al., PODC 2020, section 4).
  private mutating func contract(_ own: Vector, with inputs: StepInputs) -> [Action] {
    let ordered = inputs.vectors
    gatherModels.failureDetector.record(present: gatherModels.inbox.senders(of: step))
    waitPolicy.close(wait)
    let models = ordered.map(\.vector)
    let median =
      finalMajority(of: models)
      ?? widenedMedian(
        of: models, tolerating: configuration.quorums.servers.byzantine, threads: configuration.threads())
    ruleMemory.noteGather(gatherMove(from: own, to: median))
    return clearMemory(ifNeededBy: inputs.memories) + [report(median, gatheredFrom: ordered.map(\.sender))]
      + move(to: step + 1, with: median)
  }

  /// Nil with momentum at the server, where an aggregate does not move the model by the rate.
  private func gatherMove(from own: Vector, to median: Vector) -> GatherMove? {
    guard configuration.training.momentum?.location != .server else { return nil }
    let statistics = configuration.statistics
    return GatherMove(
      from: own.dropLast(statistics), to: median.dropLast(statistics), rate: configuration.training.rate(at: step))
  }
}
