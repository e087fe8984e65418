import ByzHistory
import ByzAdversary
import ByzMetrics
import ByzModels
import ByzNode
import ByzNumerics
import ByzProtocol
import ByzPythonBridge
import ByzRunStore
import ByzSystem
import ByzText
import ByzTopology
import ByzTransport
import Foundation

/// Runs a topology in this process under virtual time. It writes the same run directory and summary as a launcher.
package final class SimulatedRun {
  private let topology: Topology
  private let directory: RunDirectory
  private let display: Display
  private var records: [NodeID: NodeRecord] = [:]
  private var traffic: [NodeID: TrafficCounters] = [:]
  private var hasStarted: Set<NodeID> = []
  private var ends: [NodeID: TraceEvent.End] = [:]
  /// The last notice of each node, until it continues.
  private var notices: [NodeID: Notice] = [:]
  /// The final model of each worker that has one.
  private var finalModels: [NodeID: Vector] = [:]
  /// The errors that have ended nodes.
  package private(set) var failures: [NodeID: String] = [:]
  private var shownReasons: Set<String> = []
  private let showProgress: () -> Void
  private var now = VirtualTime.start
  private let common = CommonExamples()
  /// By the data directory of a server (nil for the common data), followed by its own arguments.
  private var evaluators: [[String?]: any Evaluator] = [:]
  private var failedEvaluators: Set<NodeID> = []
  /// The last evaluation on each data set. Honest servers often have equal models.
  private var lastEvaluated: [[String?]: (parameters: Vector, result: Evaluation)] = [:]
  /// Written at the end, since a simulation cannot be resumed after a crash.
  private var best: [NodeID: BestModels] = [:]
  private var validated: [NodeID: ValidatedModel] = [:]
  private var noise: HonestNoise
  private var proofs: [NodeID: [(holder: NodeID, evidence: Evidence)]] = [:]
  private let isInterrupted: () -> Bool
  /// Whether the nodes write events. Without failures, these would tell nothing.
  private let hasEvents: Bool
  private var sources: [(node: NodeID, source: any GradientSource)] = []

  /// Ends the run after an interruption, or when it cannot complete.
  private struct Stop: Error {}

  /// - Parameters:
  ///   - isInterrupted: whether to end the run early. It is asked before each event.
  ///   - showProgress: called after each report of a node, unless `display` is quiet.
  /// - Throws: if the run directory cannot be written.
  package init(
    _ topology: Topology, directory: RunDirectory, display: Display, isInterrupted: @escaping () -> Bool = { false },
    showProgress: @escaping () -> Void = {}
  ) throws {
    self.topology = topology
    self.directory = directory
    self.display = display
    self.isInterrupted = isInterrupted
    self.showProgress = showProgress
    noise = HonestNoise(in: topology)
    hasEvents = !topology.failures.isEmpty || topology.hasRestarts || !topology.schedule.cuts.isEmpty
    for node in topology.quorums.nodeIDs {
      let clock = NodeClock.virtual { [unowned self] in now.seconds }
      records[node] = try NodeRecord(of: node, in: topology, directory: directory, clock: clock)
      best[node] = BestModels(of: node, in: topology, directory: directory)
    }
    try directory.write(topology)
  }

  /// Runs to the end and writes the run's summary.
  ///
  /// - Parameter trace: receives all events.
  /// - Throws: errors of the disk or the data.
  package func run(trace: ((TraceEvent) throws -> Void)? = nil) throws -> RunSummary {
    let start = ContinuousClock.now
    let simulation = try Simulation(
      of: topology.with { $0.rule = AggregateCache(of: topology.rule) },
      observer: { [unowned self] event in
        try trace?(event)
        try note(event)
      }, threads: threads,
      gradients: { [unowned self] node in
        let source = try makeSource(of: node)
        sources.append((node, source))
        return ObservedSource(source: source) { step, model, sample in
          self.records[node]?.note(detailsOf: sample)
          if step == 0 { try? self.directory.confirm(shares: sample.shareChecksums, of: node) }
          if let epsilon = sample.epsilon { self.records[node]?.note(epsilon: epsilon, step: step) }
          guard let result = sample.validation else { return }
          self.records[node]?.note(validation: result, step: step)
          self.validated[node] = ValidatedModel(result, of: model, step: step)
        }
      })
    let initial = try InitialModel(of: topology).parameters()
    for server in topology.quorums.serverIDs { records[server]?.watchModel(from: initial) }
    for record in records.values { record.noteReadiness() }
    var excuse: StallExcuse?
    do {
      excuse = try simulation.run().excusedStall
      endPrograms()
    } catch is Stop {}
    // Nodes that ended early violate `survival`, but the summary already covers them.
    var violations = simulation.violations.filter { $0.invariant != .survival }.map(\.description)
    if excuse == .awaitedWorker {
      let faulty = topology.quorums.workerIDs.filter(topology.countsAsFaulty).map(\.description)
      violations.append("stalled: quorum.workers is all, and these workers attack or fail: \(shortList(faulty))")
    }
    display.finish()
    for (node, record) in records {
      try finish(
        record, of: node, hasFinished: simulation.hasFinished(node), checkpoint: simulation.checkpoint(of: node))
    }
    for models in best.values {
      do { try models.write() } catch { display.show("warning: \(error)") }
    }
    return try directory.summarize(
      topology, launchedAt: 0, violations: violations, traceDigest: simulation.traceDigest,
      realSeconds: (ContinuousClock.now - start) / .seconds(1), convicted: convicted)
  }

  /// A worker that cannot start its program or load its data ends at its first gradient.
  private func makeSource(of worker: NodeID) throws -> any GradientSource {
    // All workers would print the same lines to one terminal.
    let output = try directory.makeOutput(of: worker, in: topology, hasOwnLog: topology.quorums.workers.count > 1)
    do { return try GradientPlan.source(of: worker, in: topology, sharing: common, output: output) } catch {
      try tolerate(error, of: worker)
      return FailedSource(error: error)
    }
  }

  /// Notes an error in the program or the data of `node`, and throws it if too many nodes have had one.
  private func tolerate(_ error: any Error, of node: NodeID) throws {
    failures[node] = "\(error)"
    if !topology.tolerance(of: failures.keys).mayCrash { throw error }
  }

  /// Hands the final model to the workers' sources, and lets scripts end: they may still save their models.
  private func endPrograms() {
    for (node, source) in sources where !isInterrupted() && ends[node] ?? .finished == .finished {
      do {
        if let parameters = finalModels[node] { try finish(source, of: node, with: parameters) }
        try source.awaitEnd(unless: isInterrupted)
        records[node]?.note(warnings: source.finalWarnings)
      } catch {
        ends[node] = .crashed
        failures[node] = "after its training loop: \(error)"
        display.show("\(node) failed after its training loop: \("\(error)".sanitized)")
      }
    }
  }

  private func finish(_ source: any GradientSource, of worker: NodeID, with model: Vector) throws {
    let result = try source.finish(with: model)
    if let result { records[worker]?.note(validation: result, step: topology.training.steps) }
    // A simulation can have hundreds of workers, and its directory has the models of all servers.
    guard result != nil || topology.nodes[worker]?.resolvedSite != nil else { return }
    do { try directory.write(finalModel: model, of: worker, in: topology) } catch { display.show("warning: \(error)") }
  }

  private var convicted: [Conviction] {
    proofs.sorted { $0.key < $1.key }.compactMap { _, proofs in
      Conviction(proofs[0].evidence, provenTo: proofs.map(\.holder).sorted())
    }
  }

  /// Threads pay off above some ten thousand multiplications. Python programs compute one gradient at a time.
  private var threads: Int {
    // Validations are recorded where they are computed, and records belong to this thread.
    if let network = topology.model as? NeuralNetwork, network.validation > 0 { return 0 }
    let isLarge = topology.model.dimension * topology.training.batch >= 100_000
    return isLarge && !topology.model.hasProcess ? HostLimits.current.processors : 0
  }

  private func nodeOutcome(of node: NodeID) -> NodeOutcome.State {
    switch (ends[node], notices[node]) {
    case (.crashed, _), (.silenced, _): .lost(failures[node])
    case (.diverged, _): .diverged(NodeOutcome.divergence(of: node.role, at: records[node]?.step ?? 0))
    case (_, .left): .left(notices[node]?.description)
    // Nothing ends a stall in a simulation.
    case (_, .stopped), (_, .stalled): .stopped(notices[node]?.description)
    case (_, .uncertified): .uncertified
    case (.finished, _): .completed
    case (nil, _): .running
    }
  }

  /// Ends the run if it cannot complete without `node`. Otherwise shows why an honest node ended, once for each reason.
  private func judge(_ node: NodeID) throws {
    let nodeOutcomes = Dictionary(
      uniqueKeysWithValues: topology.quorums.nodeIDs.map {
        ($0, NodeOutcome(nodeOutcome(of: $0), hasFailed: failures[$0] != nil))
      })
    if [.diverged, .failed].contains(RunResult(nodeOutcomes, in: topology).outcome) { throw Stop() }
    if topology.isHonest(node), let reason = nodeOutcomes[node]?.reason, shownReasons.insert(reason).inserted {
      display.show(
        "\(node) ended at step \(records[node]?.step ?? 0): \(reason.sanitized(atMost: NodeOutcome.maxReasonLength))")
    }
  }

  private func finish(
    _ record: NodeRecord, of node: NodeID, hasFinished: Bool, checkpoint: Checkpoint?
  ) throws {
    let (outcome, reason): (Outcome, String?)
    switch nodeOutcome(of: node) {
    case .lost(nil): return
    case .lost(let failure):
      outcome = .failed
      reason = failure
    case .uncertified:
      outcome = .uncertified
      reason = notices[node]?.description
    case .diverged(let divergence):
      outcome = .diverged
      reason = divergence
    case .completed:
      outcome = .completed
      reason = nil
    case .left(let why):
      outcome = .left
      reason = why
    case .stopped(let why):
      outcome = .stopped
      reason = why
    // The run ends with the honest nodes. Others may not have finished.
    case .running, .interrupted:
      outcome = hasFinished ? .completed : .interrupted
      reason = nil
    }
    write(StatusEvent(.ended, at: now.seconds, error: reason, outcome: outcome), of: node)
    // `endPrograms` writes the final models of those workers that need a file.
    let saved = checkpoint.map { node.role == .server ? $0 : Checkpoint(step: $0.step, momentum: $0.momentum) }
    _ = try record.finish(
      outcome, reason: reason, traffic: traffic[node] ?? TrafficCounters(), checkpoints: saved.map { [$0] } ?? [])
  }
}

