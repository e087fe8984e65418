/// Requests for the vectors that a server lacks.
extension ServerMachine {
  /// The peers whose vector for the current step or gather has not arrived.
  var missing: [NodeID] { phase.isTraining ? inputs.awaited.missing(step) : [] }

  func ask(_ peers: [NodeID]) -> [Action] {
    peers.isEmpty ? [] : [.send(.request(inputs.wait.kind, step: step), to: peers)]
  }

  /// Handles the retry timer: requests the missing vectors again, and tries to catch up if the step is late.
  mutating func retry() -> [Action] {
    inputs.wait.requestCount += 1
    inputs.wait.retriedAt = now
    return stopIfLeftBehind() ?? reportStall() + requestAgain() + compareMomentumsIfLate()
  }

  private mutating func compareMomentumsIfLate() -> [Action] {
    guard configuration.quorums.workers.awaitsAll, phase.isTraining, inputs.waitPolicy.isLate(at: now) else {
      return []
    }
    return inputs.agreement?.compareMomentums(at: now) ?? []
  }

  private mutating func requestAgain() -> [Action] {
    let again =
      [inputs.waitPolicy.scheduleRetry(of: inputs.wait, at: now)] + (inputs.agreement?.askAgain(at: now) ?? [])
    // Unless the step is late, the missing vectors may well be in flight.
    guard inputs.waitPolicy.isLate(at: now) else { return ask(missing) + again }
    if inputs.agreement?.isUnderWay == true, !maySkipAgreement { return ask(missing) + again }
    if isHonestWorker(past: step) {
      if inputs.wait.requestsWhileBehind == 0 { inputs.wait.behindSince = now }
      inputs.wait.requestsWhileBehind += 1
    }
    // The requested momentums did not arrive. The models that other servers send for the next Gather round may replace
    // them.
    if let adopted = adoptGatherModel() { return adopted }
    // Other servers' models may have arrived before this server counted as late.
    let adopted = adopt(orFromRemainingServers: true)
    guard adopted.isEmpty else { return adopted }
    // The other servers may be ahead without showing it: those that answered are not asked again, and those that no
    // longer keep their gather models do not reply.
    return ask(missing) + (postponesHistory ? [] : requestHistory()) + again + limitAgreementIfPassed()
  }

  /// Whether a late server of a quantized run should not request the other servers' models yet. A dispute could still
  /// explain the delay, and each whole model costs as much traffic as several quantized vectors.
  private var postponesHistory: Bool {
    configuration.isQuantized && inputs.hasQuorum && !isHonestWorker(past: step)
      && now - inputs.wait.startedAt < .milliseconds(configuration.maxAgreementDelayMilliseconds)
  }

  /// Whether f_w + 1 workers are past `step`, which proves that an honest one is.
  func isHonestWorker(past step: Int) -> Bool {
    // A closure would copy the whole machine.
    var ahead = 0
    for worker in workers
    where max(inputs.momentums.inbox.newestStep(from: worker) ?? -1, (service.awaitedStep(of: worker) ?? 0) - 1) > step
    {
      ahead += 1
    }
    return ahead > configuration.quorums.workers.byzantine
  }

  /// Requests the missing vectors once, ahead of the retry timer, if an honest worker is past this step. They were then
  /// probably lost or reordered. If that worker has already discarded the step, the server may also request other
  /// servers' models in order to catch up.
  mutating func askIfBehind() -> [Action] {
    guard !inputs.wait.hasRequestedEarly, isHonestWorker(past: step) else { return [] }
    inputs.wait.hasRequestedEarly = true
    let isForgotten = isHonestWorker(past: step + configuration.settings.retainedSteps - 1)
    return ask(missing) + (isForgotten && maySkipAgreement ? requestHistory() : [])
  }
}
