import ByzAggregation
import ByzNumerics

/// The state machine of a worker: get a model, compute the gradient at it, and send the momentum to all servers.
///
/// The model is the coordinate-wise median of a quorum of servers' models. With agreement on inputs, most servers send
/// only a hash, which the worker matches with another server's model. In a synchronous run, the worker uses a single
/// server's model if the filters accept it (`WorkerMachine+Pulling.swift`). It completes the run only when it
/// has the final model, the one after the last step. In a run with certificates, `Ending` decides on that.
///
/// Source: El-Mhamdi et al., PODC 2020 (arXiv 1905.03853), section 3.2, Scatter; momentum at the worker after El-Mhamdi
/// et al., ICLR 2021.
package struct WorkerMachine: TrainingMachine {
  enum Phase {
    /// Waits for a quorum of models of step `models.wanted` or a newer one.
    case collecting
    /// Waits for one server's model of step `models.wanted`.
    case pulling(PullAttempt)
    case computing(Candidate)
    /// The worker takes no further step. Servers may still request its last momentums.
    case lingering
    case diverged
  }

  /// Parameters at which the worker may compute its gradient.
  struct Candidate {
    let step: Int
    let parameters: Vector
    let contributors: [NodeID]
    /// The distances of the contributors' models from `parameters`; empty if not measured.
    var distances: [Double] = []
    let source: ModelSource
    /// The pull that returned the model; nil for a median.
    var pull: PullAttempt?
  }

  package let id: NodeID
  let configuration: ProtocolConfiguration
  let servers: [NodeID]
  var phase = Phase.collecting
  /// Collects the servers' models. During a gradient computation it collects for the next step, or for the same one if
  /// a filter may still reject the candidate.
  var models: QuorumCollector
  var chains: IncrementChains
  var standIns: StandIns
  var wait: QuorumWait
  var waitPolicy: WaitPolicy
  /// How much the worker computes in each step.
  let work: WorkSize
  /// Detects failed servers from this worker's pulls alone. Other workers pull from a server in different steps.
  var pullFailureDetector: FailureDetector
  /// The servers whose model was missing when the worker last waited for it.
  var absentees: Set<NodeID> = []
  var estimator: MomentumEstimator
  /// The weight that the worker sends with its momentum if the rule is `fedavg`, usually its number of examples.
  private(set) var weight: Float = 1
  var divergence: DivergenceDetector
  /// The saved checkpoints that are still ahead of the worker, kept because the servers may jump to their steps.
  var saved: [Checkpoint]
  package internal(set) var progress = TrainingProgress()
  var nextStep: Int { progress.step.map { $0 + 1 } ?? 0 }
  var momentums: Retention
  package internal(set) var lastResult: WorkerResult?
  /// In a signed run, the inputs of the last median, which the worker forwards to lagging servers.
  var keptQuorum = KeptQuorum()
  var replies: ReplyThrottle
  var now = Duration.zero
  var computingSince = Duration.zero
  private var departures: Departures
  var filters: PullFilters
  private var reference: ReferenceTracker
  private var equalWork = EqualWork()
  private var counts: [NodeID: MomentumCounts] = [:]
  /// `MomentumCounts.steps` in the last report.
  private var countedSteps = 0
  /// The newest step that each server is known to have reached, from its requests for momentums.
  var reached: [NodeID: Int] = [:]

  /// Creates a worker. It learns the current step from the servers.
  ///
  /// - Parameters:
  ///   - index: its number among the workers, from 0.
  ///   - configuration: the run's protocol settings.
  ///   - checkpoints: the saved checkpoints of a restarted worker.
  ///   - workShare: the fraction of a step's full work that it does, above 0 and at most 1.
  ///   - state: what it knows from earlier generations.
  package init(
    _ index: Int, _ configuration: ProtocolConfiguration, resuming checkpoints: [Checkpoint] = [],
    workShare: Double = 1, inheriting state: CrossGenerationState = CrossGenerationState()
  ) {
    lastResult = state.lastResult
    id = .worker(index)
    saved = checkpoints
    self.configuration = configuration
    servers = configuration.quorums.serverIDs
    models = QuorumCollector(of: .model, by: servers, wanting: 0, in: configuration)
    chains = IncrementChains(configuration)
    standIns = StandIns(of: id, in: configuration)
    waitPolicy = WaitPolicy(configuration)
    work = configuration.work.reduced(to: workShare)
    wait = waitPolicy.wait(for: .model, step: 0)
    pullFailureDetector = models.failureDetector
    estimator = MomentumEstimator(configuration.training, statistics: configuration.statistics)
    divergence = DivergenceDetector(steps: configuration.training.steps)
    momentums = Retention(steps: configuration.settings.retainedSteps)
    replies = ReplyThrottle(
      configuration.settings, dimension: configuration.dimension, precision: configuration.training.precision)
    departures = Departures(configuration.quorums)
    filters = PullFilters(configuration)
    reference = ReferenceTracker(configuration)
  }

  package var checkpoints: [Checkpoint] {
    nextStep == 0 ? [] : [Checkpoint(step: nextStep, momentum: estimator.state)]
  }

  package var keptVectors: [Message] { keptQuorum.forwarded }

  package func holds(_ kind: VectorKind, of step: Int, by author: NodeID) -> Bool {
    kind == .model && (keptQuorum.holds(.model, step, from: author) || models.inbox.hasAnswer(step, from: author))
  }

  /// Empty, since a worker applies no aggregation rule.
  package var ruleMemory: RuleMemory { RuleMemory() }

  /// Nil: only servers remember who has left.
  package func departure(of peer: NodeID) -> Int? { nil }

  /// - Invariant: the worker collects or pulls models of the step that its inbox wants.
  /// - Invariant: the step being computed is not complete. The inbox wants the next step, or the same one if a filter
  ///   may still reject the candidate.
  package func checkInvariants() -> String? {
    switch phase {
    case .collecting where wait.step != models.wanted: "waits for step \(wait.step) and wants step \(models.wanted)"
    case .pulling(let pull) where pull.step != models.wanted: "pulls step \(pull.step) and wants step \(models.wanted)"
    case .computing(let candidate):
      candidate.step < nextStep || models.wanted != candidate.step + (candidate.source == .filtered ? 0 : 1)
        ? "computes step \(candidate.step), has completed \(nextStep) and wants step \(models.wanted)"
        : models.inbox.checkInvariants()
    default: models.inbox.checkInvariants()
    }
  }

  package mutating func handle(_ event: Event, at time: Duration) -> [Action] {
    now = time
    replies.lateness = progress.stage != .training ? nil : waitPolicy.latenessForQuotas(at: now)
    if case .reconnected(let peer) = event { departures.forget(peer) }
    switch (phase, event) {
    case (.diverged, _):
      return []
    case (.computing(let candidate), .left(let step)) where step == candidate.step:
      return [.notify(.left(step: step))] + stop(saying: .left(step: step))
    case (.collecting, .start):
      waitPolicy.beginStep(at: now)
      return awaitQuorum() + ask(servers)
    case (_, .received(let message, let sender, _)):
      if let rejection = configuration.rejection(of: message, from: sender, to: id) {
        return [.reject(from: sender, rejection)]
      }
      return receive(message, from: sender)
    case (.computing(let candidate), .gradient(let estimated, draw: 0, let gradient, let loss, let claimed))
    where estimated == candidate.step:
      // The number of examples is private, too.
      if configuration.training.privacy == nil { weight = claimed.isFinite ? max(0, claimed) : 0 }
      return judge(candidate, gradient: gradient, loss: loss)
    case (.computing(let candidate), .classShares(let shares)):
      return reference.report(shares, at: candidate.step)
    case (.computing, .examples(let size)):
      return configuration.equalizesWork ? [.send(.examples(size), to: servers)] : []
    case (.collecting, .timer(.grace)):
      if case .timer(let timer) = event { wait.end(timer) }
      return collect()
    case (.collecting, .timer(.home(let step))):
      standIns.endWait(of: step)
      return collect()
    case (.collecting, .timer(wait.retryTimer)):
      // Retry only when late: each request costs a whole model, and a hash may already be on its way.
      let defersRetry = configuration.agreesOnInputs && !waitPolicy.isLate(at: now)
      return (defersRetry ? [] : ask(missing) + askForNewer()) + [waitPolicy.scheduleRetry(of: wait, at: now)]
    case (.pulling(let pull), .timer(let timer)) where timer == pull.timer:
      return endPullPart()
    case (.collecting, .reconnected(let peer)):
      return missing.contains(peer) ? ask([peer]) : []
    case (.pulling(let pull), .reconnected(let peer)) where peer == pull.server:
      return missing.contains(peer) ? ask([peer]) : []
    case (_, .convicted(let peer)):
      // Workers do not communicate with each other.
      return peer.role == .server ? exclude(peer) : []
    // Gradients and timers that are no longer needed, and events for servers or faulty nodes.
    case (_, .gradient), (_, .left), (_, .timer), (_, .reconnected), (_, .start), (_, .overheard), (_, .restored),
      (_, .cannotSign), (_, .saved), (_, .listed), (_, .vouched), (_, .classShares), (_, .examples), (_, .measured):
      return []
    }
  }

  /// Stops waiting for a convicted server, and rejects its later models.
  private mutating func exclude(_ server: NodeID) -> [Action] {
    models.exclude(server)
    pullFailureDetector.exclude(server)
    return proceed()
  }

  private mutating func receive(_ message: Message, from sender: NodeID) -> [Action] {
    switch message {
    case .vector where models.convicted.contains(sender), .hash where models.convicted.contains(sender),
      .increment where models.convicted.contains(sender):
      return [.reject(from: sender, .convicted)]
    case .vector(_, let step, let model):
      let model = configuration.agreesOnInputs ? models.inbox.shared(model, of: step) : model
      if let rejection = models.inbox.take(model, step: step, from: sender) {
        return [.reject(from: sender, rejection)]
      }
      chains.note(model, of: step, from: sender)
      return proceed()
    case .increment(let step, let increment):
      return chains.take(increment, of: step, from: sender).map { [.reject(from: sender, $0)] } ?? proceed()
    case .hash(_, let step, let hash):
      if let rejection = models.inbox.take(hash: hash, step: step, from: sender) {
        return [.reject(from: sender, rejection)]
      }
      return proceed()
    case .request(.model, let step):
      return forwardModels(from: step, to: sender)
    case .request(_, let step):
      reached[sender] = max(reached[sender] ?? 0, step)
      let answer = serve(sender, momentumOf: step)
      if case .pulling = phase { return answer + advancePull() }
      return answer
    case .counts(let received):
      counts[sender] = received
      return reportCounts()
    case .classShares(let shares):
      reference.take(shares, from: sender)
      return []
    case .examples(let target):
      equalWork.take(target, from: sender)
      return []
    case .incrementRequest, .agreement, .input, .ping, .pong, .resumption, .forwarded, .statements, .generation, .done,
      .dataReports:
      // `rejection` drops what only servers get. The wrappers handle the rest.
      return []
    case .left(let step):
      departures.note(sender, leftAt: step)
      guard progress.stage == .training, departures.areTooMany(of: .server) else { return [] }
      return [.notify(.stopped(left: departures.of(.server)))] + stop(saying: .done([]))
    }
  }

  /// Reports the median of the servers' counts whenever its `steps` changes. That value can decrease, since restarted
  /// servers count from zero. With counts from 2 f_ps + 1 servers, the median lies between honest ones.
  private mutating func reportCounts() -> [Action] {
    guard counts.count > 2 * configuration.quorums.servers.byzantine else { return [] }
    let median = MomentumCounts(medianOf: counts.values)
    guard median.steps != countedSteps else { return [] }
    countedSteps = median.steps
    return [.report(.counted(step: nextStep, [id: median]))]
  }

  private mutating func stop(saying farewell: Message) -> [Action] {
    phase = .lingering
    progress.stage = .stopped
    return [.send(farewell, to: servers)]
  }

  private mutating func proceed() -> [Action] {
    switch phase {
    case .collecting: collect()
    case .pulling: advancePull()
    case .computing, .lingering, .diverged: []
    }
  }
}

