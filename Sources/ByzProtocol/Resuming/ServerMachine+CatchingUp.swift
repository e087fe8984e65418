import ByzAggregation
import ByzNumerics

/// Catching up, for a server that cannot finish its step: it was slow, disconnected or restarted, or a worker has
/// skipped the step, and will never send its momentum.
///
/// The server adopts the coordinate-wise median of at least 2 f_ps + 1 other servers' models of one later step. Most of
/// these are honest, so every coordinate is between honest values. For the steps that it has skipped, it serves such
/// medians, since others may still wait for its vectors.
///
/// With q_ps >= 3 f_ps + 1 this is always possible: an honest worker that is past a step has received q_ps models of
/// it, at least 2 f_ps + 1 of them from honest servers.
extension ServerMachine {
  func requestHistory() -> [Action] {
    let first = oldestUnserved ?? step + 1
    guard !others.isEmpty, first < configuration.modelSteps else { return [] }
    return [.send(.request(.model, step: first), to: others)] + requestFromWorker(modelsFrom: step + 1)
  }

  /// If vectors are signed, requests models from one worker after another, since each keeps a quorum of them.
  func requestFromWorker(modelsFrom first: Int) -> [Action] {
    guard configuration.areVectorsSigned, first < configuration.modelSteps else { return [] }
    let worker = workers[(id.index + wait.requestCount) % workers.count]
    return [.send(.request(.model, step: first), to: [worker])]
  }

  /// The oldest of the last R steps that this server has skipped and cannot serve yet.
  private var oldestUnserved: Int? {
    servesSkippedSteps
      ? (max(0, oldestKept)...step).first { sentModels[$0] == nil || ($0 < step && isMissing(gatherModelOf: $0)) } : nil
  }

  /// If vectors are signed, no node needs medians of skipped steps, and a restarted server could sign a second model of
  /// a step.
  private var servesSkippedSteps: Bool { !configuration.areVectorsSigned }

  /// Sends a server that has fallen behind all vectors of `first` and newer steps, and of the gather before `first`,
  /// which it will skip.
  mutating func serve(_ server: NodeID, historyFrom first: Int) -> [Action] {
    // The newest model comes first, since the server continues from it.
    let models = sentModels.vectors(from: first).flatMap { kept in
      // A server may sign only one model of a step: the one that workers get.
      let model =
        configuration.areVectorsSigned ? modelForWorkers(of: kept.step, kept.vector) : kept.vector
      return answer(server, with: .model, kept.step, model)
    }
    let gathered = sentGatherModels.vectors(from: first - 1)
    let others = [fetchedQuorum, keptQuorum].flatMap {
      $0?.messages(for: server, from: first, configuration.adoptionQuorum, by: id) ?? []
    }
    return models + replies.send(others, to: server, at: now)
      + gathered.flatMap { answer(server, with: .gatherModel, $0.step, $0.vector) } + lingering.resendDone(to: server)
  }

  mutating func receive(model: Vector, of step: Int, from sender: NodeID) -> [Action] {
    guard step >= oldestKept, sentModels[step] == nil else { return [.reject(from: sender, .late)] }
    if let rejection = peerModels.take(model, step: step, from: sender) { return [.reject(from: sender, rejection)] }
    return adopt()
  }

  /// Whether others may wait for this server's model in a gather that it has skipped.
  func isMissing(gatherModelOf step: Int) -> Bool {
    servesSkippedSteps && step >= oldestKept && configuration.gathers(after: step) && sentGatherModels[step] == nil
  }

  mutating func receive(missedGatherModel model: Vector, of step: Int, from sender: NodeID) -> [Action] {
    if let rejection = peerGatherModels.take(model, step: step, from: sender) {
      return [.reject(from: sender, rejection)]
    }
    keepMedians()
    return []
  }

  /// Adopts the median of the newest step of which enough models have arrived.
  mutating func adopt(orFromRemainingServers acceptsFewer: Bool = false) -> [Action] {
    let complete = peerModels.steps(heldFrom: configuration.adoptionQuorum).first {
      isResuming || ($0 > step + configuration.toleratedLag && mayAdopt)
    }
    guard let newest = complete ?? (acceptsFewer ? stepOfRemainingServers : nil) else {
      if !isResuming { keepMedians() }
      return []
    }
    let models = peerModels.vectors(of: newest)
    let median = coordinatewiseMedian(of: models.map(\.vector))
    let report = Report.adopted(step: newest, parameters: median, contributors: models.map(\.sender))
    if configuration.areVectorsSigned { keptQuorum.keep(models, of: newest) }
    keepGatherModels(before: newest)
    let actions = move(to: newest, with: median)
    keepMedians()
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
    let retries = wait.requestsWhileBehind - 1
    guard !configuration.quorums.hasServerMajority, mayAdopt, retries >= 4,
      wait.retriedAt - wait.behindSince >= .milliseconds(4 * settings.delay.milliseconds)
    else { return nil }
    // A model of step t exists only after an honest worker's momentum of step t - 1.
    return peerModels.steps(heldFrom: 1).filter { $0 > step && isHonestWorker(past: $0 - 2) }
      .max { (peerModels.vectors(of: $0).count, $0) < (peerModels.vectors(of: $1).count, $1) }
  }

  /// Keeps the others' models of a gather that this server is about to skip.
  private mutating func keepGatherModels(before step: Int) {
    for (sender, gatherStep, model) in gatherModels.inbox.entries(before: step)
    where sentGatherModels[gatherStep] == nil && peerGatherModels.rejection(of: gatherStep, from: sender) == nil {
      peerGatherModels.insert(model, step: gatherStep, from: sender)
    }
  }

  private mutating func keepMedians() {
    guard servesSkippedSteps else { return }
    let quorum = configuration.adoptionQuorum
    for step in peerModels.steps(heldFrom: quorum) where step <= self.step && sentModels[step] == nil {
      sentModels.keep(coordinatewiseMedian(of: peerModels.vectors(of: step).map(\.vector)), of: step)
    }
    for step in peerGatherModels.steps(heldFrom: quorum) where sentGatherModels[step] == nil {
      sentGatherModels.keep(coordinatewiseMedian(of: peerGatherModels.vectors(of: step).map(\.vector)), of: step)
    }
  }

  /// Joins the next gather with the median of the others' models, since they may wait for this server's.
  mutating func adoptGatherModel() -> [Action]? {
    let momentumCount = momentums.inbox.count(of: step)
    guard case .collecting = phase, momentumCount < configuration.quorums.workers.quorum else { return nil }
    let gatherStep = gatherModels.wanted
    let models = gatherModels.inbox.vectors(of: gatherStep)
    guard mayAdopt, models.count >= configuration.adoptionQuorum, gatherStep >= step + configuration.toleratedLag,
      // If vectors are signed, the server would never have a model of that step to serve.
      gatherStep == step || !configuration.areVectorsSigned
    else { return nil }
    step = gatherStep
    aggregated = nil
    gatherModels.inbox.want(gatherStep)
    return gather(coordinatewiseMedian(of: models.map(\.vector)))
  }

  /// Whether this server may adopt others' models. In a synchronous run it must have waited for its quorum for Delta:
  /// then it is one of the f_ps servers that may be late.
  var mayAdopt: Bool {
    guard let awaited else { return false }
    if !configuration.training.mode.isSynchronous { return true }
    let settings = configuration.settings
    return awaited.inbox.count(of: step) < awaited.quorum(of: step, after: departures)
      && wait.retriedAt - wait.startedAt >= .milliseconds(settings.delay.milliseconds)
      && wait.requestCount > 0
  }
}
