import ByzKeys
import ByzMetrics
import ByzNumerics
import ByzProtocol
import ByzRecord
import ByzSystem
import ByzText
import ByzTopology
import ByzTransport
import ByzWeb
import ByzWorkload
import Foundation
import Logging

/// What a node does with the checkpoints of its earlier processes.
public enum NodeResumption: Sendable {
  /// The node ignores its checkpoints, and starts at step 0 or catches up with the others.
  case none
  /// The node continues from its checkpoints, or catches up with the others.
  case ofOne
  /// All nodes were stopped, and continue from their checkpoints.
  case ofAll
}

/// One real node: drives a machine with the network, gradients, a clock and a disk.
///
/// One thread owns the machine and the sockets, and waits for messages, timers and events of other threads. Gradients
/// and evaluations are computed on threads of their own, so that the node serves its peers meanwhile.
public final class Node {
  private let id: NodeID
  private let topology: Topology
  private let logger: Logger
  private let links: any Links
  private let mailbox: Mailbox
  private let record: NodeRecord
  private var machine: any Machine
  private let started = ContinuousClock.now
  private var timers = TimerQueue()
  private var stall = StallWatch()
  private var peers = PeerWatch()
  /// When a server on TCP next looks for peers that have never connected; nil once all have.
  private var nextReachCheck: ContinuousClock.Instant?
  private var unconnectedPeers: [NodeID] = []
  private var logThrottle = LogThrottle()
  private var influence = InfluenceWatch()
  private var meter = ProcessorMeter()
  private var hasCompletedStep = false
  private var logTrimmedAt = MonotonicTime.now
  private var gradients: WorkThread<any GradientSource>?
  private var evaluations: Evaluations?
  private let checkpoints: CheckpointWriter
  private let restartRecord: RestartRecord
  private var generation: Int
  /// The step of the worker's own gradient that is being computed, and the generation that requested it.
  private var pendingGradient: (step: Int, generation: Int)?
  private let directory: RunDirectory
  /// Nil unless this is a worker with a user's program.
  private let programState: String?
  private let metricsPage: WebServer?
  /// The servers whose first model was compared with the initial model of this node's own program.
  private var compared: Set<NodeID> = []
  /// The first initial model that arrived, in a run whose servers read it from a file.
  private var firstStart: (server: NodeID, norm: Double)?
  private var conclusion: Conclusion?
  private var isInterrupted = false
  /// Whether the worker's program still runs after the last step, because it has its own training loop.
  private var isProgramRunning = false
  private var hasRequestedGradient = false
  /// The conclusion of a node that lingers before the last step, because it or its peers left.
  private var departure: Conclusion?

  private struct Conclusion {
    let outcome: Outcome
    let reason: String?
  }

  /// Prepares a node and opens its links.
  ///
  /// - Parameters:
  ///   - id: the node.
  ///   - topology: the run, with an address for every server.
  ///   - directory: the run directory, which gets the node's files.
  ///   - logger: the node's log.
  ///   - secretKey: the secret half of the node's public key in the topology; nil where links are not protected.
  ///   - signingRecord: the record beside the secret key; nil where vectors are not signed.
  ///   - resumption: what the node does with checkpoints in the directory.
  ///   - metrics: the address at which Prometheus can read the node's metrics; nil for none.
  /// - Throws: what is wrong with the topology for this node, or an address that cannot be used.
  public init(
    _ id: NodeID, in topology: Topology, directory: RunDirectory, logger: Logger, secretKey: SecretKey? = nil,
    signingRecord: RestartRecord? = nil, resumption: NodeResumption = .none, metrics: WebAddress? = nil
  ) throws {
    self.id = id
    self.topology = topology
    self.logger = logger
    self.directory = directory
    try topology.checkSocketPaths(of: id)
    links = try topology.openLinks(of: id, secretKey, log: directory.log(of: id))
    let mailbox = Mailbox(waking: links.waker)
    self.mailbox = mailbox
    metricsPage = try metrics.map { try MetricsPage(mailbox: mailbox, steps: topology.training.steps).open(at: $0) }
    record = try NodeRecord(
      of: id, in: topology, directory: directory, isContinued: resumption == .ofAll, logger: logger)
    let hasProgram = id.role == .worker && !topology.model.sources.isEmpty
    programState = try hasProgram ? directory.makeProgramState(of: id, isKept: resumption != .none) : nil
    if resumption == .none, let previous = directory.archiveCheckpoints(of: id) {
      logger.notice("starts without its earlier checkpoints, which are now in \(previous); to use them, pass --resume")
    }
    // After a stop of all nodes, none needs to remember a generation in which nothing was signed.
    if resumption != .ofOne { try? FileManager.default.removeItem(atPath: directory.generations(of: id)) }
    let restartRecord = try signingRecord ?? RestartRecord(in: directory.generations(of: id), run: topology.digestText)
    self.restartRecord = restartRecord
    generation = restartRecord.previousGenerations?.entered ?? 0
    links.enter(generation: generation)
    let found = resumption == .none ? nil : try Self.checkpoints(of: id, in: topology, directory, logger: logger)
    let signing = secretKey.flatMap {
      topology.signing(with: $0, restartRecord, proofs: directory.proofs(of: id, in: topology).map(\.evidence))
    }
    var configuration = topology.protocolConfiguration
    // With fewer elements, starting a second thread takes longer than it saves.
    if configuration.dimension >= 1 << 18 { configuration.threads = Processors.free }
    machine = try topology.machine(
      of: id, resuming: found, after: restartRecord.previousGenerations, in: configuration, faultPlan: topology.faultPlan, signing: signing)
    checkpoints = CheckpointWriter(of: id, in: topology, directory: directory, logger: logger)
    // A resumed server may lack the file of the initial model.
    if id.role == .server, let initial = try? topology.initialParameters() { record.watchModel(from: initial) }
  }