// MARK: - Collecting models

extension WorkerMachine {
  mutating func awaitModels(of step: Int) -> [Action] {
    models.inbox.want(step)
    waitPolicy.beginStep(at: now)
    // If more than f_ps servers are absent, some honest ones are lagging. Waiting for a quorum instead of pulling keeps
    // the run from leaving them behind.
    let arePullsSafe = absentees.count <= configuration.quorums.servers.byzantine
    // The final model is always a median.
    if step < configuration.training.steps, filters.canJudge(step), arePullsSafe { return startPull() }
    return awaitQuorum() + askIfNotSent(step) + collect()
  }

  private mutating func awaitQuorum(afterPulling: Bool = false) -> [Action] {
    phase = .collecting
    wait =
      afterPulling
      ? waitPolicy.waitAfterPulling(step: models.wanted) : waitPolicy.wait(for: .model, step: models.wanted)
    return [waitPolicy.scheduleRetry(of: wait, at: now)]
  }

  mutating func collectFromAll(afterPulling: Bool) -> [Action] {
    awaitQuorum(afterPulling: afterPulling) + ask(missing) + collect()
  }

  mutating func collect() -> [Action] {
    guard case .collecting = phase else { return [] }
    models.inbox.resolveHashes()
    let mismatched = configuration.isQuantized ? models.inbox.resolveHashes(by: &chains) : []
    return mismatched.map { .reject(from: $0, .wrongIncrements) } + estimateIfReady()
  }

