import ByzNumerics

/// Which model a request gets (`ModelService`).
extension ServerMachine {
  /// Sends `worker` a model of step `first` or newer.
  ///
  /// - Parameter exactly: whether to prefer the model of `first`, so that a worker that asks several servers gets
  ///   models of one step. A momentum requests the newest model, and may get only its digest.
  mutating func serve(_ worker: NodeID, modelFrom first: Int, exactly: Bool) -> [Action] {
    guard first <= step, !isResuming else {
      // The worker may have restarted, and its explicit request replaces earlier ones.
      if exactly { service.dropRequest(of: worker) }
      let isDigest = !exactly && configuration.names(modelOf: id, to: worker, at: first)
      service.postpone(ModelService.Request(step: first, isDigest: isDigest), of: worker)
      return []
    }
    guard let kept = exactly ? service.models.vector(of: first) : service.models.newest else { return [] }
    service.dropRequest(of: worker, upTo: kept.step)
    arrivals.modelSent(of: kept.step, to: worker, at: now)
    if !exactly, configuration.names(modelOf: id, to: worker, at: kept.step) {
      return service.serve(worker, digestOf: kept.step) + lingering.resendDone(to: worker)
    }
    let model = Message.vector(.model, step: kept.step, service.rounded(kept.vector, of: kept.step))
    return service.answer(worker, with: [model], at: now) + lingering.resendDone(to: worker)
  }

  /// Sends `worker` what its momentum of `step` requests: the next model if it is this server's turn, or the digest.
  mutating func serve(_ worker: NodeID, whatFollows step: Int) -> [Action] {
    let next = step + 1
    switch configuration.reply(of: id.index, to: worker.index, at: next) {
    case .model:
      return serve(worker, modelFrom: next, exactly: false)
    case .digest:
      return service.serve(worker, digestOf: next)
    case .nothing:
      // A request for the next model may have overtaken this momentum, and remains valid.
      service.dropRequest(of: worker, upTo: step)
      return []
    }
  }

  mutating func serve(_ server: NodeID, gatherModelOf step: Int) -> [Action] {
    // If this server has not reached that gather, its model will go to all servers anyway.
    guard let vector = service.gatherModels[step] else { return lingering.resendDone(to: server) }
    return service.answer(server, with: [.vector(.gatherModel, step: step, vector)], at: now)
      + lingering.resendDone(to: server)
  }
}
