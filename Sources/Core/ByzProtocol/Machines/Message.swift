import ByzNumerics

/// The kind of a vector that nodes exchange.
package enum VectorKind: UInt8, CaseIterable, Sendable {
  /// theta_t, a server's model at the start of step t: sent to workers in a Scatter round, and to servers that fell
  /// behind.
  case model = 1
  /// m_t, a worker's momentum of step t: sent to servers.
  case momentum = 2
  /// A server's model between the update of step t and the gather: sent to servers in a Gather round.
  case gatherModel = 3
  /// theta_t, saved before all servers stopped: sent to servers that lack it, so that all can resume.
  case checkpoint = 4
  /// The model after the last step, from any node that has it, in any generation (`Ending`). It is not signed: the
  /// receiver compares it with the servers' signatures, or takes a median.
  case finalModel = 5

  /// The role of the nodes that make such vectors.
  package var sender: Role { self == .momentum ? .worker : .server }
}

/// Why a node sends signed statements.
package enum StatementTopic: UInt8, CaseIterable, Sendable {
  /// A report of what other nodes signed recently.
  case news = 0
  /// A proof of equivocation: two statements that contradict each other.
  case proof = 1
  /// The sender's incarnation, a random number, with a request for the first statement that the receiver knows of the
  /// sender.
  case incarnation = 2
  /// The reply to `incarnation`: the first statement that the sender knows of the receiver, or the sender's own
  /// incarnation if it lost its records.
  case firstStatement = 3
  /// A server's signature of its final model (`FinalSignatures`).
  case finalModel = 4
}

/// A message between nodes. `traits` has the sender, receiver, slot and size of each kind.
///
/// Large and rare cases are indirect, here and in `Action`, so that the frequent ones are cheap to copy.
package enum Message: Hashable, Sendable {
  /// A vector of one step.
  ///
  /// A momentum also requests the next model or its hash (`ModelDelivery`), so a normal step needs no requests.
  case vector(VectorKind, step: Int, Vector)
  /// A server's vector that another node passes on, with that server's signature. It counts as sent by that server.
  indirect case forwarded(VectorKind, step: Int, Vector, of: NodeID)
  /// Requests the vector of `step`, or a newer one if the receiver no longer keeps it. If it does not exist yet, the
  /// receiver sends it later.
  ///
  /// A server that requests a model may have fallen behind. It gets all models from `step` on, newest first, and the
  /// models of gathers from `step` - 1 on. Where vectors are signed, it also requests models from workers, which keep
  /// those of their last median.
  ///
  /// A server's request for momentums also shows that it has reached `step`.
  case request(VectorKind, step: Int)
  /// The hash of the sender's model or gather model, for a receiver that gets the same vector elsewhere. The sender
  /// signs it as it would sign the vector.
  indirect case hash(VectorKind, step: Int, Statement.Hash)
  /// The quantized change from the sender's model of `step` to its next one. It is not signed, since a worker uses the
  /// result only if that has the hash which the sender has signed (`IncrementChains`).
  case increment(step: Int, Vector)
  /// Requests the model of `step` as increments from the model of the earlier step `base`, which the worker has. If
  /// `base` is `step` itself, it requests only the hash.
  case incrementRequest(step: Int, base: Int)
  /// What the sender, a server, has said in an agreement on inputs.
  indirect case agreement(AgreementMessage)
  /// A decided vector that the receiver has requested in its agreement message. Only its hash shows that the given node
  /// made it.
  indirect case input(InstanceID, Vector, of: NodeID)
  /// Measures the round-trip time between two servers at the beginning of `step` (`RoundTrips`).
  case ping(step: Int)
  /// The reply to the ping of `step`.
  case pong(step: Int)
  /// The steps from which the sender, a restarted server, can resume.
  indirect case resumption(ResumeVote)
  /// The sender's generation, and whether it wants another one.
  case generation(GenerationVote)
  /// Signed statements of any nodes, where vectors are signed.
  case statements(StatementTopic, [SignedStatement])
  /// How many of the receiver's momentums arrived in time at the sender, a server, and were used.
  indirect case counts(MomentumCounts)
  /// From a worker, the shares of its classes. From a server, the reference to which workers adjust their labels.
  indirect case classShares(ClassShares)
  /// From a worker, its number of examples. From a server, the target of `EqualWork`.
  case examples(Int)
  /// From a worker, the report on its own data. From a server, the first one that it has got from each worker.
  case dataReports(DataReports)
  /// The sender takes no part in `step` and later ones (`Departures`).
  case left(step: Int)
  /// The sender needs nothing more: it has the final model with this certificate. That is empty in a run without
  /// certificates, and from a worker whose servers have stopped.
  case done([SignedStatement])

  /// The step of the vector or hash that is sent or requested, or in which the message is sent.
  package var step: Int? {
    switch self {
    case .vector(_, let step, _), .forwarded(_, let step, _, _), .request(_, let step), .hash(_, let step, _),
      .increment(let step, _), .incrementRequest(let step, _), .left(let step), .ping(let step), .pong(let step):
      step
    case .agreement(let message): message.instance.step
    case .input(let instance, _, _): instance.step
    case .resumption, .generation, .statements, .counts, .classShares, .examples, .dataReports, .done: nil
    }
  }

  /// The vector in the message, if any.
  package var vector: Vector? {
    switch self {
    case .vector(_, _, let vector), .forwarded(_, _, let vector, _), .input(_, let vector, _),
      .increment(_, let vector):
      vector
    default: nil
    }
  }

  /// The hash of the message's vector, or the hash that is sent instead of a vector.
  var vectorHash: Statement.Hash? { if case .hash(_, _, let hash) = self { hash } else { vector?.hash } }

  /// The step of the sender's own vector or hash, for which it must never sign a different one. Nil for checkpoints,
  /// final models and all other messages.
  package var committedStep: Int? {
    switch self {
    case .vector(.checkpoint, _, _), .hash(.checkpoint, _, _), .vector(.finalModel, _, _): nil
    case .vector(_, let step, _), .hash(_, let step, _): step
    default: nil
    }
  }

  /// What the author of the message's vector or hash signs; nil for messages that are never signed.
  package var subject: Statement.Subject? {
    switch self {
    case .vector(.finalModel, _, _): nil
    case .vector(let kind, let step, _), .forwarded(let kind, let step, _, _), .hash(let kind, let step, _):
      .vector(kind, step: step)
    default: nil
    }
  }

  /// Whether the sender takes no further step.
  var isFarewell: Bool {
    switch self {
    case .done, .left: true
    default: false
    }
  }

  /// The node that made the message, if `peer` sent it.
  package func author(sentBy peer: NodeID) -> NodeID {
    if case .forwarded(_, _, _, let author) = self { author } else { peer }
  }
}