// MARK: - Events

extension SimulatedRun {
  private func note(_ event: TraceEvent) throws {
    if isInterrupted() { throw Stop() }
    if let failure = CustomFunctions.shared.failure { throw failure }
    now = event.time
    let node = event.node
    noise.note(event)
    switch event.what {
    case .sent(let message, let receivers):
      for _ in receivers { traffic[node, default: TrafficCounters()].countSent(message) }
    case .rejected(let sender, let reason):
      traffic[node, default: TrafficCounters()].countDropped(from: sender, reason.rawValue)
    case .reported(let report):
      if case .stalled = notices[node] { notices[node] = nil }
      records[node]?.note(withExactNoise(report), traffic: { traffic[node] })
      try evaluate(report, of: node)
      if let trusted = validated[node].take(ifTrustedBy: report) {
        best[node]?.note(trusted.result, of: trusted.model, step: trusted.step)
      }
      if !display.isQuiet { showProgress() }
    case .notified(let notice):
      if case .finalModel(let model, _) = notice {
        finalModels[node] = model
        records[node]?.noteFinalModel()
        if case .uncertified = notices[node] { break }
      }
      notices[node] = notice
      if case .left = notice { display.show("\(node) \(notice)") }
    case .failed(let reason):
      failures[node] = reason
    case .ended(let end):
      ends[node] = end
      if end != .finished { try judge(node) }
    case .event(.start):
      ends[node] = nil
      validated[node] = nil
      notices[node] = nil
      finalModels[node] = nil
      for kind in [StatusEvent.Kind.started, .training] { write(StatusEvent(kind, at: now.seconds), of: node) }
      // The record has noted the first start itself.
      if !hasStarted.insert(node).inserted {
        records[node]?.noteRestart(after: traffic[node] ?? TrafficCounters())
        traffic[node]?.sent = [:]
      }
    case .convicted(let evidence):
      if topology.isHonest(node) { proofs[evidence.author, default: []].append((node, evidence)) }
    case .warned(let warning):
      if topology.isHonest(node) { display.show("warning: \(node) \(warning)") }
    case .entered(let generation, let claimants):
      records[node]?.note(generation: generation, claimants: claimants)
      validated[node] = nil
      notices[node] = nil
    case .injected(let failure):
      write(StatusEvent(.injected, at: now.seconds, failure: failure), of: node)
    case .continued:
      write(StatusEvent(.continued, at: now.seconds), of: node)
    case .stopped, .event, .lost:
      break
    }
  }

