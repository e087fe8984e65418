/// Requests for the vectors that a server lacks.
extension ServerMachine {
  var missing: [NodeID] { phase.isTraining ? inputs.awaited.missing(step) : [] }

  func ask(_ peers: [NodeID]) -> [Action] {
    peers.isEmpty ? [] : [.send(.request(inputs.wait.kind, step: step), to: peers)]
  }

  mutating func retry() -> [Action] {
    inputs.wait.requestCount += 1
    inputs.wait.retriedAt = now
    return stopIfLeftBehind() ?? reportStall() + requestAgain()
  }

  private mutating func requestAgain() -> [Action] {
    let again =
      [inputs.waitPolicy.scheduleRetry(of: inputs.wait, at: now)] + (inputs.agreement?.askAgain(at: now) ?? [])
    // Unless the step is late, the missing vectors may well be in flight.
    guard inputs.waitPolicy.isLate(at: now) else { return ask(missing) + again }
    if inputs.agreement?.isUnderWay == true, !isPastAgreement { return ask(missing) + again }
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

  /// Whether a dispute can explain that a quantized step is late. Models would then only fill the links for many steps.
  private var postponesHistory: Bool {
    configuration.isQuantized && inputs.hasQuorum && !isHonestWorker(past: step)
      && now - inputs.wait.startedAt < .milliseconds(configuration.maxAgreementDelayMilliseconds)
  }

  /// Whether an honest worker is past `step`: f_w + 1 workers are.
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

  /// If an honest worker is past this step, its momentum was lost or overtaken, and is requested before the retry
  /// timer. If the worker no longer keeps it, only other servers can help.
  mutating func askIfBehind() -> [Action] {
    guard !inputs.wait.hasRequestedEarly, isHonestWorker(past: step) else { return [] }
    inputs.wait.hasRequestedEarly = true
    let isForgotten = isHonestWorker(past: step + configuration.settings.retainedSteps - 1)
    return ask(missing) + (isForgotten && isPastAgreement ? requestHistory() : [])
  }
}