  private mutating func estimateIfReady() -> [Action] {
    let quorum = models.quorum
    if let step = models.inbox.newestStep(heldFrom: quorum) {
      // Waiting for more models of an old step would make the worker fall further behind.
      return estimate(at: step)
    }
    guard models.inbox.count(of: models.wanted) >= quorum else { return catchUp() }
    // A model that a majority of the quorum sent is the agreed one. Waiting for more would let a silent server delay
    // the worker. The first step still waits, to give all servers time to start.
    if configuration.agreesOnInputs, models.wanted > 0, models.inbox.majority(of: models.wanted) != nil {
      return awaitNewerModels() ?? estimate(at: models.wanted)
    }
    let failureDetector = wait.followsPull ? pullFailureDetector : models.failureDetector
    let senders = servers.filter { hasAnswered($0, at: models.wanted) }
    guard let timers = wait.awaitOthers(than: senders, by: failureDetector, at: now) else {
      return estimate(at: models.wanted)
    }
    // By withholding its first model, a server could keep this worker waiting until the other servers have moved on
    // without it. So also request the models of step 1: a quorum of them ends the wait.
    let asksAhead = models.wanted == 0 && !timers.isEmpty && configuration.agreesOnInputs
    return asksAhead ? timers + askAhead(senders) : timers
  }

