import ByzNumerics

extension ServerMachine {
  /// Sends `worker` a model of step `first` or newer.
  ///
  /// - Parameter exactly: whether to prefer the model of `first`, so that a worker that asks several servers gets
  ///   models of one step. A momentum requests the newest model.
  mutating func serve(_ worker: NodeID, modelFrom first: Int, exactly: Bool) -> [Action] {
    guard first < configuration.modelSteps else { return [] }
    guard first <= step, !isResuming else {
      let request = (step: first, isDigest: false)
      // The worker may have restarted, and its explicit request replaces earlier ones.
      if exactly { pendingRequests[worker] = request } else { addPendingRequest(request, of: worker) }
      return []
    }
    guard let kept = exactly ? sentModels.vector(of: first) : sentModels.newest else {
      // A server that has jumped into the last gather has no model of the run's last step.
      if case .lingering = phase { return requestHistory() }
      return []
    }
    removePendingRequest(of: worker, upTo: kept.step)
    arrivals.modelSent(of: kept.step, to: worker, at: now)
    return answer(worker, with: .model, kept.step, modelForWorkers(of: kept.step, kept.vector))
      + lingering.resendDone(to: worker)
  }

  /// Sends `peer` a vector that it requested, unless it was sent a moment ago.
  mutating func answer(_ peer: NodeID, with kind: VectorKind, _ step: Int, _ vector: Vector) -> [Action] {
    replies.grant(kind, step: step, to: peer, at: now) ? [.send(.vector(kind, step: step, vector), to: [peer])] : []
  }

  /// Sends `worker` what its momentum of `step` requests: the next model if it is this server's turn, or the digest.
  mutating func serve(_ worker: NodeID, whatFollows step: Int) -> [Action] {
    let next = step + 1
    switch configuration.reply(of: id.index, to: worker.index, at: next) {
    case .model:
      return serve(worker, modelFrom: next, exactly: false)
    case .digest where next < configuration.training.steps:
      guard let model = sentModels[next] else {
        addPendingRequest((step: next, isDigest: true), of: worker)
        return []
      }
      removePendingRequest(of: worker, upTo: next)
      return [.send(.digest(step: next, digest(of: next, model)), to: [worker])]
    case .digest, .nothing:
      // A request for the next model may have overtaken this momentum, and remains valid.
      removePendingRequest(of: worker, upTo: step)
      return []
    }
  }

  /// Momentums can overtake each other. The worker's request for the newest step counts, and at the same step that for
  /// a model rather than a digest.
  mutating func addPendingRequest(_ request: PendingRequest, of worker: NodeID) {
    if let known = pendingRequests[worker],
      known.step > request.step || (known.step == request.step && request.isDigest)
    {
      return
    }
    pendingRequests[worker] = request
  }

  mutating func removePendingRequest(of worker: NodeID, upTo step: Int) {
    if let request = pendingRequests[worker], request.step <= step { pendingRequests[worker] = nil }
  }

  mutating func modelForWorkers(of step: Int, _ model: Vector) -> Vector {
    if configuration.training.precision == .float32 { return model }
    if let known = modelsForWorkers[step] { return known }
    let rounded = configuration.encoding.rounded(model).lasting
    modelsForWorkers[step] = rounded
    return rounded
  }

  mutating func digest(of step: Int, _ model: Vector) -> ModelDigest {
    if let known = digests[step] { return known }
    let digest = ModelDigest(
      of: modelForWorkers(of: step, model), step: step, topologyDigest: configuration.topologyDigest)
    digests[step] = digest
    return digest
  }

  mutating func serve(_ server: NodeID, gatherModelOf step: Int) -> [Action] {
    // If this server has not reached that gather, its model will go to all servers anyway.
    guard let vector = sentGatherModels[step] else { return lingering.resendDone(to: server) }
    return answer(server, with: .gatherModel, step, vector) + lingering.resendDone(to: server)
  }
}
