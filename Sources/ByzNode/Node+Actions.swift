import ByzMetrics
import ByzNumerics
import ByzProtocol
import ByzRecord
import ByzSystem
import ByzText
import ByzTopology
import ByzTransport
import ByzWorkload
import Logging

/// What the machine asks for.
extension Node {
  func pass(_ event: Event) throws {
    meter.charge(\.links)
    let actions = machine.handle(event, at: started.duration(to: .now))
    meter.charge(\.machine)
    if let failure = CustomFunctions.shared.failure { return end(.failed, "\(failure)") }
    for action in actions where conclusion == nil { try perform(action) }
    if conclusion == nil, let failure = VectorStore.current?.failure { end(ofStore: failure) }
  }

  func end(ofStore failure: String) {
    let advice = "free some space or set \(VectorPlacement.directoryVariable), and resume the node"
    end(.failed, "\(failure); \(advice)", status: ExitStatus.temporary)
  }

  func perform(_ action: Action) throws {
    switch action {
    case .send(let message, let receivers):
      if case .vector(let kind, let step, _) = message, kind != .checkpoint, topology.settings.areVectorsSigned {
        updateRestartRecord { try $0.note(signing: SigningPosition(generation: generation, step: step)) }
      }
      if conclusion == nil { try links.send(message, nil, to: receivers) }
    case .computeGradient(let step, let draw, let poison, let work, let parameters):
      compute(step: step, draw: draw, poison: poison, work: work, at: parameters)
    case .schedule(let timer, let milliseconds):
      timers.schedule(timer, afterMilliseconds: milliseconds)
    case .report(let report):
      note(report)
    case .notify(let notice):
      handle(notice)
    case .save(let checkpoint) where id.role == .server && checkpoint.step == topology.training.steps:
      checkpoints.saveAndWait([checkpoint])
    case .save(let checkpoint):
      checkpoints.save(checkpoint)
    case .warn(let warning):
      logger.warning("\(warning)")
    case .promise(let state):
      // If the final model could not be written, its file may still have that of a run with other settings.
      let hasCompleted = state.hasCompleted && checkpoints.hasJustWritten(topology.training.steps)
      updateRestartRecord { try $0.promise(state.generations, hasCompleted: hasCompleted) }
      note(departures: state.departures)
    case .enter(let generation, let retained, let claimants):
      try enter(generation, saving: retained, claimants: claimants)
    case .reserve(let position):
      updateRestartRecord { try $0.reserve(below: position) }
    case .forward(let message, let signed, let receivers):
      try links.send(message, signed, to: receivers)
    case .persist(let statement):
      updateRestartRecord { try $0.persist(statement) }
    case .convict(let evidence):
      note(evidence)
    case .reject(let sender, let reason):
      links.countDropped(from: sender, reason.rawValue)
    case .diverge(let step):
      end(.diverged, Outcome.divergence(of: id.role, at: step), status: ExitStatus.unrecoverable)
    case .finish:
      // The node may have completed the run in an earlier generation.
      if departure == nil { record.noteFinalModel() }
      end(departure?.outcome ?? .completed, departure?.reason)
    case .crash:
      logger.info("\(id) crashes: its fault says so")
      exitAsCrashed()
    case .leak(let message, let sender):
      try (links as? Transport)?.leak(message, of: sender)
    case .garble(let message, let receivers, let damages):
      try (links as? Transport)?.garble(message, to: receivers, damages)
    }
  }

  func enter(_ generation: Int, saving retained: [Checkpoint], claimants: [NodeID]) throws {
    record.note(generation: generation, claimants: claimants)
    let names = claimants.map(\.description).joined(separator: ", ")
    logger.notice(
      """
      enters generation \(generation) at step \(record.step): the run has made no step since nodes were restarted, and \
      continues from its checkpoints\(names.isEmpty ? "" : "; restarts were claimed by \(names)")
      """)
    self.generation = generation
    departure = nil
    links.enter(generation: generation)
    timers.cancelAllButFaults()
    checkpoints.saveAndWait(retained)
    try pass(.restored(Self.checkpoints(of: id, in: topology, directory, logger: logger).updated(with: retained)))
  }

  /// If the update fails, the node ends: it must not sign or promise what it could forget.
  private func updateRestartRecord(_ write: (RestartRecord) throws -> Void) {
    do { try write(restartRecord) } catch { end(.failed, "\(error)", status: ExitStatus.temporary) }
  }

  /// The node continues if the disk is full. Otherwise a Byzantine worker could end it by leaving.
  func note(departures: [NodeID: Int]) {
    do { try restartRecord.note(departures: departures) } catch {
      logger.warning("\(error); after a restart, this server may not know which peers have left")
    }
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
    do {
      try directory.write(evidence, of: id, in: topology)
      logger.warning(
        "\(author) has signed two different vectors for one step; proof: \(directory.evidence(against: author, of: id))"
      )
    } catch {
      logger.error("\(author) has signed two different vectors for one step, but the proof cannot be saved: \(error)")
    }
  }