  /// Waits up to Delta for a newer quorum if an honest server is past the wanted step. That step's inputs are most
  /// likely decided, so computing its gradient would only make the worker late for the next. Returns nil if there is no
  /// need to wait.
  private mutating func awaitNewerModels() -> [Action]? {
    let reached = models.newestSteps[configuration.quorums.servers.byzantine]
    guard reached > models.wanted else { return nil }
    var requests: [Action] = []
    if let share = wait.takeShare() {
      wait.prolong(by: min(share.limit, configuration.agreementDeltaMilliseconds))
      requests = chains.request(reached, from: models.missing(reached))
    }
    return wait.runGrace().map { requests + $0 }
  }

  /// Whether `server` has sent its model or, with agreement, its hash. Unknown models are fetched only to fill a
  /// quorum.
  func hasAnswered(_ server: NodeID, at step: Int) -> Bool { models.inbox.hasAnswer(step, from: server) }

  /// Starts the gradient computation at the median of the models of `step`. After the last step, that median is the
  /// final model, and the worker takes no further step.
  private mutating func estimate(at step: Int) -> [Action] {
    let vectors = models.inbox.vectors(of: step)
    let contributors = vectors.map(\.sender)
    // If a majority sent the same model, that model is the median, which saves a copy.
    let parameters = models.inbox.majority(of: step) ?? coordinatewiseMedian(of: vectors.map(\.vector))
    // Honest models are closest after a gather, so Byzantine ones stand out most.
    let measuresDistances = step % configuration.training.gatherEvery == 0
    func distance(_ model: Vector) -> Double {
      model === parameters ? 0 : model.distance(to: parameters) / parameters.norm
    }
    let distances = measuresDistances ? vectors.map { distance($0.vector) } : []
    let present = servers.filter { hasAnswered($0, at: step) }
    if !wait.followsPull { models.failureDetector.record(present: present) }
    for server in servers where !contributors.contains(server) { noteAbsent(server) }
    for server in contributors { notePresent(server) }
    if configuration.areVectorsSigned { keptQuorum.keep(vectors, of: step) }
    if !vectors.contains(where: { $0.sender == standIns.home && $0.vector == parameters }) {
      standIns.noteFailure(at: step)
    }
    chains.rebase(on: parameters, of: step, from: vectors)
    // The node tells its operator how a server's first model differs from the others.
    let requests = step == 0 ? models.requestUnresolved() : []
    models.inbox.want(step + 1)
    if step == configuration.training.steps {
      phase = .lingering
      progress.stage = .completed
      return [.notify(.finalModel(parameters, contributors: contributors))]
    }
    let candidate = Candidate(
      step: step, parameters: parameters, contributors: contributors, distances: distances, source: .median)
    return requests + compute(candidate)
  }

