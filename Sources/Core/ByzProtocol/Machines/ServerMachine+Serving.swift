/// Replies to requests for models. This file chooses the step to send, and `ModelService` stores the models.
extension ServerMachine {
  /// Answers a request with the model of `first`, so that a worker that asks several servers gets models of one step.
  /// If the server no longer keeps that, it sends its newest.
  mutating func serve(_ worker: NodeID, modelFrom first: Int, as delivery: ModelDelivery = .model) -> [Action] {
    // The worker may have restarted, and its explicit request replaces earlier ones.
    if first > step || isResuming { service.dropRequest(of: worker) }
    // A worker always starts by requesting step 0. If the run is well past that, send the newest model, so that the
    // worker does not compute a gradient that no server needs.
    let isStaleFirstRequest = first == 0 && step >= 2 && !configuration.isSynchronous
    return deliver(delivery, of: isStaleFirstRequest ? service.models.newest?.step ?? 0 : first, to: worker)
  }

  /// Answers a momentum of `step`, which requests the next model or a newer one.
  mutating func serve(_ worker: NodeID, whatFollows step: Int, isLate: Bool) -> [Action] {
    let next = max(step + 1, service.models.newest?.step ?? 0)
    // In a synchronous run, servers take turns sending the model. A late worker cannot know whose turn it is.
    let isOutOfTurn = isLate && configuration.isSynchronous
    return deliver(isOutOfTurn ? .model : delivery(of: next, to: worker, whichHas: step), of: next, to: worker)
  }

  /// Offers the final model to all workers that take part, also to those that have not asked for it.
  mutating func publishFinalModel() -> [Action] {
    // A worker that lacks the previous model asks one server after the other, and these must stay for that.
    let settings = configuration.settings
    let isWhole = settings.lingerMilliseconds < configuration.quorums.servers.count * settings.retryMilliseconds
    for worker in workers where inputs.departures.of(.worker)[worker] == nil {
      guard isWhole || service.awaitedStep(of: worker) != step else { continue }
      let delivery = isWhole ? .model : delivery(of: step, to: worker, whichHas: step - 1)
      service.postpone(ModelService.Request(step: step, delivery: delivery), of: worker)
    }
    return publishModel()
  }

  private func delivery(of step: Int, to worker: NodeID, whichHas base: Int) -> ModelDelivery {
    let delivery = configuration.delivery(from: id, to: worker, at: step)
    return delivery == .model && configuration.isQuantized ? .increments(base: base) : delivery
  }

  /// Sends `worker` the model of `first` or a newer one, or its hash, as soon as there is one.
  private mutating func deliver(_ delivery: ModelDelivery, of first: Int, to worker: NodeID) -> [Action] {
    guard first <= step, !isResuming else {
      service.postpone(ModelService.Request(step: first, delivery: delivery), of: worker)
      return []
    }
    guard let kept = service.models.vector(of: first) else { return [] }
    service.dropRequest(of: worker, upTo: kept.step)
    inputs.arrivals.modelSent(of: kept.step, to: worker, at: now)
    let reply = service.reply(delivery, of: kept.vector, step: kept.step, to: worker, at: now)
    return reply.map { .send($0, to: [worker]) }
  }

  mutating func serve(_ server: NodeID, gatherModelOf step: Int) -> [Action] {
    // If this server has not reached that gather, its model will go to all servers anyway.
    guard let vector = service.gatherModels[step] else { return [] }
    return service.answer(server, with: [.vector(.gatherModel, step: step, vector)], at: now)
  }
}