  private func write(_ event: StatusEvent, of node: NodeID) { if hasEvents { directory.record(event, of: node) } }

  private func withExactNoise(_ report: Report) -> Report {
    guard case .updated(let step, let parameters, let contributors, let selected, var sample?) = report else {
      return report
    }
    sample.exactNoise = noise.values(of: step)
    return .updated(step: step, parameters: parameters, contributors: contributors, selected: selected, sample: sample)
  }

  private func evaluate(_ report: Report, of server: NodeID) throws {
    switch report {
    case .updated(let step, let parameters, _, _, _), .adopted(let step, let parameters, _),
      .resumed(let step, let parameters):
      if let record = records[server], let initial = record.takeInitialModel() {
        record.note(initial: try evaluation(of: initial, by: server))
      }
      guard topology.training.evaluates(after: step) else { return }
      let result = try evaluation(of: parameters, by: server)
      records[server]?.note(result, step: step)
      best[server]?.note(result, of: parameters, step: step)
    case .estimated, .rejected, .forged, .nonFinite, .counted, .compared, .inputs:
      break
    }
  }

  /// - Throws: once more than f servers have failed in an evaluation, since a simulation exists for its metrics.
  private func evaluation(of parameters: Vector, by server: NodeID) throws -> Evaluation {
    do { return try measure(parameters, at: server) } catch {
      failedEvaluators.insert(server)
      if !topology.weakQuorums(in: failedEvaluators).isEmpty { throw error }
      return Evaluation(failedWith: error)
    }
  }

