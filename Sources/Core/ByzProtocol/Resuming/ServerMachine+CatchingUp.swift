import ByzAggregation
import ByzNumerics

/// When a server catches up (`CatchUp`), and how it helps others to.
extension ServerMachine {
  /// Requests the other servers' *history*: the models of recent steps, from which this server can catch up.
  func requestHistory() -> [Action] {
    let first = oldestUnserved ?? step + 1
    guard !others.isEmpty, first < configuration.modelSteps else { return [] }
    return [.send(.request(.model, step: first), to: others)] + requestFromWorker(modelsFrom: step + 1)
  }

  /// If vectors are signed, requests models from one worker after another, since each keeps a quorum of them.
  func requestFromWorker(modelsFrom first: Int) -> [Action] {
    guard configuration.areVectorsSigned, first < configuration.modelSteps else { return [] }
    let worker = workers[(id.index + inputs.wait.requestCount) % workers.count]
    return [.send(.request(.model, step: first), to: [worker])]
  }

  /// The oldest of the last R steps that this server has skipped and cannot serve yet.
  private var oldestUnserved: Int? {
    catchUp.servesSkippedSteps
      ? (max(0, oldestKept)...step).first { service.models[$0] == nil || ($0 < step && isMissing(gatherModelOf: $0)) }
      : nil
  }

  /// Sends a server that has fallen behind all vectors of `first` and newer steps, and of the gather before `first`,
  /// which it will skip.
  mutating func serve(_ server: NodeID, historyFrom first: Int) -> [Action] {
    let models = service.history(from: first)
    let forwarded = [resumption.newestFetchedQuorum, catchUp.keptQuorum].flatMap {
      $0?.messages(for: server, from: first, configuration.adoptionQuorum, by: id) ?? []
    }
    let gathered = service.gatherModels.vectors(from: first - 1).map { Message.vector(.gatherModel, step: $0, $1) }
    return service.answer(server, with: models + forwarded + gathered, at: now)
  }

  mutating func receive(model: Vector, of step: Int, from sender: NodeID) -> [Action] {
    guard step >= oldestKept, service.models[step] == nil else { return [.reject(from: sender, .late)] }
    if let rejection = catchUp.take(model: model, of: step, from: sender) { return [.reject(from: sender, rejection)] }
    return adopt()
  }

  /// Whether others may wait for this server's model in a gather that it has skipped.
  func isMissing(gatherModelOf step: Int) -> Bool {
    catchUp.servesSkippedSteps && step >= oldestKept && configuration.gathers(after: step)
      && service.gatherModels[step] == nil
  }

  mutating func receive(missedGatherModel model: Vector, of step: Int, from sender: NodeID) -> [Action] {
    if let rejection = catchUp.take(gatherModel: model, of: step, from: sender) {
      return [.reject(from: sender, rejection)]
    }
    catchUp.fillGaps(in: &service, upTo: self.step)
    return []
  }

  /// Adopts the median of the newest step of which enough models have arrived.
  mutating func adopt(orFromRemainingServers acceptsFewer: Bool = false) -> [Action] {
    let complete = catchUp.newestCompleteStep.flatMap {
      isResuming || ($0 > step + configuration.hooks.toleratedLag && mayAdopt) ? $0 : nil
    }
    if let newest = complete ?? (acceptsFewer ? stepOfRemainingServers : nil) {
      let models = catchUp.models.vectors(of: newest)
      return adopt(catchUp.adopt(models, of: newest), of: newest, from: models.map(\.sender))
    }
    if !isResuming { catchUp.fillGaps(in: &service, upTo: step) }
    return []
  }

  /// Continues with `model`, which comes from `servers`, as its model of step `newest`.
  mutating func adopt(_ model: Vector, of newest: Int, from servers: [NodeID]) -> [Action] {
    let report = Report.adopted(step: newest, parameters: model, contributors: servers)
    keepGatherModels(before: newest)
    progress.step = newest
    let actions = move(to: newest, with: model)
    catchUp.fillGaps(in: &service, upTo: step)
    return [.report(report)] + actions
  }

