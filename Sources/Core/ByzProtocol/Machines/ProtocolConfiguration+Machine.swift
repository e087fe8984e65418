import ByzNumerics

extension ProtocolConfiguration {
  /// The state machine of an honest node, with its wrappers, before its first event.
  ///
  /// - Parameters:
  ///   - id: the node.
  ///   - checkpoints: its checkpoints of a run that was stopped; nil in a new run.
  ///   - previous: what its previous process has promised; nil if it has no record of this run.
  ///   - workShare: the share of the full work that a worker does, above 0 and at most 1.
  ///   - signing: the node's signer and signing record; nil where vectors are not signed.
  ///   - initialModel: makes theta_0, of d elements. Only a server without `checkpoints` calls it.
  package func honestMachine(
    of id: NodeID, resuming checkpoints: [Checkpoint]? = nil, after previous: CrossGenerationState.Durable? = nil,
    workShare: Double = 1, signing: Signing? = nil, initialModel: () throws -> Vector
  ) rethrows -> any Machine {
    let start: GenerationMachine.Start = previous.map { .restart($0) } ?? (checkpoints == nil ? .first : .unknown)
    let resumed: GenerationMachine.Factory = { checkpoints, state in
      guard id.role == .server else {
        return WorkerMachine(id.index, self, resuming: checkpoints, workShare: workShare, inheriting: state)
      }
      // The server takes its model from a checkpoint.
      let unused = checkpoints.first?.model ?? Vector(repeating: 0, count: dimension)
      return ServerMachine(id.index, self, model: unused, resuming: checkpoints, inheriting: state)
    }
    let trainer =
      try id.role == .server && checkpoints == nil
      ? ServerMachine(id.index, self, model: initialModel(), inheriting: start.state)
      : resumed(checkpoints ?? [], start.state)
    let newest = checkpoints?.max { $0.step < $1.step }
    var machine: any Machine = trainer
    // Agreement on a generation needs n_ps > 3 f_ps.
    if quorums.hasServerMajority {
      machine = GenerationMachine(trainer, self, start: start, newest: newest, makeMachine: resumed)
    }
    if let signing { machine = SigningMachine(machine, self, signing) }
    machine = Ending(machine, self, signing, after: previous, newest: newest)
    return comparesData ? ReportRelay(machine, self) : machine
  }
}
