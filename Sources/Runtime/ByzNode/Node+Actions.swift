import ByzHistory
import ByzAdversary
import ByzMetrics
import ByzNumerics
import ByzProtocol
import ByzPythonBridge
import ByzRunStore
import ByzSystem
import ByzText
import ByzTopology
import ByzTransport
import ByzVectorStore
import Foundation
import Logging

/// What the machine asks for.
extension Node {
  func pass(_ event: Event) throws {
    guard !isClosing else { return }
    meter.charge(\.links)
    let actions = machine.handle(event, at: started.duration(to: .now))
    meter.charge(\.machine)
    if let failure = CustomFunctions.shared.failure { return lifecycle.fail("\(failure)") }
    for action in actions where lifecycle.isActive { try perform(action) }
    if lifecycle.isActive, let failure = VectorStore.current?.failure { end(ofStore: failure) }
    try beginDueFailures()
  }

  func end(ofStore failure: String) {
    let advice = "free some space or set \(VectorPlacement.directoryVariable), and resume the node"
    lifecycle.fail("\(failure); \(advice)", status: ExitStatus.temporary)
  }

  func perform(_ action: Action) throws {
    failures.observe(action)
    switch action {
    case .send(let message, let receivers):
      if let step = message.committedStep, topology.areVectorsSigned {
        updateRestartRecord { try $0.note(signing: SigningPosition(generation: generation, step: step)) }
      }
      watchdog.note(sending: message, to: receivers)
      if lifecycle.isActive { try transmit(action) }
    case .computeGradient(let step, let draw, let poison, let work, let parameters):
      gradients?.compute(step: step, draw: draw, poison: poison, work: work, at: parameters, in: generation)
    case .adjustLabels(let reference):
      gradients?.adjustLabels(to: reference)
    case .schedule(let timer, let milliseconds):
      timers.schedule(timer, afterMilliseconds: milliseconds)
    case .report(let report):
      note(report)
    case .notify(let notice):
      handle(notice)
    case .save(let checkpoint) where checkpoint.model != nil && checkpoint.step == topology.training.steps:
      // A worker's final model has a file of its own, without the momentum.
      let momentum = id.role == .worker ? [Checkpoint(step: checkpoint.step, momentum: checkpoint.momentum)] : []
      checkpoints.saveAndWait([checkpoint] + momentum)
      if id.role == .server, topology.agreesOnInputs { try ensureSaved(finalCheckpoint: checkpoint) }
    case .save(let checkpoint):
      checkpoints.save(checkpoint)
    case .keepCheckpoint(let step):
      checkpoints.keep(step: step)
    case .keepSharedCheckpoints(let steps):
      checkpoints.keep(shared: steps)
    case .warn(let warning):
      logger.warning("\(warning)")
      if case .otherCertificate = warning { record.note(warnings: ["\(warning)"]) }
    case .persistGenerations(let state):
      updateRestartRecord { try $0.persistGenerations(state.generations) }
      note(departures: state.departures)
    case .enter(let generation, let retained, let claimants):
      try enter(generation, saving: retained, claimants: claimants)
    case .persistSigningLimit(let position):
      updateRestartRecord { try $0.persistSigningLimit(below: position) }
    case .forward, .garble:
      try transmit(action)
    case .persistStatement(let signed) where signed.statement.isOfFinalModel:
      updateRestartRecord {
        try $0.note(signing: SigningPosition(generation: generation, step: topology.training.steps))
      }
      keep(signatures: [signed])
    case .persistResult(let certificate):
      persistResult(with: certificate)
    case .persistStatement(let statement):
      updateRestartRecord { try $0.persistStatement(statement) }
    case .convict(let evidence):
      note(evidence)
    case .reject(let sender, let reason):
      links.countDropped(from: sender, reason.rawValue)
    case .diverge(let step):
      lifecycle.fail(NodeOutcome.divergence(of: id.role, at: step), as: .diverged, status: ExitStatus.unrecoverable)
    case .finish:
      try beginDueFailures()
      try sendHeldMessages()
      isClosing = true
      try finishIfAllIsSent()
    case .leak(let message, let sender):
      try (links as? Transport)?.leak(message, of: sender)
    }
  }

  func enter(_ generation: Int, saving retained: [Checkpoint], claimants: [NodeID]) throws {
    let names = record.isResuming ? "" : claimants.map(\.description).joined(separator: ", ")
    record.note(generation: generation, claimants: claimants)
    logger.notice(
      """
      enters generation \(generation) at step \(record.step): the run has made no step since nodes were restarted, and \
      continues from its checkpoints\(names.isEmpty ? "" : "; restarts were claimed by \(names)")
      """)
    self.generation = generation
    lifecycle.enterGeneration()
    watchdog.isFinishing = false
    gradients?.validated = nil
    try sendHeldMessages()
    links.enter(generation: generation)
    timers.cancelAllButFaults()
    checkpoints.saveAndWait(retained)
    try pass(.restored(Self.checkpoints(of: id, in: topology, directory, logger: logger).updated(with: retained)))
  }

