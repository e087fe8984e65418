import ByzAdversary
import ByzModels
import ByzNumerics
import ByzProtocol
import ByzPythonBridge
import ByzRunStore
import ByzSystem
import ByzText
import ByzTopology
import ByzTransport
import ByzVectorStore
import Logging

/// What arrives from the links, the timers and the other threads.
extension Node {
  func waitAndHandle() throws {
    // No event tells a closing node that its messages have left.
    let turn = isClosing ? 20 : Health.turnMilliseconds
    let wait = min(timers.millisecondsToNext ?? .max, millisecondsToNextFailureEvent ?? .max, turn)
    try links.poll(atMost: wait) { event in
      if lifecycle.isActive { try handle(event) }
    }
    try advanceFailures()
    for event in mailbox.takeAll() { try handle(event) }
    for timer in timers.takeDue() where lifecycle.isActive { try pass(.timer(timer)) }
    log.trimIfDue()
    try watchdog.check(
      at: record.step, workingSince: gradients?.thread.workingSince,
      writeFailure: record.writeFailure ?? checkpoints.writeFailure)
  }

  func handle(_ event: LinkEvent) throws {
    switch event {
    case .event(.received(_, let peer, _)) where failures.isCutOff(from: peer): break
    case .event(let event):
      if case .received(_, let sender, _) = event { watchdog.noteMessage(from: sender) }
      if case .received(.vector(.model, step: 0, let model), let sender, _) = event, let gradients {
        initialModels.check(model, of: sender, at: record.step, using: gradients)
      }
      try pass(event)
    case .status(let status): try handle(status)
    }
  }

  func handle(_ status: LinkStatus) throws {
    switch status {
    case .reconnected(let peer):
      log.throttled(.info, "reconnected to \(peer)")
      try pass(.reconnected(peer))
    case .differingTopology(let peer, let theirs):
      let name = peer?.description ?? "a node that is not in this topology"
      let own = directory.terms(of: id, in: topology)?.hash ?? topology.digest
      logger.error("\(name) runs another topology or other terms: \(theirs.hexadecimal) there, \(own.hexadecimal) here")
    case .differingVersion(let name, let theirs):
      logger.error("\(name) \(LinkCondition(.otherVersion, WireFormat.mismatch(with: theirs)).text)")
    case .view(let view):
      directory.write(view, of: id)
    case .rejected(let key, let owner, let address):
      let reason = owner.map { "\($0) does not connect to \(id)" } ?? "no node of this topology has it"
      logger.warning("rejected a connection from \(address) with the key \(key): \(reason)")
    case .storeFailed(let reason):
      end(ofStore: reason)
    case .restarted(let reason):
      log.throttled(.warning, "all links were lost and are reopened: \(reason)")
    }
  }

  func handle(_ event: NodeEvent) throws {
    switch event {
    case .gradient(let step, let draw, let sample, let requestedIn):
      gradients?.noteResult(of: step, draw: draw)
      record.note(labels: sample.labelStatus)
      guard lifecycle.isActive, requestedIn == generation || topology.protocolKind.reusesGradients else { return }
      for event in sample.events(step: step, draw: draw) { try pass(event) }
    case .evaluated(let step, let evaluation):
      record.note(evaluation, step: step)
      if topology.training.keepsEvaluation(of: step) {
        let result = evaluation.text(naming: topology.classNames)
        let gap = evaluation.warnings.last ?? "no test data, or no finite loss on them"
        let level: Logger.Level = evaluation.isEmpty && !evaluation.warnings.isEmpty ? .warning : .info
        logger.log(level: level, "step \(step): \(evaluation.isEmpty ? gap : result)")
      }
      evaluations?.startNext()
    case .evaluatedInitialModel(let evaluation):
      record.note(initial: evaluation)
    case .validated(let step, let result, let model, let requestedIn):
      record.note(validation: result, step: step)
      if requestedIn == generation { gradients?.validated = ValidatedModel(result, of: model, step: step) }
    case .left(let step):
      gradients?.noteLeaving()
      if lifecycle.isActive { try pass(.left(step: step)) }
      // If many scripts end in one step, the servers may have stopped before this one.
      if lifecycle.isStopped { handle(Notice.left(step: step)) }
    case .saved(let checkpoint):
      if lifecycle.isActive, id.role == .server { try pass(.saved(checkpoint)) }
    case .listed(let steps):
      if lifecycle.isActive, id.role == .server { try pass(.listed(steps)) }
    case .programEnded(let warnings):
      record.note(warnings: warnings)
      gradients?.noteEndOfProgram()
    case .failed(let reason, let status):
      // A program fails, too, if there is no room for its vectors.
      lifecycle.fail(reason, status: VectorStore.current?.failure == nil ? status : ExitStatus.temporary)
    case .ready:
      record.noteReadiness()
      watchdog.noteReadiness()
    case .program(let event):
      if let warning = event.warning { logger.warning("\(warning)") }
      watchdog.note(event)
    case .details(let sample):
      record.note(detailsOf: sample)
      for warning in sample.warnings where warning.hasPrefix(LabelAdjuster.warningPrefix) {
        logger.warning("\(warning)")
      }
    case .spent(let step, let epsilon):
      record.note(epsilon: epsilon, step: step)
    case .injection:
      try takeInjection()
    case .interrupted where lifecycle.hasResult:
      lifecycle.finish(.completed)
    case .interrupted:
      lifecycle.finish(.interrupted, "stopped by a signal at step \(record.reachedStep)")
    case .metricsRequested(let answer):
      answer(record.snapshot(try links.report(silentFor: .zero).counters), cpuTime)
    }
  }
}
