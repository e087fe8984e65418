import ByzNumerics

/// Event handling. Every event that can complete the inputs of a step or gather leads to a call of `advance`.
extension ServerMachine {
  package mutating func handle(_ event: Event, at time: Duration) -> [Action] {
    if phase.isTraining { inputs.recordWait(of: time - now) }
    now = time
    service.replies.lateness = phase.isTraining ? inputs.waitPolicy.latenessForQuotas(at: now) : nil
    if case .reconnected(let peer) = event { inputs.departures.forget(peer) }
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
      if case .resumption(let vote) = message, vote.isListing { return disks.note(vote.saved, at: sender) }
      inputs.hear(sender, at: now)
      inputs.departures.hear(message, from: sender)
      return receive(message, from: sender)
    case (_, .saved(let checkpoint)):
      return claim(checkpoint)
    case (_, .listed(let steps)):
      return share(listing: steps)
    case (.resuming, .vouched(let model, let signers)), (.collecting, .vouched(let model, let signers)),
      (.gathering, .vouched(let model, let signers)):
      return adopt(model, of: configuration.training.steps, from: signers)
    case (_, .timer(.inputs(let instance, let ended))):
      return (inputs.agreement?.end(ended, of: instance, at: now) ?? []) + advance()
    case (.collecting, .timer(inputs.wait.retryTimer)), (.gathering, .timer(inputs.wait.retryTimer)):
      return retry()
    case (.resuming, .timer(.resume)), (.collecting, .timer(.resume)), (.gathering, .timer(.resume)):
      return retryResuming()
    case (.collecting, .timer(let timer)), (.gathering, .timer(let timer)):
      inputs.wait.end(timer)
      return advance()
    case (.collecting, .reconnected(let peer)), (.gathering, .reconnected(let peer)):
      // Earlier messages may be lost.
      return (missing.contains(peer) ? ask([peer]) : [])
        + (resumption.isReady && peer.role == .server ? sendVote(to: [peer]) : [])
        + (peer.role == .server ? inputs.agreement?.ask([peer]) ?? [] : [])
    case (.resuming, .reconnected(let peer)):
      return peer.role == .server ? negotiateResumption(with: peer) : []
    case (_, .convicted(let peer)):
      return inputs.exclude(peer, at: now) + advance()
    // Timers whose wait is over, and events for workers or faulty nodes.
    case (_, .timer), (_, .gradient), (_, .left), (_, .start), (_, .overheard), (_, .restored), (_, .cannotSign),
      (_, .vouched), (_, .classShares), (_, .examples), (_, .measured), (.lingering, .reconnected):
      return []
    }
  }

  private mutating func receive(_ message: Message, from sender: NodeID) -> [Action] {
    switch message {
    case .vector(.momentum, _, _) where inputs.momentums.convicted.contains(sender),
      .vector(.gatherModel, _, _) where inputs.gatherModels.convicted.contains(sender),
      .hash where inputs.gatherModels.convicted.contains(sender):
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
    case .request(.model, let step):
      return sender.role == .server ? serve(sender, historyFrom: step) : serve(sender, modelFrom: step)
    case .incrementRequest(let step, let base):
      let wantsHash = base == step && !configuration.sendsWholeModels
      return serve(sender, modelFrom: step, as: wantsHash ? .hash : .increments(base: base))
    case .agreement(let message):
      let replies = inputs.agreement?.receive(message, from: sender, at: now) ?? []
      let models = inputs.agreement?.models(lackedBy: sender, of: message) ?? []
      return replies + service.answer(sender, with: models, at: now) + advance()
    case .input(let instance, let vector, let author):
      if let rejection = inputs.agreement?.take(vector, of: author, in: instance) {
        return [.reject(from: sender, rejection)]
      }
      return advance()
    case .hash(_, let step, let hash):
      if let rejection = inputs.gatherModels.inbox.take(hash: hash, step: step, from: sender) {
        return [.reject(from: sender, rejection)]
      }
      return inputs.resolveHashes(at: now) + advance()
    case .classShares(let reported):
      shares.take(reported, from: sender)
      return []
    case .examples(let size):
      equalWork.take(size, from: sender)
      return []
    case .ping(let step):
      return [.send(.pong(step: step), to: [sender])]
    case .pong(let step):
      inputs.agreement?.receivePong(of: step, from: sender, at: now)
      return []
    case .request(.momentum, _), .counts, .increment, .forwarded, .statements, .generation,
      .vector(.finalModel, _, _), .request(.finalModel, _), .done, .dataReports:
      // `rejection` drops the first three, which only workers get. The wrappers handle the rest.
      return []
    case .resumption(let vote):
      return receive(vote, from: sender)
    case .left(let step):
      inputs.departures.note(sender, leftAt: step)
      return advance()
    }
  }

  private mutating func receive(momentum: Vector, of step: Int, from sender: NodeID) -> [Action] {
    inputs.departures.forget(sender, seenAt: step)
    switch inputs.take(momentum, of: step, from: sender, at: now) {
    case .late:
      // This momentum is too late to count, but it still requests a model.
      return [.reject(from: sender, .late)] + serve(sender, whatFollows: step, isLate: true)
    case let rejection?:
      return [.reject(from: sender, rejection)]
    case nil:
      let counted = configuration.weight(in: momentum) < 0 ? [Action.reject(from: sender, .negativeWeight)] : []
      return counted + inputs.offer(momentum, of: step, by: sender, at: now)
        + serve(sender, whatFollows: step, isLate: false)
        + advance()
    }
  }

  private mutating func receive(gatherModel: Vector, of step: Int, from sender: NodeID) -> [Action] {
    switch inputs.take(gatherModel, of: step, from: sender, at: now) {
    case .late where isMissing(gatherModelOf: step):
      return receive(missedGatherModel: gatherModel, of: step, from: sender)
    case let rejection?:
      return [.reject(from: sender, rejection)]
    case nil:
      return inputs.offer(gatherModel, of: step, by: sender, at: now) + inputs.resolveHashes(at: now) + advance()
    }
  }
}