  private static func checkpoints(
    of id: NodeID, in topology: Topology, _ directory: RunDirectory, logger: Logger
  ) throws -> [Checkpoint] {
    let (found, problems) = try directory.checkpoints(of: id, in: topology)
    for problem in problems { logger.warning("\(problem); ignored") }
    let steps = found.map { "\($0.step)" }.joined(separator: ", ")
    logger.info(
      found.isEmpty ? "no checkpoint found: catches up with the other nodes" : "found checkpoints of steps \(steps)")
    return found
  }

  /// Runs the node to its end, and writes its summary.
  ///
  /// - Throws: what the disk or libzmq refuses.
  public func run() throws -> NodeSummary {
    let interruption = Interruption { [mailbox] in mailbox.post(.interrupted) }
    defer { interruption.cancel() }
    logger.info("\(id) started with topology digest \(topology.digestText) as process \(getpid())")
    startWork()
    defer {
      gradients?.end()
      evaluations?.end()
      metricsPage?.stop()
    }
    if topology.endpoints[id]?.isTCP == true { nextReachCheck = .now + StallWatch.timeout }
    try pass(.start)
    while conclusion == nil { try waitAndHandle() }
    if nextReachCheck != nil, hasCompleted { try logUnconnectedPeers() }
    checkpoints.end()
    // The checkpoint is saved before the last evaluation, which can take long.
    try record.keep(
      hasCompleted ? machine.checkpoints.suffix(1) : machine.checkpoints, hasCompleted: hasCompleted,
      traffic: links.report(silentFor: .zero).counters)
    if hasEndedOrderly { awaitProgram() }
    while hasEndedOrderly, !isInterrupted, evaluations?.isIdle == false || isProgramRunning { try waitAndHandle() }
    evaluations?.best.write()
    let conclusion = conclusion ?? Conclusion(outcome: .failed, reason: "the node stopped without a reason")
    directory.trimLog(of: id)
    if let text = influence.conclusion { logger.notice("\(text)") }
    logger.info("\(id) ended: \(conclusion.outcome.rawValue)\(conclusion.reason.map { ", \($0)" } ?? "")")
    return try record.finish(
      conclusion.outcome, reason: conclusion.reason, traffic: links.report(silentFor: .zero).counters)
  }

  /// Lets a worker's program with its own training loop end by itself: it may still save its model.
  private func awaitProgram() {
    guard let gradients, topology.model.hasOwnLoop else { return }
    isProgramRunning = true
    gradients.perform { [mailbox] source in
      do { try source.awaitEnd { mailbox.isInterrupted } } catch {
        mailbox.post(.failed("after its training loop: \(error)"))
      }
      mailbox.post(.programEnded)
    }
  }

  private var hasCompleted: Bool { conclusion?.outcome == .completed }

  private var hasEndedOrderly: Bool { [.completed, .left, .stopped].contains(conclusion?.outcome) }

  private func startWork() {
    let failed: @Sendable (any Error) -> Void = { [mailbox] in mailbox.post(.failed("\($0)")) }
    switch id.role {
    case .worker:
      gradients = WorkThread(
        name: "gradients",
        prepare: { [mailbox, topology, id, programState] in
          let source = try topology.gradientSource(of: id, keepingIn: programState)
          mailbox.post(.ready)
          return source
        }, failed: failed)
    case .server:
      evaluations = Evaluations(
        in: topology, node: id, directory: directory, logger: logger, mailbox: mailbox, failed: failed)
      record.noteReadiness()
    }
  }
}

// MARK: - Events