  private func compute(step: Int, draw: Int, poison: Poison?, work: WorkSize?, at parameters: Vector) {
    hasRequestedGradient = true
    if draw == 0, topology.training.mode.reusesGradients {
      // A new generation needs the same step, at a model between the same honest ones. Attackers that cause generations
      // must not make a slow step start over.
      let isUnderWay = pendingGradient.map { $0.step == step && $0.generation < generation } ?? false
      pendingGradient = (step, generation)
      if isUnderWay { return }
    }
    gradients?.perform { [mailbox, generation] source in
      do {
        let sample = try source.gradient(
          at: parameters, step: step, draw: draw, poison: poison, work: work)
        if sample.skippedExamples > 0 || sample.resets > 0 || !sample.warnings.isEmpty {
          mailbox.post(.fellBack(sample))
        }
        if let epsilon = sample.epsilon { mailbox.post(.spent(step: step, epsilon: epsilon)) }
        if let result = sample.validation { mailbox.post(.validated(step: step, result)) }
        if sample.ignoresWork { mailbox.post(.ignoresWork) }
        if sample.hasLeft, draw == 0 { return mailbox.post(.left(step: step)) }
        mailbox.post(.gradient(step: step, draw: draw, sample.gradient, loss: sample.loss, generation: generation))
      } catch {
        let reason = "cannot compute the gradient of step \(step): \(error)"
        mailbox.post(.failed(reason, status: ExitStatus.ofNode(after: error)))
      }
    }
  }

  func handle(_ notice: Notice) {
    switch notice {
    case .finalModel(let parameters, _):
      record.noteFinalModel()
      gradients?.perform { [mailbox, steps = topology.training.steps] source in
        do {
          if let result = try source.finish(with: parameters) { mailbox.post(.validated(step: steps, result)) }
        } catch {
          mailbox.post(.failed("cannot hand the final model to the program: \(error)"))
        }
      }
    case .stalled:
      checkpoints.saveAll(machine.checkpoints)
      logger.warning("\(notice); step \(record.step) is saved, and this server keeps serving")
    case .left:
      departure = Conclusion(outcome: .left, reason: "\(notice)")
      logger.notice("\(notice)")
    case .stopped:
      departure = Conclusion(outcome: .stopped, reason: "\(notice)")
      logger.notice("stops at step \(record.step): \(notice)")
    }
  }

  var processorTime: ProcessorTime {
    meter.total(
      work: gradients?.cpuSeconds ?? evaluations?.thread.cpuSeconds ?? 0, records: record.threadSeconds,
      links: links.linkProcessorSeconds)
  }

  func note(_ report: Report) {
    meter.charge(\.links)
    record.note(
      report, processor: { [self] in processorTime }, traffic: { try? links.report(silentFor: .zero).counters })
    meter.charge(\.records)
    if !hasCompletedStep && record.step > 0 {
      hasCompletedStep = true
      logger.info("completed step \(record.step), its first")
    }
    switch report {
    case .updated(let step, let parameters, _, _, _):
      evaluate(parameters, step: step)
    case .resumed(let step, let parameters):
      logger.info("resumed from its checkpoint of step \(step)")
      evaluate(parameters, step: step)
    case .adopted(let step, let parameters, let servers):
      // A server that too few workers reach does nothing else.
      if unconnectedPeers.isEmpty || logThrottle.note("caught up") != nil {
        logger.info(
          """
          caught up: continues at step \(step) with the median of the models of \
          \(servers.map(\.description).joined(separator: ", "))
          """
        )
      }
      evaluate(parameters, step: step)
    case .nonFinite(let step):
      let line =
        """
        the loss or the gradient is not finite, and is not used: check the data for infinite values and NaN, and the \
        learning rate
        """
      if let line = logThrottle.note(line) { logger.warning("step \(step): \(line)") }
    case .counted(_, let counts):
      if let own = counts[id], let warning = influence.warning(after: own) { logger.warning("\(warning)") }
    case .adapted(let step, let share):
      let line =
        share < 1 ? "this worker computes less, so that it arrives in time" : "this worker does the full work again"
      if let line = logThrottle.note(line) { logger.notice("step \(step), \(percent(share)) of the work: \(line)") }
    case .estimated, .rejected, .forged:
      break
    }
  }

  private func evaluate(_ parameters: Vector, step: Int) {
    if topology.training.evaluates(after: step) { evaluations?.request(step: step, parameters) }
  }

  func end(_ outcome: Outcome, _ reason: String?, status: Int32? = nil) {
    // A run that has completed all steps can still fail in the last evaluation, and a program after its loop.
    if conclusion == nil || (hasEndedOrderly && outcome == .failed) {
      conclusion = Conclusion(outcome: outcome, reason: reason, status: status)
    }
  }
}
