// ByzNode runs one server or worker in a real process. The decisions of the protocol belong to a `Machine` of
// ByzProtocol, which does no input or output. `Node` drives it: Node+Events.swift passes it messages, timers and
// gradients as events, and Node+Actions.swift performs the actions that it returns. `Lifecycle` tracks how the node
// ends, and `Watchdog` tells the operator what it is doing.
//
// One thread owns the machine and the links. `Gradients`, `Evaluations` and `CheckpointWriter` work on other threads,
// so that the node serves its peers meanwhile. Other threads reach the main one through a `Mailbox`.

import ByzHistory
import ByzAdversary
import ByzCrypto
import ByzMetrics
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
import Foundation
import Logging

/// What a node does with the checkpoints of its earlier processes.
package enum NodeResumption: Sendable {
  /// The node ignores its checkpoints, and starts at step 0 or catches up with the others.
  case none
  /// The node continues from its checkpoints, or catches up with the others.
  case ofOne
  /// All nodes were stopped, and continue from their checkpoints.
  case ofAll

  /// Whether a private worker continues a run on which it has spent, given its `earlier` processes.
  func privateStart(after earlier: ProcessHistory) -> PrivateRun.Start {
    switch self {
    case .none: earlier.hasSpent ? .unknown : .new
    case .ofOne: earlier.hasSpent ? .resumed : .unknown
    // Without any earlier process, the worker has lost its files, or is a new member.
    case .ofAll: earlier.hasSpent || earlier.began == nil ? .resumed : .unknown
    }
  }
}