  /// With n_ps <= 3 f_ps, the step of which most models have arrived, if this server has requested them for 4 Delta
  /// while it was behind.
  ///
  /// Safety depends on Delta in such a run. So the honest servers that are ahead have replied by now, and the rest are
  /// behind or Byzantine. Byzantine servers gain nothing by silence: if they reply, they have a larger share of the
  /// median.
  private var stepOfRemainingServers: Int? {
    let settings = configuration.settings
    let retries = inputs.wait.requestsWhileBehind - 1
    guard !configuration.quorums.hasServerMajority, mayAdopt, retries >= 4,
      inputs.wait.retriedAt - inputs.wait.behindSince >= .milliseconds(4 * settings.deltaMilliseconds)
    else { return nil }
    // A model of step t exists only after an honest worker's momentum of step t - 1.
    return catchUp.models.steps(heldFrom: 1).filter { $0 > step && isHonestWorker(past: $0 - 2) }
      .max { (catchUp.models.vectors(of: $0).count, $0) < (catchUp.models.vectors(of: $1).count, $1) }
  }

  /// Keeps the others' models of a gather that this server is about to skip.
  private mutating func keepGatherModels(before step: Int) {
    for (sender, gatherStep, model) in inputs.gatherModels.inbox.entries(before: step)
    where service.gatherModels[gatherStep] == nil {
      _ = catchUp.take(gatherModel: model, of: gatherStep, from: sender)
    }
  }

  /// Joins the next gather with the median of the others' models, since they may wait for this server's.
  mutating func adoptGatherModel() -> [Action]? {
    let momentumCount = inputs.momentums.inbox.count(of: step)
    guard case .collecting = phase, momentumCount < configuration.quorums.workers.quorum else { return nil }
    let gatherStep = inputs.gatherModels.wanted
    let models = inputs.gatherModels.inbox.vectors(of: gatherStep)
    guard mayAdopt, models.count >= configuration.adoptionQuorum, gatherStep >= step + configuration.hooks.toleratedLag,
      // If vectors are signed, the server would never have a model of that step to serve.
      gatherStep == step || !configuration.areVectorsSigned
    else { return nil }
    step = gatherStep
    aggregated = nil
    inputs.gatherModels.inbox.want(gatherStep)
    return gather(coordinatewiseMedian(of: models.map(\.vector)))
  }

  /// Whether this server may adopt others' models. In a synchronous run it must have waited for its quorum for Delta:
  /// then it is one of the f_ps servers that may be late.
  var mayAdopt: Bool {
    guard phase.isTraining else { return false }
    guard configuration.isSynchronous else { return maySkipAgreement }
    let waited = inputs.wait.retriedAt - inputs.wait.startedAt
    return !inputs.hasQuorum && inputs.wait.requestCount > 0
      && waited >= .milliseconds(configuration.settings.deltaMilliseconds)
  }

  var awaitsDecision: Bool { inputs.agreement?.hasFailed == false }

  /// Whether the server may stop waiting for the agreement and adopt the others' models. Adopting leaves its rule's
  /// memory different from theirs. So it waits while a decision can still arrive, unless it is repeating steps that it
  /// had saved before a restart.
  var maySkipAgreement: Bool {
    guard awaitsDecision, configuration.hooks.awaitsDecisions, step >= resumption.newestOnDisk else { return true }
    let reach =
      inputs.agreement?.isFetching == true ? configuration.agreementReach : configuration.settings.retainedSteps
    return isHonestWorker(past: step + reach - 1)
  }

  /// Starts the timeout for the decision if the other servers' models show that they are past this step. They may never
  /// vote in it.
  mutating func limitAgreementIfPassed() -> [Action] {
    let hasLaterModels = catchUp.newestCompleteStep ?? step > step
    let hasGatherModels =
      inputs.gatherModels.inbox.count(of: inputs.gatherModels.wanted) >= configuration.adoptionQuorum
    guard hasLaterModels || (inputs.wait.kind == .momentum && hasGatherModels) else { return [] }
    return inputs.agreement?.limitWait() ?? []
  }
}
