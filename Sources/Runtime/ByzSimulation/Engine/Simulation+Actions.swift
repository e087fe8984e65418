import ByzAdversary
import ByzModels
import ByzProtocol
import ByzTopology

/// What the machines ask for.
extension Simulation {
  /// Lets `node` handle `event`, and performs its actions.
  ///
  /// - Parameter author: the author of the event's vector, if it has one.
  func feed(_ event: Event, to node: Int, author: Int? = nil) throws {
    guard nodes[node].condition == .running else { return }
    try trace(.event(event), at: node)
    if case .start = event {
      try beginDueFailures(of: node)
      guard nodes[node].condition == .running else { return }
    }
    let actions = nodes[node].machine.handle(event, at: now.sinceStart)
    if case .gradient(let step, draw: 0, _, _, _) = event { checker.computed(step, by: node) }
    if case .received(.resumption(let vote), let sender, _) = event, !vote.isListing {
      recovery.received(vote, from: sender, by: node)
    }
    switch event {
    case .saved, .listed: recovery.follow(disk: nodes[node].disk.steps, of: node, at: now)
    default: break
    }
    let isRejected = actions.contains(where: \.isRejection)
    if case .received(let message, _, let signed) = event, case .vector(let kind, let step)? = message.subject,
      let author, !isRejected
    {
      checker.accepted(kind, step: step, isWhole: message.vector != nil, from: author, by: node)
      if let signed, isHonest[node], !isHonest[author] {
        equivocations?.accepted(signed.statement, as: kind, by: node)
      }
    }
    if case .received(let message, let sender, _) = event, !isRejected, sender.role == .server, certificates == nil {
      switch message {
      case .vector(let kind, configuration.training.steps, _), .hash(let kind, configuration.training.steps, _):
        checker.acceptedFinalModel(as: kind, from: sender, by: node)
      default: break
      }
    }
    for action in actions where nodes[node].condition == .running {
      checker.performed(action, fingerprint: fingerprints.of(action, by: node), by: node, at: now)
      if let (invariant, flaw) = recovery.performed(action, by: node, at: now) {
        checker.report(invariant, node, flaw)
      }
      if isHonest[node], let flaw = agreement?.performed(action, at: now) { checker.report(.agreement, node, flaw) }
      if isHonest[node], let flaw = certificates?.performed(action, by: roster.id(node)) {
        checker.report(.certificate, node, flaw)
      }
      try perform(action, of: node)
    }
    if checksInvariants, isHonest[node], let flaw = nodes[node].machine.checkInvariants() {
      checker.report(.state, node, flaw)
    }
    // The checker cannot see the progress of a node that is not yet allowed to sign.
    if !configuration.areVectorsSigned || nodes[node].hasSentVector { checker.checkProgress(node, at: now) }
    try beginDueFailures(of: node)
  }