/// One real node: drives a machine with the network, gradients, a clock and a disk.
///
/// One thread owns the machine and the sockets, and waits for messages, timers and events of other threads. Gradients
/// and evaluations are computed on threads of their own, so that the node serves its peers meanwhile.
package final class Node {
  let id: NodeID
  let topology: Topology
  let links: any Links
  let mailbox: Mailbox
  var machine: any Machine
  let started = ContinuousClock.now
  var timers = TimerQueue()
  var lifecycle = Lifecycle.running
  /// When the node told its peers that it has a result, or that it leaves; nil if it has not.
  var doneAt: ContinuousClock.Instant?
  /// Whether the machine has finished, and the node only waits for its last messages to leave.
  var isClosing = false
  var generation: Int
  var failures: NodeFailures

  // The work of a worker or of a server; nil in the other role, and before `run`.
  var gradients: Gradients?
  var evaluations: Evaluations?

  // The disk.
  let directory: RunDirectory
  let record: NodeRecord
  let checkpoints: CheckpointWriter
  let restartRecord: RestartRecord
  /// Nil unless this is a worker with a user's program.
  private let programState: String?
  private let output: WorkloadRun.Output?
  private let privateStart: PrivateRun.Start

  // What the operator sees.
  let log: NodeLog
  let watchdog: Watchdog
  var initialModels: InitialModelCheck
  var meter = CPUMeter()
  private let metricsPage: WebServer?

  var logger: Logger { log.logger }

  /// The status with which the process exits after `run`. It tells a supervisor whether a restart can help.
  package var exitStatus: Int32 { lifecycle.exitStatus }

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
  package init(
    _ id: NodeID, in topology: Topology, directory: RunDirectory, logger: Logger, secretKey: SecretKey? = nil,
    signingRecord: RestartRecord? = nil, resumption: NodeResumption = .none, metrics: WebAddress? = nil
  ) throws {
    self.id = id
    self.topology = topology
    log = NodeLog(logger, of: id, in: topology, directory: directory)
    initialModels = InitialModelCheck(in: topology, logger: logger)
    self.directory = directory
    failures = NodeFailures(of: id, faults: topology.faults, in: topology.quorums, seed: topology.seed)
    try Self.checkSocketPaths(of: id, in: topology)
    let placement = VectorPlacement(topology)
    let stores = placement.storeSettings(of: id, in: directory).map { placement.divide($0, of: id) }
    if let stores { VectorStore.current = placement.makeStore(stores.own) }
    links = try Self.openLinks(of: id, in: topology, secretKey, store: stores?.links, directory: directory)
    let mailbox = Mailbox(waking: links.waker)
    self.mailbox = mailbox
    let health = Health(checkpointBytes: topology.footprint(of: id.role).checkpoint + Double(topology.vectorBytes))
    let page = MetricsPage(health: health, mailbox: mailbox, steps: topology.training.steps)
    metricsPage = try metrics.map(page.open)
    // The models that an earlier summary describes are archived below.
    if resumption == .none { unlink(directory.summary(of: id)) }
    if resumption == .none { directory.forgetShares(of: id) }
    record = try NodeRecord(
      of: id, in: topology, directory: directory, isContinued: resumption == .ofAll, logger: logger, usesThread: true)
    privateStart = resumption.privateStart(after: record.earlierProcesses)
    let hasProgram = id.role == .worker && topology.model.hasProcess
    if hasProgram, topology.hasLocalLayers, resumption != .none, record.earlierProcesses.began != nil {
      try directory.checkLocalLayersAreKept(of: id)
    }
    programState = try hasProgram ? directory.makeProgramState(of: id, isKept: resumption != .none) : nil
    output = try directory.makeOutput(of: id, in: topology)
    if resumption == .none, let previous = directory.archiveCheckpoints(of: id) {
      let advice = "to use them, move them back and pass --resume"
      logger.notice("starts without its earlier checkpoints, which are now in \(previous); \(advice)")
    }
    if id.role == .server, directory.commonStep(of: id, in: topology) == nil {
      directory.markCommonStep(0, of: id, in: topology)
    }
    // After a stop of all nodes, none needs to remember a generation in which nothing was signed.
    if resumption != .ofOne { try? FileManager.default.removeItem(atPath: directory.generations(of: id)) }
    let restartRecord =
      try signingRecord ?? RestartRecord(in: directory.generations(of: id), run: topology.digestText, locks: false)
    self.restartRecord = restartRecord
    generation = restartRecord.previous?.generations.entered ?? 0
    links.enter(generation: generation)
    let found = resumption == .none ? nil : try Self.checkpoints(of: id, in: topology, directory, logger: logger)
    let signing = secretKey.flatMap { restartRecord.signing(with: $0, of: id, in: topology, directory: directory) }
    var configuration = topology.protocolConfiguration
    // With fewer elements, starting a second thread takes longer than it saves.
    if configuration.dimension >= 1 << 18 { configuration.resources.threads = Processors.free }
    machine = try topology.machine(
      of: id, resuming: found, after: restartRecord.previous, in: configuration,
      faultPlan: topology.faultPlan, signing: signing, initialParameters: InitialModel(of: topology).parameters)
    checkpoints = CheckpointWriter(of: id, in: topology, directory: directory, logger: logger) { mailbox.post($0) }
    watchdog = Watchdog(
      of: id, in: topology, directory: directory, links: links, health: health, log: log,
      wasRestarted: restartRecord.previous != nil)
    // A resumed server may lack the file of the initial model.
    if id.role == .server, let initial = try? InitialModel(of: topology).parameters() {
      record.watchModel(from: initial)
    }
    // A server needs an app only for its initial model.
    if id.role == .server, topology.model.hasOwnRounds { topology.model.release() }
  }

  static func checkpoints(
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
  package func run() throws -> NodeSummary {
    let interruption = Interruption { [mailbox] in mailbox.post(.interrupted) }
    defer { interruption.cancel() }
    let injections = watchInjections()
    defer { injections.cancel() }
    logger.info("\(id) started with topology digest \(topology.digestText) as process \(getpid())")
    startWork()
    defer {
      gradients?.thread.end()
      gradients?.best.end()
      evaluations?.end()
      metricsPage?.stop()
    }
    watchdog.start()
    continueFailures()
    try beginDueFailures()
    try pass(.start)
    while lifecycle.isActive {
      try waitAndHandle()
      if isClosing { try finishIfAllIsSent() }
      if case .finishing = lifecycle, !hasUnfinishedWork { try beginServing() }
    }
    watchdog.isFinishing = true
    let hasCompleted = lifecycle.hasCompleted
    if hasCompleted { try watchdog.noteCompletion() }
    // An operator who resumes a stopped run starts those workers again.
    if lifecycle.isStopped { note(departures: [:]) }
    checkpoints.end()
    // The checkpoint is saved before the last evaluation, which can take long.
    try record.keep(
      hasCompleted && checkpoints.hasFinalModel ? [] : machine.checkpoints, hasCompleted: hasCompleted,
      traffic: links.report(silentFor: .zero).counters)
    if lifecycle.hasEndedOrderly { gradients?.awaitProgram() }
    while lifecycle.hasEndedOrderly, !mailbox.isInterrupted, hasUnfinishedWork { try waitAndHandle() }
    // Results that were ready before an interruption still count.
    if lifecycle.hasEndedOrderly { for event in mailbox.takeAll() { try handle(event) } }
    evaluations?.best.write()
    gradients?.best.write()
    let conclusion = lifecycle.conclusion ?? .init(outcome: .failed, reason: "the node stopped without a reason")
    log.end(with: conclusion)
    directory.record(StatusEvent(.ended, error: conclusion.reason, outcome: conclusion.outcome), of: id)
    return try record.finish(
      conclusion.outcome, reason: conclusion.reason, traffic: links.report(silentFor: .zero).counters)
  }

  /// Ends a closing node once its peers have its last messages, or `linger_ms` after it was done.
  ///
  /// On a slow link, the message that it is done waits behind a model, although the peer may have that from another
  /// server. Without the message, the peer would wait for this node as if its host were rebooting.
  func finishIfAllIsSent() throws {
    let mayWait = doneAt.map { .now - $0 < .milliseconds(topology.settings.lingerMilliseconds) } ?? false
    if try !mayWait || !links.report(silentFor: .zero).isSending { lifecycle.finish(.completed) }
  }

  /// Writes the node's result, so that a launcher need not wait until late peers have been served.
  private func beginServing() throws {
    // Otherwise the node tries again at its end.
    guard checkpoints.hasFinalModel else { return }
    lifecycle = .serving
    (evaluations?.best ?? gradients?.best)?.write()
    let traffic = try links.report(silentFor: .zero).counters
    do { try record.finish(.completed, reason: nil, traffic: traffic, isServing: true) } catch {
      logger.warning("\(error); the node tries again at its end")
    }
    logger.info("has its result, and serves the peers that still lack the final model")
  }

  private var hasUnfinishedWork: Bool { evaluations?.isIdle == false || gradients?.isProgramRunning == true }

  private func startWork() {
    ProgramEvent.listener.withLock { [mailbox] in $0 = { mailbox.post(.program($0)) } }
    let failed: @Sendable (any Error) -> Void = { [mailbox] in
      mailbox.post(.failed("\($0)", status: ExitStatus.ofNode(after: $0)))
    }
    switch id.role {
    case .worker:
      let best = BestModelWriter(BestModels(of: id, in: topology, directory: directory), logger: logger)
      gradients = Gradients(
        of: id, in: topology, keepingIn: programState, privateStart: privateStart, output: output, best: best,
        directory: directory, mailbox: mailbox, failed: failed)
    case .server:
      if topology.hasData(id) {
        evaluations = Evaluations(in: topology, node: id, directory: directory, logger: logger, mailbox: mailbox)
      }
      record.noteReadiness()
      watchdog.noteReadiness()
    }
  }
}
