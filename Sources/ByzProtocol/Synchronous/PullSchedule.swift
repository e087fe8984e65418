/// Which servers send a worker their models.
extension ProtocolConfiguration {
  /// Whether `step` is the first one or comes right after a gather. At such steps the outliers filter takes its
  /// reference.
  public func isReference(_ step: Int) -> Bool { step == 0 || gathers(after: step - 1) }

  /// The order in which `worker` tries the servers: the one at position j starts with the server at position
  /// (j + t) mod n_ps.
  public func pullOrder(of worker: Int, at step: Int) -> [NodeID] {
    (0..<quorums.servers.count).map { .server(firstServer(of: worker, at: step + $0)) }
  }

  /// Takes and returns the index of a node.
  private func firstServer(of worker: Int, at step: Int) -> Int {
    let position = quorums.workers.position(of: worker) ?? 0
    return quorums.servers.index(at: (position + step) % quorums.servers.count)
  }

  /// The servers that send `worker` their model of `step` in reply to its momentum of the step before.
  public func modelSenders(to worker: Int, at step: Int) -> [NodeID] {
    quorums.serverIDs.filter { reply(of: $0.index, to: worker, at: step) == .model }
  }

  /// Whether a server sends hashes in place of models. Where servers agree on inputs, honest ones have the same model.
  var namesModels: Bool { agreesOnInputs && !sendsWholeModels }

  /// Whether `server` of an asynchronous run replies to a momentum with only the digest of its model of `step`.
  ///
  /// For each worker, f_ps + 1 servers send the model itself, in turns. So any n_ps - f_ps replies include one of them.
  func names(modelOf server: NodeID, to worker: NodeID, at step: Int) -> Bool {
    guard namesModels, step < training.steps, let sender = quorums.position(of: server),
      let receiver = quorums.position(of: worker)
    else { return false }
    let senders = quorums.servers.byzantine + 1
    return (sender + senders * receiver + step) % quorums.servers.count >= senders
  }

  enum MomentumReply: Equatable { case model, digest, nothing }

  /// What `server` sends `worker` for `step` in reply to the momentum of the step before.
  func reply(of server: Int, to worker: Int, at step: Int) -> MomentumReply {
    guard let pull = training.mode.pull, step < training.steps else { return .model }
    if firstServer(of: worker, at: step) == server { return .model }
    if pull.isCertified && step > 0 { return quorums.servers.byzantine > 0 ? .digest : .nothing }
    return isReference(step) ? .model : .nothing
  }
}