  /// Ends a server that cannot save its final model, before it signs that. On a full disk it first waits for room, like
  /// a paused process: a restart would lose all steps since the disk filled.
  private func ensureSaved(finalCheckpoint checkpoint: Checkpoint) throws {
    let deadline = ContinuousClock.now + Ending.maxOutage
    if !checkpoints.hasFinalModel, checkpoints.isDiskFull {
      logger.error("the disk has no room for the final model; free some space within ten minutes")
    }
    while !checkpoints.hasFinalModel, checkpoints.isDiskFull, !mailbox.isInterrupted, .now < deadline {
      try watchdog.check(at: record.step, workingSince: nil, writeFailure: checkpoints.writeFailure)
      usleep(500_000)
      checkpoints.saveAndWait([checkpoint])
    }
    guard !checkpoints.hasFinalModel else { return }
    let reason =
      "cannot write \(directory.checkpoint(of: id, step: checkpoint.step)): \(checkpoints.writeFailure ?? "")"
    if mailbox.isInterrupted { return lifecycle.finish(.interrupted, reason) }
    lifecycle.fail(reason, status: ExitStatus.temporary)
  }

  /// If the update fails, the node ends: it must not sign or promise what it could forget.
  private func updateRestartRecord(_ write: (RestartRecord) throws -> Void) {
    do { try write(restartRecord) } catch { lifecycle.fail("\(error)", status: ExitStatus.temporary) }
  }

  /// The node continues if the disk is full. Otherwise a Byzantine worker could end it by leaving.
  func note(departures: [NodeID: Int]) {
    do { try restartRecord.note(departures: departures) } catch {
      logger.warning("\(error); after a restart, this server may not know which peers have left")
    }
  }

  private func keep(signatures: [SignedStatement]) {
    do { try directory.add(signatures, toSignaturesOf: id, in: topology) } catch {
      logger.warning("\(error); a model that is exported here may lack its certificate")
    }
  }

  private func persistResult(with certificate: [SignedStatement]) {
    watchdog.isFinishing = true
    lifecycle.noteResult()
    doneAt = .now
    guard certificate.isEmpty else { return keep(signatures: certificate) }
    // If the final model could not be written, its file may still have that of a run with other settings.
    if checkpoints.hasFinalModel { updateRestartRecord { try $0.persistCompletion() } }
  }

  func note(_ evidence: Evidence) {
    let author = evidence.author
    if author == id {
      logger.error(
        """
        another process signs with the key of \(id), or its disk was copied: the other nodes reject this node from now \
        on
        """
      )
    }
    for blockage in topology.blockages(by: [author]) { logger.error("\(blockage)") }
    do {
      try directory.write(evidence, of: id, in: topology)
      logger.warning(
        "\(author) has signed two different vectors for one step; proof: \(directory.evidence(against: author, of: id))"
      )
    } catch {
      logger.error("\(author) has signed two different vectors for one step, but the proof cannot be saved: \(error)")
    }
  }

  func handle(_ notice: Notice) {
    switch notice {
    case .finalModel(let parameters, _):
      record.noteFinalModel()
      gradients?.finish(with: parameters, in: generation)
      gradients?.awaitProgram()
    case .uncertified:
      lifecycle.depart(.uncertified, "\(notice)")
    case .stalled:
      checkpoints.saveAll(machine.checkpoints)
      logger.warning("\(notice); step \(record.step) is saved, and this server keeps serving")
    case .left: depart(.left, after: notice, logging: "\(notice)")
    case .stopped: depart(.stopped, after: notice, logging: "stops at step \(record.step): \(notice)")
    }
  }

  private func depart(_ outcome: Outcome, after notice: Notice, logging message: String) {
    watchdog.isFinishing = true
    // The node may be killed while it serves its peers.
    if lifecycle.isActive { checkpoints.saveAll(machine.checkpoints) }
    lifecycle.depart(outcome, "\(notice)")
    doneAt = .now
    logger.notice("\(message)")
  }

  var cpuTime: CPUTime {
    meter.total(
      work: gradients?.thread.cpuSeconds ?? evaluations?.thread.cpuSeconds ?? 0, records: record.threadSeconds,
      links: links.linkCPUSeconds)
  }

  func note(_ report: Report) {
    meter.charge(\.links)
    record.note(
      report, cpu: { [self] in cpuTime }, traffic: { try? links.report(silentFor: .zero).counters })
    meter.charge(\.records)
    gradients?.note(report)
    log.note(report, at: record.step, lacksPeers: !watchdog.unconnectedPeers.isEmpty)
    switch report {
    case .updated(let step, let model, _, _, _), .resumed(let step, let model), .adopted(let step, let model, _):
      if let initial = record.takeInitialModel() { evaluations?.request(initial: initial) }
      if topology.training.evaluates(after: step) { evaluations?.request(step: step, model) }
    case .inputs(_, .lacksWitnesses(let peers)), .inputs(_, .lacksSupport(let peers)):
      watchdog.note(awaiting: peers)
    case .nonFinite, .counted, .compared, .estimated, .rejected, .forged, .inputs:
      break
    }
  }
}
