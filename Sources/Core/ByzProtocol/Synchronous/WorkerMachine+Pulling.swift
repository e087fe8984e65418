import ByzNumerics

/// Pulling one server's model in a synchronous run. The worker checks a model with two filters, and tries the next
/// server if the check fails. If no model passes, it uses the median of a quorum.
///
/// Source: El-Mhamdi et al., PODC 2020 (arXiv 1905.03853), the synchronous algorithm.
extension WorkerMachine {
  mutating func startPull() -> [Action] {
    var pull = PullAttempt(
      step: models.wanted, order: configuration.pullOrder(of: id.index, at: models.wanted),
      waitingInParts: waitPolicy.pullWaitParts, at: now)
    if suspected(at: pull.step).contains(pull.server) {
      pull.noteLate()
      return tryNextServer(of: &pull, after: .absent)
    }
    phase = .pulling(pull)
    return [pull.startPart] + advancePull()
  }

  private func suspected(at step: Int) -> Set<NodeID> {
    Set(servers.filter { pullFailureDetector.isSuspected($0, in: step) })
  }

  mutating func endPullPart() -> [Action] {
    guard case .pulling(var pull) = phase else { return [] }
    var isPartLeft = pull.endPart()
    // If all steps are slow, a server is not late with a model that no server has yet.
    if pull.isTimedOut && waitPolicy.areStepsSlow {
      isPartLeft = pull.restartTimeout(isModelKnown: isKnownToExist(pull.step))
    }
    phase = .pulling(pull)
    return isPartLeft ? [pull.startPart] : advancePull()
  }

  /// Whether f_ps + 1 servers, and so an honest one, are known to have reached `step`.
  private func isKnownToExist(_ step: Int) -> Bool {
    let holders = servers.count { max(models.inbox.newestStep(from: $0) ?? -1, reached[$0] ?? -1) >= step }
    return holders > configuration.quorums.servers.byzantine
  }

  mutating func advancePull() -> [Action] {
    guard case .pulling(var pull) = phase else { return [] }
    if isKnownToExist(pull.step) { waitPolicy.modelExists(at: now) }
    // An honest server is past this step.
    let ahead = servers.count { models.inbox.newestStep(from: $0) ?? -1 > pull.step }
    if ahead > configuration.quorums.servers.byzantine { return collectFromAll(afterPulling: true) }
    if let model = models.inbox.vector(of: pull.step, from: pull.server) {
      waitPolicy.modelArrived(at: now, requestedAt: pull.startTime)
      // The model exists, so the servers that timed out are late.
      let late = pull.takeLate()
      let areSomeNewlyAbsent = !absentees.isSuperset(of: late)
      for server in late { noteAbsent(server) }
      // With these servers, more may be missing than may be Byzantine. Then only a quorum is safe.
      return areSomeNewlyAbsent ? collectFromAll(afterPulling: true) : check(model, of: &pull)
    }
    if pull.moveBack(toOneOf: Set(servers.filter { models.inbox.holds(models.wanted, from: $0) })) {
      phase = .pulling(pull)
      return [pull.startPart] + advancePull()
    }
    if models.inbox.newestStep(from: pull.server) ?? -1 > pull.step { return tryNextServer(of: &pull, after: .absent) }
    guard pull.isTimedOut else { return [] }
    pull.noteLate()
    return tryNextServer(of: &pull, after: .absent)
  }

  private mutating func check(_ model: Vector, of pull: inout PullAttempt) -> [Action] {
    if let known = pull.recall(model) { return reconsider(known, of: &pull) }
    if let reason = filters.rejection(ofModel: model, at: pull.step) {
      pull.reject(model, reason, gradient: nil)
      return tryNextServer(of: &pull, after: reason)
    }
    return accept(model, of: pull, as: .filtered)
  }

  /// Handles a rejected model that another server has sent, too. If f_ps + 1 servers have sent it, it is an honest
  /// server's.
  private mutating func reconsider(_ known: PullAttempt.Rejected, of pull: inout PullAttempt) -> [Action] {
    guard known.holders.count > configuration.quorums.servers.byzantine else {
      return tryNextServer(of: &pull, after: known.reason, isNew: false)
    }
    guard let gradient = known.gradient else { return accept(known.model, of: pull, as: .confirmed) }
    notePresent(pull.server)
    let candidate = Candidate(
      step: pull.step, parameters: known.model, contributors: known.holders.sorted(), source: .confirmed, pull: pull)
    return finish(candidate, gradient: gradient.vector, loss: gradient.loss)
  }

  private mutating func accept(_ model: Vector, of pull: PullAttempt, as source: ModelSource) -> [Action] {
    notePresent(pull.server)
    // A filtered model can still be rejected for its gradient, and then others of this step are needed.
    if source == .confirmed { models.inbox.want(pull.step + 1) }
    return compute(
      Candidate(step: pull.step, parameters: model, contributors: [pull.server], source: source, pull: pull))
  }

  mutating func notePresent(_ server: NodeID) {
    pullFailureDetector.record(server, wasPresent: true)
    absentees.remove(server)
  }

  mutating func noteAbsent(_ server: NodeID) {
    pullFailureDetector.record(server, wasPresent: false)
    absentees.insert(server)
  }

  /// - Parameter isNew: whether the filters have not recorded this rejection yet.
  private mutating func tryNextServer(
    of pull: inout PullAttempt, after reason: ModelRejection, isNew: Bool = true
  ) -> [Action] {
    let rejected = pull.server
    if isNew { filters.observe(reason) }
    if reason != .absent { notePresent(rejected) }
    let report = Action.report(.rejected(step: pull.step, server: rejected, reason))
    let isLeft = pull.moveToNext(excluding: suspected(at: pull.step), at: now, isModelKnown: isKnownToExist(pull.step))
    phase = .pulling(pull)
    guard isLeft else { return [report] + collectFromAll(afterPulling: true) }
    let isHere = models.inbox.holds(pull.step, from: pull.server)
    return [report] + (isHere ? [] : ask([pull.server])) + [pull.startPart] + advancePull()
  }

  /// Accepts or rejects a candidate for its gradient.
  mutating func judge(_ candidate: Candidate, gradient: Vector, loss: Double) -> [Action] {
    guard candidate.source == .filtered, var pull = candidate.pull else {
      if candidate.source == .confirmed { filters.observe(candidate, gradient: gradient) }
      return finish(candidate, gradient: gradient, loss: loss)
    }
    guard let reason = filters.rejection(ofGradient: gradient, at: candidate.step) else {
      return finish(candidate, gradient: gradient, loss: loss)
    }
    pull.reject(candidate.parameters, reason, gradient: (gradient, loss))
    return tryNextServer(of: &pull, after: reason)
  }
}
