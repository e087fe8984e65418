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
    let delivery = isOutOfTurn ? .model : configuration.delivery(from: id, to: worker, at: next)
    return deliver(
      delivery == .model && configuration.isQuantized ? .increments(base: step) : delivery, of: next, to: worker)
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