extension Node {
  private func waitAndHandle() throws {
    try links.poll(atMost: timers.millisecondsToNext) { event in
      if conclusion == nil { try handle(event) }
    }
    for event in mailbox.takeAll() { try handle(event) }
    for timer in timers.takeDue() where conclusion == nil { try pass(.timer(timer)) }
    if MonotonicTime.now.milliseconds - logTrimmedAt.milliseconds >= 100 {
      directory.trimLog(of: id)
      logTrimmedAt = .now
    }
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

  private func logUnconnectedPeers() throws {
    let peers = try links.report(silentFor: .zero).unconnectedPeers
    nextReachCheck = peers.isEmpty ? nil : .now + StallWatch.pause
    if !peers.isEmpty, peers != unconnectedPeers { logger.warning("\(topology.unconnectedMessage(of: id, peers))") }
    unconnectedPeers = peers
  }

  private func logStall(of time: Duration) throws {
    let silent = try links.report(silentFor: time).silentPeers
    logger.notice("\(topology.stallMessage(of: id, at: record.step, for: time, silent: silent))")
    guard !topology.quorums.hasServerMajority, restartRecord.previousGenerations != nil else { return }
    logger.notice(
      """
      this node was restarted, and with n_ps <= 3 f_ps the servers cannot agree to start over from their checkpoints. If \
      all nodes wait for each other, stop them, and continue with byzsgd resume
      """)
  }

  private func handle(_ event: LinkEvent) throws {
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
    guard record.step == 0, !(topology.model.hasOwnLoop && hasRequestedGradient), !topology.model.sources.isEmpty,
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

  private func handle(_ status: LinkStatus) throws {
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
    case .restarted(let reason):
      let line = "all links were lost and are reopened: \(reason)"
      if let line = logThrottle.note(line) { logger.warning("\(line)") }
    }
  }

  private func handle(_ event: NodeEvent) throws {
    switch event {
    case .gradient(let step, let draw, let gradient, let loss):
      if draw == 0, pendingGradient?.step == step { pendingGradient = nil }
      guard conclusion == nil else { return }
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
    case .programEnded:
      isProgramRunning = false
    case .failed(let reason):
      end(.failed, reason)
    case .ready:
      record.noteReadiness()
    case .fellBack(let sample):
      record.note(fallbacksOf: sample)
    case .interrupted:
      isInterrupted = true
      conclusion = conclusion ?? departure
      end(.interrupted, "stopped by a signal at step \(record.step)")
    case .metricsRequested(let answer):
      answer(record.summary(.interrupted, reason: nil, try links.report(silentFor: .zero).counters), processorTime)
    }
  }
}

// MARK: - Actions

extension Node {
  private func pass(_ event: Event) throws {
    meter.charge(\.links)
    let actions = machine.handle(event, at: started.duration(to: .now))
    meter.charge(\.machine)
    if let failure = CustomFunctions.shared.failure { return end(.failed, "\(failure)") }
    for action in actions where conclusion == nil { try perform(action) }
  }

  private func perform(_ action: Action) throws {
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
    case .save(let checkpoint):
      checkpoints.save(checkpoint)
    case .warn(let warning):
      logger.warning("\(warning)")
    case .promise(let generations):
      updateRestartRecord { try $0.promise(generations) }
    case .enter(let generation, let retained):
      try enter(generation, saving: retained)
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
      end(.diverged, Outcome.divergence(of: id.role, at: step))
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

  private func enter(_ generation: Int, saving retained: [Checkpoint]) throws {
    logger.notice(
      """
      enters generation \(generation) at step \(record.step): the run has made no step since nodes were restarted, and \
      continues from its checkpoints
      """)
    (self.generation, departure) = (generation, nil)
    links.enter(generation: generation)
    timers.cancelAllButFaults()
    checkpoints.saveAndWait(retained)
    try pass(.restored(Self.checkpoints(of: id, in: topology, directory, logger: logger).updated(with: retained)))
  }

  /// If the update fails, the node ends: it must not sign or promise what it could forget.
  private func updateRestartRecord(_ write: (RestartRecord) throws -> Void) {
    do { try write(restartRecord) } catch { end(.failed, "\(error)") }
  }

  private func note(_ evidence: Evidence) {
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
    if draw == 0 {
      // A new generation needs the same step, at a model between the same honest ones. Attackers that cause generations
      // must not make a slow step start over.
      let isUnderWay = pendingGradient.map { $0.step == step && $0.generation < generation } ?? false
      pendingGradient = (step, generation)
      if isUnderWay { return }
    }
    gradients?.perform { [mailbox] source in
      do {
        let sample = try source.gradient(
          at: parameters, step: step, draw: draw, poison: poison, work: work)
        if sample.skippedExamples > 0 || sample.resets > 0 || !sample.warnings.isEmpty {
          mailbox.post(.fellBack(sample))
        }
        if let result = sample.validation { mailbox.post(.validated(step: step, result)) }
        if sample.ignoresWork { mailbox.post(.ignoresWork) }
        if sample.hasLeft, draw == 0 { return mailbox.post(.left(step: step)) }
        mailbox.post(.gradient(step: step, draw: draw, sample.gradient, loss: sample.loss))
      } catch {
        mailbox.post(.failed("cannot compute the gradient of step \(step): \(error)"))
      }
    }
  }

  private func handle(_ notice: Notice) {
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

  private var processorTime: ProcessorTime {
    meter.total(
      work: gradients?.cpuSeconds ?? evaluations?.thread.cpuSeconds ?? 0, links: links.linkProcessorSeconds)
  }

  private func note(_ report: Report) {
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
      evaluations?.best.forget(after: step)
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
      evaluations?.best.forget(after: step)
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

  private func end(_ outcome: Outcome, _ reason: String?) {
    // A run that has completed all steps can still fail in the last evaluation, and a program after its loop.
    if conclusion == nil || (hasEndedOrderly && outcome == .failed) {
      conclusion = Conclusion(outcome: outcome, reason: reason)
    }
  }
}