  private func perform(_ action: Action, of node: Int) throws {
    nodes[node].failures?.observe(action)
    switch action {
    case .send(let message, _):
      if let step = message.committedStep {
        let next = SigningPosition(generation: nodes[node].session.generation, step: step + 1)
        nodes[node].disk.signed = max(nodes[node].disk.signed, next)
      }
      try transmit(action, from: node)
    case .forward, .garble:
      try transmit(action, from: node)
    case .computeGradient(let step, let draw, let poison, let work, let parameters):
      let promise = gradients.compute(
        of: node, at: parameters, step: step, draw: draw, poison: poison, work: work)
      guard let promise else { return }
      // Only attackers do more than the full work. They are assumed to have the hardware for that.
      let count = Double(topology.training.localSteps) * min(1, work?.share(of: configuration.work) ?? 1)
      let each = topology.schedule.workerGradients[roster.id(node)] ?? topology.schedule.gradient
      queue.insert(
        .gradient(
          promise, step: step, draw: draw, node: node, incarnation: nodes[node].incarnation,
          generation: nodes[node].session.generation),
        at: now + VirtualTime(milliseconds: count * each))
    case .adjustLabels(let reference):
      gradients.adjustLabels(of: node, to: reference)
    case .schedule(.fault(let number), let milliseconds):
      insert(.timer(.fault(number)), for: node, afterMilliseconds: Double(milliseconds))
    case .schedule(let timer, let milliseconds):
      queue.insert(
        .timer(timer, node: node, incarnation: nodes[node].incarnation, generation: nodes[node].session.generation),
        at: now + VirtualTime(milliseconds: Double(milliseconds)))
    case .report(let report):
      try trace(.reported(report), at: node)
      if case .adopted = report, isHonest[node] { catchUps += 1 }
      if isHonest[node] { equivocations?.used(report, by: node) }
      if case .updated(configuration.training.steps, _, _, _, _) = report, nodes[node].incarnation == 0 {
        nodes[node].hasDeadline = true
      }
      // Attackers can use up both waits for the start. As for the servers, a stall then counts from the first gather.
      if case .inputs(0, .sentHash) = report, isHonest[node] { lastProgress = now }
      switch report {
      case .counted, .compared, .inputs: return
      default: break
      }
      // A worker reaches the last step only with the final model.
      try advance(node, to: roster.isServer(node) ? report.step : min(report.step, configuration.training.steps - 1))
    case .notify(let notice):
      try handle(notice, of: node)
    case .save(let checkpoint):
      try saveInBackground([checkpoint], of: node)
      // A server lists only what has reached its disk.
      let isSynced = checkpoint.step == configuration.training.steps || listsDisk(node)
      nodes[node].unsyncedStep = isSynced ? nil : checkpoint.step
    case .keepCheckpoint(let step):
      nodes[node].disk.commonStep = step
    case .keepSharedCheckpoints(let steps):
      nodes[node].disk.sharedSteps = steps
    case .warn(let warning):
      try trace(.warned(warning), at: node)
    case .persistGenerations(var state):
      state.hasCompleted = nodes[node].disk.promised?.hasCompleted == true
      nodes[node].disk.promised = state
    case .persistResult(let certificate):
      nodes[node].disk.statements += certificate
      noteResult(of: node)
    case .enter(let generation, let retained, let claimants):
      try sendHeldMessages(of: node)
      try trace(.entered(generation: generation, claimants: claimants), at: node)
      try enter(generation, saving: retained, by: node)
    case .persistSigningLimit(let position):
      nodes[node].disk.reserved = position
    case .persistStatement(let statement):
      nodes[node].disk.statements.append(statement)
      let isOwn = isHonest[node] && statement.statement.author == roster.id(node)
      guard isOwn, statement.statement.isOfFinalModel else { return }
      firstSignedAt = firstSignedAt ?? now
      if signatures.contradicts(statement) {
        checker.report(.consistency, node, "signed two different final models in one generation")
      }
    case .convict(let evidence):
      nodes[node].disk.proofs.append(evidence)
      if isHonest[node] { equivocations?.convicted(evidence.author, at: now) }
      try trace(.convicted(evidence), at: node)
    case .reject(let sender, let reason):
      try trace(.rejected(from: sender, reason), at: node)
    case .diverge: try end(node, .diverged)
    case .finish:
      if isHonest[node], !nodes[node].isSettled { checker.report(.result, node, "ended without a result") }
      try beginDueFailures(of: node)
      guard nodes[node].condition == .running else { return }
      try sendHeldMessages(of: node)
      try end(node, .finished)
    // In the simulator, colluding nodes already know all momentums.
    case .leak: break
    }
  }

  private func handle(_ notice: Notice, of node: Int) throws {
    try trace(.notified(notice), at: node)
    switch notice {
    case .finalModel: return try advance(node, to: configuration.training.steps)
    case .uncertified: nodes[node].hasGivenUp = true
    case .stalled: return try saveInBackground(nodes[node].machine.checkpoints, of: node)
    case .left: nodes[node].hasLeft = true
    case .stopped: break
    }
    // From now on, this node reports no signatures that could convict a peer.
    if isHonest[node] { reportUnconvicted() }
    settle(node)
  }
}

extension Report {
  var step: Int {
    switch self {
    case .updated(let step, _, _, _, _), .adopted(let step, _, _), .resumed(let step, _): step
    case .estimated(let step, _, _, _, _), .forged(let step, _, _): step + 1
    case .rejected(let step, _, _), .nonFinite(let step), .counted(let step, _): step
    case .inputs(let step, _): step
    case .compared: 0
    }
  }
}
