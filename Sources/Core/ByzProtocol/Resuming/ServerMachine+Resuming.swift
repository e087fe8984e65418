import ByzNumerics

/// Resuming: a restarted server continues from a checkpoint if the servers agree on one, and otherwise from the
/// others' step. Until then it serves no other node, since its models may be old.
extension ServerMachine {
  var isResuming: Bool { if case .resuming = phase { true } else { false } }

  mutating func startResuming() -> [Action] {
    inputs.wait = inputs.waitPolicy.wait(for: .model, step: 0)
    return retryResuming()
  }

  /// Continues after this server has resumed, as long as the servers may agree on a later step.
  mutating func retryResuming() -> [Action] {
    guard resumption.retry(isWaiting: isResuming) else { return [] }
    if isResuming { inputs.wait.requestCount += 1 }
    let warning = isResuming ? resumption.cannotResumeWarning.map { [Action.warn($0)] } : nil
    if warning != nil { progress.stage = .unableToResume }
    return negotiateResumption() + (warning ?? [])
      + [.schedule(.resume, afterMilliseconds: configuration.settings.retryMilliseconds)] + resumeFromAgreedStep()
  }

  /// Sends this server's vote, and requests the votes, models and checkpoints of others.
  ///
  /// - Parameter peer: the only receiver; nil for all other servers.
  mutating func negotiateResumption(with peer: NodeID? = nil) -> [Action] {
    let peers = peer.map { [$0] } ?? others
    guard !peers.isEmpty else { return [] }
    var actions = [Action.send(.resumption(resumption.vote(isWaiting: true)), to: peers)]
    // Replies to a request for models include the checkpoints that a server can forward.
    if isResuming || (resumption.forwardsCheckpoints && resumption.wanted != nil) {
      let first = isResuming ? 0 : step + 1
      actions += [.send(.request(.model, step: first), to: peers)] + requestFromWorker(modelsFrom: first)
    }
    return actions + resumption.requestCheckpoints(from: peers)
  }

  mutating func receive(_ vote: ResumeVote, from server: NodeID) -> [Action] {
    let isReadyForMore = resumption.note(vote, from: server)
    // Only servers that wait get a reply, and only from those that have resumed. So no reply causes another one.
    let reply = isReadyForMore ? sendVote(to: others) : vote.isWaiting && !isResuming ? sendVote(to: [server]) : []
    let resumed = resumeFromAgreedStep()
    return reply + resumed + (!resumption.isRetrying && phase.isTraining ? retryResuming() : [])
  }

  /// Includes a new checkpoint in this server's vote. Without it, the vote on the newest step of restarted servers
  /// could need a Byzantine server, which would then choose an older one.
  mutating func claim(_ checkpoint: Checkpoint) -> [Action] {
    resumption.noteSaved(checkpoint, disks)
    return resumption.updateReady() && !others.isEmpty ? sendVote(to: others) : []
  }

  /// Tells the other servers which checkpoints are on the disk. A run cannot continue from its last step.
  mutating func share(listing steps: Set<Int>) -> [Action] {
    // Once the final model is saved, another listing would make the disk seem stuck.
    if step == configuration.training.steps, steps.contains(step) { return [] }
    let listing = ResumeVote(saved: steps.filter { $0 < configuration.training.steps }, isListing: true)
    return disks.note(listing.saved, at: id) + (others.isEmpty ? [] : [.send(.resumption(listing), to: others)])
  }

  func sendVote(to servers: [NodeID]) -> [Action] {
    [.send(.resumption(resumption.vote(isWaiting: isResuming)), to: servers)]
  }

  mutating func resumeFromAgreedStep() -> [Action] {
    guard isResuming || phase.isTraining, let newest = resumption.agreedStep,
      isResuming || newest > step, let checkpoint = resumption[newest], let model = checkpoint.model
    else { return [] }
    // A server that has kept running is still ready for step 0, and with f_ps attackers it makes all others ready.
    guard newest > 0 || !resumption.delaysStart, !resumption.delaysRollback(to: newest) else { return [] }
    return resume(from: checkpoint, model)
  }

  private mutating func resume(from checkpoint: Checkpoint, _ model: Vector) -> [Action] {
    // A slightly stale optimizer is better than a new one, which a gather could spread to all servers.
    if let saved = checkpoint.step == 0 ? checkpoint : resumption.optimizerCheckpoint(near: checkpoint.step) {
      recursion = MomentumRecursion(
        configuration.training, at: .server, state: saved.momentum, secondMoment: saved.secondMoment)
    }
    ruleMemory.saved = checkpoint.aggregate
    // Servers need equal records, and one that has fetched `checkpoint` has only its model. But all save the periodic
    // ones. A state that the rule still has stays, like that of a server that catches up.
    let every = max(1, configuration.settings.checkpointEvery)
    // After an earlier resumption, that checkpoint may be discarded, but its records are restored already.
    let periodic = resumption[checkpoint.step / every * every]
    if periodic != nil || progress.resumedStep == nil { ruleMemory.restore((periodic ?? checkpoint).ruleRecords) }
    aggregated = nil
    progress.resumedStep = checkpoint.step
    if let signed = resumption.fetchedQuorum(of: checkpoint.step) { catchUp.keptQuorum = signed }
    let warning = resumption.noteResuming(from: checkpoint.step)
    return [.report(.resumed(step: checkpoint.step, parameters: model))] + warning
      + move(to: checkpoint.step, with: model)
  }

  mutating func serve(_ server: NodeID, checkpointOf step: Int) -> [Action] {
    guard let model = resumption[step]?.model else { return [] }
    return service.answer(server, with: [.vector(.checkpoint, step: step, model)], at: now)
  }

  mutating func receive(checkpoint: Vector, of step: Int, from server: NodeID) -> [Action] {
    if let rejection = resumption.take(checkpoint, of: step, from: server) { return [.reject(from: server, rejection)] }
    return resumption.completeFetching(of: step) ? sendVote(to: others) + resumeFromAgreedStep() : []
  }
}