  mutating func compute(_ candidate: Candidate) -> [Action] {
    if let lastResult, lastResult.step == candidate.step { return repeatStep(with: lastResult, at: candidate) }
    phase = .computing(candidate)
    computingSince = now
    var work = work
    work.targetExamples = equalWork.target(tolerating: configuration.quorums.servers.byzantine)
    let changed = work == configuration.work ? nil : work
    return reference.update() + [
      .computeGradient(step: candidate.step, draw: 0, work: changed, at: candidate.parameters)
    ]
  }

  /// Without a quorum of the wanted step, moves to a newer step if the servers have left this one.
  ///
  /// If f_ps + 1 servers have reached step s, the worker may want step s - 1:
  ///
  /// 1. One of these servers is honest, and has used a quorum of momentums of step s - 1.
  /// 2. So an honest worker held q_ps models of step s - 1, and at least q_ps - f_ps honest servers have reached that
  ///    step.
  /// 3. That is all that a quorum of models of step s - 1 would show.
  /// 4. With R >= 2, these servers still keep their models of step s - 1, unless they are past step s.
  ///
  /// If q_ps servers have reached step s, it may want step s: at least q_ps - f_ps of them are honest, as in a quorum
  /// of step s.
  ///
  /// Only this second rule holds in a synchronous run. There, workers use single models, so f_ps + 1 servers can be
  /// several steps ahead of the rest. The rest cannot catch up from so few, and need this worker's momentums for the
  /// steps in between.
  private mutating func catchUp() -> [Action] {
    let newest = models.newestSteps
    let byzantine = configuration.quorums.servers.byzantine
    let quorum = models.quorum
    let usesFirstRule = !configuration.isSynchronous && newest.count > byzantine
    let reached = max(usesFirstRule ? newest[byzantine] - 1 : 0, newest.count >= quorum ? newest[quorum - 1] : 0)
    if reached > models.wanted {
      models.inbox.want(reached)
      waitPolicy.beginStep(at: now)
      return collectFromAll(afterPulling: false)
    }
    return newest.count >= quorum ? askIfUnmatched() : []
  }
}