  private func measure(_ parameters: Vector, at server: NodeID) throws -> Evaluation {
    guard topology.hasData(server) else { return Evaluation(loss: .nan) }
    let data = [topology.nodes[server]?.dataPath] + (topology.nodes[server]?.program.arguments ?? [])
    if let last = lastEvaluated[data], last.parameters == parameters { return last.result }
    let run = WorkloadRun(of: server, in: topology, sharing: common)
    let evaluator = try evaluators[data] ?? topology.model(of: server).evaluator(in: run)
    evaluators[data] = evaluator
    let result = try evaluator.evaluate(parameters)
    lastEvaluated[data] = (parameters, result)
    return result
  }
}

/// A worker's gradients. Reports each with its step and its model.
private struct ObservedSource: GradientSource {
  let source: any GradientSource
  let note: (Int, Vector, GradientSample) -> Void

  var labels: LabelAdjuster? { source.labels }

  func gradient(at parameters: Vector, step: Int, draw: Int, poison: Poison?, work: WorkSize?) throws
    -> GradientSample
  {
    let sample = try source.gradient(at: parameters, step: step, draw: draw, poison: poison, work: work)
    note(step, parameters, sample)
    return sample
  }
}

/// Stands for a source that could not be made.
private struct FailedSource: GradientSource {
  let error: any Error

  func gradient(at parameters: Vector, step: Int, draw: Int, poison: Poison?, work: WorkSize?) throws
    -> GradientSample
  {
    throw error
  }
}
