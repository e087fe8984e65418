import ByzNumerics
import ByzProtocol
import ByzRecord
import ByzSystem
import ByzText
import ByzTopology
import ByzTransport
import ByzWorkload
import Logging

/// What arrives from the links, the timers and the other threads.
extension Node {
  func waitAndHandle() throws {
    try links.poll(atMost: min(timers.millisecondsToNext ?? .max, Health.turnMilliseconds)) { event in
      if conclusion == nil { try handle(event) }
    }
    for event in mailbox.takeAll() { try handle(event) }
    for timer in timers.takeDue() where conclusion == nil { try pass(.timer(timer)) }
    if MonotonicTime.now.milliseconds - logTrimmedAt.milliseconds >= 100 {
      directory.trimLog(of: id)
      logTrimmedAt = .now
    }
    health.note(step: record.step)
    guard conclusion == nil else { return }
    if let time = stall.duration(at: record.step, now: .now) { try logStall(of: time) }
    if let time = nextReachCheck, time <= .now { try logUnconnectedPeers() }
    if let time = peers.silence(at: record.step, now: .now) {
      // Servers send each other vectors only in Gather rounds, which can be minutes apart.
      let silent = try links.report(silentFor: time).silentPeers.map(\.peer).filter { $0.role != id.role }
      for line in peers.changes(silent: silent, in: topology) {
        if let line = logThrottle.note(line) { logger.warning("\(line)") }
      }
    }
  }

  func logUnconnectedPeers() throws {
    let peers = try links.report(silentFor: .zero).unconnectedPeers
    nextReachCheck = peers.isEmpty ? nil : .now + StallWatch.pause
    if !peers.isEmpty, peers != unconnectedPeers { logger.warning("\(topology.unconnectedMessage(of: id, peers))") }
    unconnectedPeers = peers
  }

  private func logStall(of time: Duration) throws {
    let silent = try links.report(silentFor: time).silentPeers
    let isStalled = stall.isStall(
      time, hasQuorum: topology.hasQuorum(for: id, without: silent),
      startGrace: .milliseconds(topology.settings.startGraceMilliseconds))
    if isStalled { health.noteStall(at: record.step) }
    logger.notice("\(topology.stallMessage(of: id, at: record.step, for: time, silent: silent, isStalled: isStalled))")
    guard !topology.quorums.hasServerMajority, restartRecord.previous != nil else { return }
    logger.notice(
      """
      this node was restarted, and with n_ps <= 3 f_ps the servers cannot agree to start over from their checkpoints. \
      If all nodes wait for each other, stop them, and continue with byzsgd resume
      """)
  }

  func handle(_ event: LinkEvent) throws {
    switch event {
    case .event(let event):
      if case .received(.vector(.model, step: 0, let model), let sender, _) = event {
        compareStart(with: model, of: sender)
      }
      try pass(event)
    case .status(let status): try handle(status)
    }
  }

  /// Logs, once for each server, if its initial model differs from that of this worker's own program. All nodes use the
  /// same seed, but versions of a library can draw different numbers from it.
  private func compareStart(with model: Vector, of server: NodeID) {
    guard topology.initialModel == nil else {
      let first = firstStart ?? (server, model.norm)
      firstStart = first
      if id.role == .worker, abs(model.norm - first.norm) > 1e-6 * first.norm, compared.insert(server).inserted {
        logger.warning(
          """
          \(server) and \(first.server) start from different models: one is faulty, or has another file as initial_model
          """
        )
      }
      return
    }
    // A worker's own script may end in any step, and would start again.
    guard record.step == 0, !(topology.model.loop.needsOwnProcess && hasRequestedGradient),
      !topology.model.sources.isEmpty,
      model.count == topology.model.dimension,
      compared.insert(server).inserted
    else { return }
    gradients?.perform { [topology, logger] _ in
      guard let exact = try? topology.model.initialParameters(seed: topology.seed),
        case let own = topology.protocolConfiguration.encoding.rounded(exact),
        let difference = topology.model.tensors.difference(between: own, and: model)
      else { return }
      logger.warning("the initial model of \(server) differs from that of the program here: \(difference)")
    }
  }

  func handle(_ status: LinkStatus) throws {
    switch status {
    case .reconnected(let peer):
      if let line = logThrottle.note("reconnected to \(peer)") { logger.info("\(line)") }
      try pass(.reconnected(peer))
    case .differingTopology(let peer, let theirs):
      let name = peer?.description ?? "a node that is not in this topology"
      logger.error(
        "\(name) runs another topology: digest \(theirs.hexadecimal) there, \(topology.digestText) here")
    case .differingVersion(let name, let theirs):
      logger.error("\(name) \(WireFormat.mismatch(with: theirs)): install the same version of byzsgd on all hosts")
    case .rejected(let key, let owner, let address):
      let reason = owner.map { "\($0) does not connect to \(id)" } ?? "no node of this topology has it"
      logger.warning("rejected a connection from \(address) with the key \(key): \(reason)")
    case .storeFailed(let reason):
      end(ofStore: reason)
    case .restarted(let reason):
      let line = "all links were lost and are reopened: \(reason)"
      if let line = logThrottle.note(line) { logger.warning("\(line)") }
    }
  }

  func handle(_ event: NodeEvent) throws {
    switch event {
    case .gradient(let step, let draw, let gradient, let loss, let requestedIn):
      if draw == 0, pendingGradient?.step == step { pendingGradient = nil }
      guard conclusion == nil, requestedIn == generation || topology.training.mode.reusesGradients else { return }
      try pass(.gradient(step: step, draw: draw, gradient, loss: loss))
    case .evaluated(let step, let evaluation):
      record.note(evaluation, step: step)
      if topology.training.keepsEvaluation(of: step) { logger.info("step \(step): \(evaluation)") }
      evaluations?.startNext()
    case .validated(let step, let result):
      record.note(validation: result, step: step)
    case .left(let step):
      pendingGradient = nil
      if conclusion == nil { try pass(.left(step: step)) }
      // If many scripts end in one step, the servers may have stopped before this one.
      guard departure?.outcome == .stopped else { return }
      handle(Notice.left(step: step))
      if conclusion?.outcome == .stopped { conclusion = departure }
    case .ignoresWork:
      guard conclusion == nil else { return }
      if let line = logThrottle.note("\(GradientSample.ignoredWorkText); this worker does the full work from now on") {
        logger.warning("\(line)")
      }
      try pass(.ignoresWork)
    case .saved(let checkpoint):
      if conclusion == nil, id.role == .server { try pass(.saved(checkpoint)) }
    case .programEnded:
      isProgramRunning = false
    case .failed(let reason, let status):
      // A program fails, too, if there is no room for its vectors.
      end(.failed, reason, status: VectorStore.current?.failure == nil ? status : ExitStatus.temporary)
    case .ready:
      record.noteReadiness()
    case .fellBack(let sample):
      record.note(fallbacksOf: sample)
    case .spent(let step, let epsilon):
      record.note(epsilon: epsilon, step: step)
    case .interrupted:
      isInterrupted = true
      conclusion = conclusion ?? departure
      end(.interrupted, "stopped by a signal at step \(record.step)")
    case .metricsRequested(let answer):
      answer(record.summary(.interrupted, reason: nil, try links.report(silentFor: .zero).counters), processorTime)
    }
  }
}
