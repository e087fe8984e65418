/// What a server sends a worker in reply to its momentum.
///
/// A worker needs a model only once if honest servers have the same one. So servers take turns in sending it, and the
/// others send its hash or nothing. A worker that lacks a model requests it.
///
/// A worker whose site has a server, its *home server*, gets every model from that one alone, so that none crosses a
/// slow link. If that fails, the worker asks the servers whose turn it would be otherwise (`StandIns`).
package enum ModelDelivery: Equatable {
  case model, hash, nothing
  /// The hash, and the increments that lead to the model from that of the step `base`, which the worker has.
  case increments(base: Int)
}

extension ProtocolConfiguration {
  /// How `server` delivers its model of `step` to `worker`.
  package func delivery(from server: NodeID, to worker: NodeID, at step: Int) -> ModelDelivery {
    switch kind {
    case .paper:
      return .model
    case .agreed:
      guard agreesOnInputs, !sendsWholeModels else { return .model }
      // After the last step, servers that are done would not answer a request for an increment.
      if let home = homeServers[worker], step < training.steps { return server == home ? .model : .hash }
      return hasTurn(server, for: worker, at: step) ? .model : .hash
    case .synchronous:
      if pullOrder(of: worker.index, at: step).first == server { return .model }
      return isReference(step) || step == training.steps ? .model : .nothing
    }
  }

  /// Whether `server` is one of the f_ps + 1 whose turn it is, so that any n_ps - f_ps replies include one of them. A
  /// home server always has a turn.
  package func hasTurn(_ server: NodeID, for worker: NodeID, at step: Int) -> Bool {
    guard let sender = quorums.position(of: server), let receiver = quorums.position(of: worker) else { return true }
    let count = quorums.servers.count
    let senders = quorums.servers.byzantine + 1
    guard let home = homeServers[worker].flatMap(quorums.position) else {
      return (sender + senders * receiver + step) % count < senders
    }
    // The others take turns by their distance from it, so that equal sites send equally much in each step.
    let distance = (sender + count - home) % count
    return distance == 0 || (distance + step) % (count - 1) < senders - 1
  }

  /// The servers that send `worker` their model of `step`, or its hash, without a request.
  package func modelSenders(to worker: Int, at step: Int) -> [NodeID] {
    quorums.serverIDs.filter { agreesOnInputs || delivery(from: $0, to: .worker(worker), at: step) == .model }
  }

  /// Whether `step` is the first one or comes right after a gather. At such steps the outliers filter takes its
  /// reference.
  package func isReference(_ step: Int) -> Bool { step == 0 || gathers(after: step - 1) }

  /// The order in which `worker` tries the servers: the one at position j starts with the server at position
  /// (j + t) mod n_ps.
  package func pullOrder(of worker: Int, at step: Int) -> [NodeID] {
    let first = (quorums.workers.position(of: worker) ?? 0) + step
    return (0..<quorums.servers.count).map { .server(quorums.servers.index(at: (first + $0) % quorums.servers.count)) }
  }
}

/// The origin of the parameters at which a worker computed a gradient.
package enum ModelSource: String, CaseIterable, Sendable {
  /// The coordinate-wise median of a quorum of servers' models.
  case median
  /// One server's model that the filters accepted.
  case filtered
  /// A model that f_ps + 1 servers have sent, so that it is an honest server's although a filter rejected it.
  case confirmed
}
