import ByzRunStore
import ByzMetrics
import ByzModels
import ByzNumerics
import ByzProtocol
import ByzPythonBridge
import ByzSystem
import ByzTopology
import Foundation
import Logging

/// Writes a node's files: metrics of each step, its summary, and checkpoints.
///
/// What a run adds up over all processes of a node is only in its metrics, from which `NodeHistory` counts it. The
/// summary has the outcome and the result, which must survive a full disk, and what only the last process can know.
package final class NodeRecord {
  private let id: NodeID
  private let topology: Topology
  private let directory: RunDirectory
  /// Serializes access to `metrics`, `deviations`, `identical` and `suppressed`.
  private let queue: RecordQueue
  private let metrics: NodeMetrics
  private var validations: MetricsLog?
  /// The last validation result, if it has not been written yet.
  private var omittedValidation: MetricsEvent?
  private let clock: NodeClock
  private let logger: Logger?
  /// The summary without the values that are computed at the end.
  private var known: NodeSummary
  /// The number of steps that this process has computed.
  private var computedSteps = 0
  /// The last step at which each kind of event was counted. Simulated nodes repeat steps after an outage, which must
  /// not count twice.
  private var countedSteps: [String: Int] = [:]
  private var deviations = WorkerDeviations()
  private var identical = IdenticalUpdates()
  private var suppressed: SuppressedUpdates
  private var milestones: ArraySlice<Int>
  /// The last step whose update had few inputs.
  private var fewInputsAt: Int?
  /// A worker's fallback counts across restarts, and the counts last written to its metrics file.
  private var fallbacks = Fallbacks()
  private var writtenFallbacks = Fallbacks()
  /// The steps that a server has repeated across restarts, and the count last written to its metrics file.
  private var repeated = RepeatedSteps()
  private var writtenRepeats = 0
  /// Whether the summary on disk says that the node has completed a run, perhaps with another digest. Neither a restart
  /// nor a start by mistake may destroy that result. So it stays until the node completes another step.
  private var keepsResult = false
  /// The trainable part of the initial model; nil once the server's model has changed.
  private var unmovedModel: Vector?
  private var unevaluatedModel: Vector?
  /// The history of the node's previous processes, read from its metrics file.
  package let earlierProcesses: ProcessHistory
  private let earlierStep: Int
  /// Whether this is a site's node whose previous process was stopped in an orderly way. That explains only one
  /// generation.
  private var wasStopped: Bool
  /// Whether the site still resumes the run. The node may complete the one step that was under way at the stop.
  package var isResuming: Bool { wasStopped && computedSteps <= 1 }
  package var step: Int { known.step }
  /// The current step, or that of the previous process until this one has completed a step.
  package var reachedStep: Int { known.firstStep == nil ? max(step, earlierStep) : step }
  /// Why metrics cannot be written; nil if they can.
  package var writeFailure: String? { metrics.permanent.writeFailure }

  /// The number of parameters from which a pass over a model takes longer than waking a thread.
  private static let minHeavyDimension = 1 << 18

  /// Starts the record of a process, or continues that of an earlier one.
  ///
  /// - Parameters:
  ///   - isContinued: whether the whole run was stopped and resumed.
  ///   - logger: gets a warning if the disk is full.
  ///   - usesThread: whether vectors are measured on another thread. Lines are then written a moment later.
  package init(
    of id: NodeID, in topology: Topology, directory: RunDirectory, isContinued: Bool = false, clock: NodeClock = .real,
    logger: Logger? = nil, usesThread: Bool = false
  ) throws {
    queue = RecordQueue(usesThread: usesThread)
    self.id = id
    self.topology = topology
    self.directory = directory
    self.clock = clock
    self.logger = logger
    milestones = ResourceUsage.milestones(of: topology.training.steps)[...]
    suppressed = SuppressedUpdates(in: topology.model.tensors)
    let startedAt = clock.time()
    try directory.makeDirectory(of: id)
    metrics = try NodeMetrics(
      of: id, in: topology, directory: directory, isContinued: isContinued, clock: clock, logger: logger)
    known = NodeSummary(of: id, in: topology, startedAt: startedAt, restarts: metrics.permanent.previousStarts)
    var earlier = directory.metricsFollower(of: id, in: topology)
    earlier.update()
    earlierProcesses = earlier.processes
    earlierStep = earlier.step
    let periods = directory.site == nil ? [] : directory.readAccount(of: id, in: topology).periods
    wasStopped = periods.last { $0.state != .starting }?.state == .stopped
    fallbacks = earlier.processes.fallbacks
    writtenFallbacks = fallbacks
    repeated = earlier.processes.repeated
    repeated.reach(earlier.step, isComputed: false)
    writtenRepeats = repeated.count
    keepsResult = directory.resultDigest(of: id, in: topology) != nil
    // This summary belongs to an earlier process.
    if !keepsResult { unlink(directory.summary(of: id)) }
    write(isContinued ? .continued(at: startedAt) : .started(at: startedAt))
    if id.role == .server, case let bound = topology.varianceToNorm, bound > 0, bound.isFinite {
      write(.proven(bound: bound))
    }
  }

  /// The CPU time of the thread that measures vectors, in seconds.
  package var threadSeconds: Double { queue.cpuSeconds }

  package func noteReadiness() { write(.ready) }

  /// Records the example counts, optimizer resets and warnings that came with a gradient.
  package func note(detailsOf sample: GradientSample) {
    fallbacks.unusableExamples = max(fallbacks.unusableExamples, sample.skippedExamples)
    known.trainingExamples = sample.trainingExamples ?? known.trainingExamples
    known.ledgerEpsilon = sample.ledgerEpsilon ?? known.ledgerEpsilon
    fallbacks.resets += sample.resets
    known.addWarnings(sample.warnings)
    note(labels: sample.labelStatus)
  }

  /// Records whether the worker adjusts its labels, which can change with any gradient.
  package func note(labels status: LabelStatus?) { known.labels = status ?? known.labels }

  /// Records warnings of the node's program that came without a gradient or an evaluation.
  package func note(warnings: [String]) { known.addWarnings(warnings) }

  /// Records the privacy budget that the worker has spent on the run, including the gradient for the model of `step`.
  ///
  /// An `epsilon` of NaN means that this is unknown.
  package func note(epsilon: Double, step: Int) {
    write(.spent(step: step + 1, epsilon: epsilon.isNaN ? nil : epsilon))
  }

  /// Records that the node enters a generation, after `claimants` have claimed a restart.
  ///
  /// Sites resume a run by such claims, which then say nothing about any node.
  package func note(generation: Int, claimants: [NodeID]) {
    write(.entered(generation: generation, step: step, claimants: isResuming ? [] : claimants))
    wasStopped = false
  }

  /// Writes the counts that must survive a restart, if they have changed.
  private func writeCounts() {
    if repeated.count != writtenRepeats { write(.repeated(repeated)) }
    writtenRepeats = repeated.count
    if fallbacks != writtenFallbacks { write(.fellBack(fallbacks)) }
    writtenFallbacks = fallbacks
  }

  /// Starts to track whether a server's model ever differs from `initial`, the model of step 0, for the summary.
  package func watchModel(from initial: Vector) {
    unmovedModel = initial.dropLast(topology.model.statistics)
    unevaluatedModel = initial
  }

  /// Returns the model of step 0 on the first call, and nil afterwards. A server evaluates it only after its first
  /// step: if the program is broken, the workers should fail first, since their errors are more informative.
  package func takeInitialModel() -> Vector? { unevaluatedModel.take() }

  /// Records the evaluation of the initial model.
  package func note(initial result: Evaluation) {
    known.addWarnings(result.warnings)
    known.initialLoss = Bounds.isMetric(result.loss) ? result.loss : nil
  }

  private func watchModel(in report: Report) {
    guard let initial = unmovedModel else { return }
    switch report {
    case .updated(_, let model, _, _, _), .adopted(_, let model, _), .resumed(_, let model):
      if model.dropLast(model.count - initial.count) != initial { unmovedModel = nil }
    default: break
    }
  }

  /// Records the restart of a simulated node, with what it had sent before.
  package func noteRestart(after traffic: TrafficCounters) {
    known.restarts += 1
    write(.sent(traffic.sent))
    write(.started(at: clock.time()))
  }

  /// Records a report of the node's state machine.
  ///
  /// - Parameters:
  ///   - cpu: returns the process's CPU time; nil for simulated nodes.
  ///   - traffic: returns what the node has sent.
  package func note(
    _ report: Report, cpu: (() -> CPUTime)? = nil, traffic: () -> TrafficCounters? = { nil }
  ) {
    let isLast = if case .updated(topology.training.steps, _, _, _, _) = report { true } else { false }
    let isLastGradient = if case .estimated(topology.training.steps - 1, _, _, _, _) = report { true } else { false }
    watchModel(in: report)
    switch report {
    case .updated(let step, _, let contributors, _, let sample):
      known.step = step
      repeated.reach(step, isComputed: true)
      if let sample { compare(sample, from: contributors) }
      noteComputedStep()
    case .adopted(let step, _, _):
      known.agreement?.adopted += 1
      known.step = step
      repeated.reach(step, isComputed: false)
    case .resumed(let step, _):
      known.step = step
      repeated.reach(step, isComputed: false)
      // Persist the highest step: the other lines would tell the next process only the last one.
      if step < repeated.highestStep { write(.repeated(repeated)) }
    case .estimated(let step, _, _, let source, _):
      known.step = step + 1
      noteComputedStep()
      if isFirst("source", at: known.step - 1) { known.pulled?[source.rawValue, default: 0] += 1 }
    case .rejected(let step, let server, let refusal):
      if isFirst("\(refusal.name) \(server)", at: step) {
        known.add(refusal, of: server)
      }
      // A rejection completes no step.
      return write(report)
    case .nonFinite(let step):
      if isFirst("nonfinite", at: step) { fallbacks.nonfinite += 1 }
      return write(report)
    case .counted(_, let counts):
      known.momentums = counts[id]
      return write(report)
    case .compared(let reports):
      // A site may have only a worker. The directory of a whole run has the servers' files.
      guard id.role == .server || topology.nodes[id]?.resolvedSite != nil else { return }
      return queue.perform(isHeavy: true) { [id, directory, logger] in
        do { try directory.write(reports, of: id) } catch {
          logger?.warning("\(error); the sites' data are not compared")
        }
      }
    case .inputs(_, .waited(let peer, let milliseconds)):
      known.waited = (known.waited ?? [:]).merging(["\(peer)": Double(milliseconds) / 1000], uniquingKeysWith: +)
      return
    case .inputs(let step, .few):
      fewInputsAt = step + 1
      return
    case .inputs(let step, let event):
      known.agreement?.count(event, at: step)
      return
    case .forged(let step, _, let areOverheard):
      guard isFirst("forged", at: step) else { break }
      var counted = known.forged ?? NodeSummary.Forgeries()
      if areOverheard { counted.overheard += 1 } else { counted.estimated += 1 }
      known.forged = counted
    }
    let now = clock.time()
    if known.firstStepAt == nil {
      known.firstStep = step
      known.firstStepAt = now
      // The resource usage of earlier processes is unknown here.
      if metrics.permanent.previousStarts > 0 { milestones = milestones.drop { $0 < step } }
    }
    known.lastStepAt = now
    if Thinning.keeps(step) { writeCounts() }
    if let cpu { measure(cpu) }
    write(report, isKept: isLast || isLastGradient ? true : nil)
    if step > 0, topology.training.evaluates(after: step), let traffic = traffic() {
      write(.sent(traffic.sent), isKept: topology.training.keepsEvaluation(of: step))
    }
  }

  /// Records that a worker has the final model. It may have skipped earlier steps.
  package func noteFinalModel() { known.step = topology.training.steps }

  private func write(_ report: Report, isKept: Bool? = nil) {
    let hasModel = if case .updated = report { true } else { false }
    let isHeavy = hasModel && topology.model.dimension >= Self.minHeavyDimension
    queue.perform(isHeavy: isHeavy) { [metrics, fewInputsAt, seed = topology.seed, seconds = clock.elapsed()] in
      guard let event = MetricsEvent(report, seed: seed, fewInputsAt: fewInputsAt) else { return }
      metrics.write(event, at: seconds, isKept: isKept)
    }
  }

  private func write(_ event: MetricsEvent, isKept: Bool? = nil) {
    queue.perform { [metrics, seconds = clock.elapsed()] in metrics.write(event, at: seconds, isKept: isKept) }
  }

  private func compare(_ sample: AggregationSample, from workers: [NodeID]) {
    // Waiting bounds the number of queued vectors. It rarely blocks, since the previous sample is several steps old.
    queue.wait()
    queue.perform(isHeavy: true) { [self] in
      deviations.add(sample, from: workers)
      suppressed.add(sample)
      // Only a program can give its workers the same batches.
      if topology.model.isUserDefined { identical.add(sample, from: workers) }
    }
  }

  /// Marks `what` as counted at `step`. Returns false if it was already counted at this step or a later one.
  private func isFirst(_ what: String, at step: Int) -> Bool {
    guard step > countedSteps[what] ?? -1 else { return false }
    countedSteps[what] = step
    return true
  }

  private func noteComputedStep() {
    if keepsResult { unlink(directory.summary(of: id)) }
    keepsResult = false
    computedSteps += 1
  }

  package func note(_ result: Evaluation, step: Int) {
    known.addWarnings(result.warnings)
    let isKept = topology.training.keepsEvaluation(of: step)
    known.take(result, step: step)
    write(
      .evaluated(step: step, accuracy: result.accuracy, loss: result.loss, metrics: result.metrics), isKept: isKept)
  }

  /// Records the evaluation of the model of `step` on a worker's validation data.
  package func note(validation result: Evaluation, step: Int) {
    var sample = result.sample
    // Drop the long per-class lists before the last step, since only `byzsgd evaluate` needs them.
    if step < topology.training.steps, sample?.recognised.take() != nil { sample?.classes = nil }
    omittedValidation = .evaluated(
      step: step, accuracy: result.accuracy, loss: result.loss, metrics: result.metrics, sample: sample)
    if topology.training.keepsEvaluation(of: step) { writeValidation() }
  }

  private func writeValidation() {
    guard let event = omittedValidation else { return }
    omittedValidation = nil
    do {
      validations =
        try validations
        ?? MetricsLog(
          path: directory.validation(of: id), clock: clock, logger: logger,
          bound: .limit(NodeFile.validation.limit(in: topology)))
      validations?.write(event)
    } catch {
      logger?.warning("\(error); a validation is not recorded")
    }
  }

  private func measure(_ cpu: () -> CPUTime) {
    guard let milestone = milestones.last(where: { $0 <= step }) else { return }
    milestones = milestones.drop { $0 <= step }
    known.usage.append(ResourceUsage(at: milestone, cpu: cpu))
  }

  /// Writes the node's summary.
  ///
  /// - Parameter isServing: whether the node continues, and will call this again.
  @discardableResult package func finish(
    _ outcome: Outcome, reason: String?, traffic: TrafficCounters, checkpoints: [Checkpoint] = [],
    isServing: Bool = false
  ) throws -> NodeSummary {
    try keep(checkpoints, hasCompleted: outcome == .completed, traffic: traffic)
    writeValidation()
    writeCounts()
    queue.wait()
    metrics.writeOmitted(at: clock.elapsed())
    metrics.write(.sent(traffic.sent), at: clock.elapsed())
    var summary = summary(outcome, reason: reason, traffic)
    if isServing { summary.isServing = true }
    if keepsResult, ![.completed, .left, .stopped].contains(outcome) { return summary }
    // Without a summary, the node counts as lost.
    try directory.makingRoom(for: id, in: topology) { try directory.write(summary, of: id) }
    keepsResult = isServing
    return summary
  }

  /// Writes checkpoints.
  ///
  /// - Throws: if a server or a site's worker cannot write the model of a completed run. Its summary says so, too.
  ///   Other failures are logged: they cost only some steps if the run is resumed.
  package func keep(_ checkpoints: [Checkpoint], hasCompleted: Bool, traffic: TrafficCounters) throws {
    do {
      // The newest first, since the disk may have room for only one.
      for checkpoint in checkpoints.reversed() { try directory.write(checkpoint, of: id, in: topology) }
    } catch {
      // A site may have no other copy. The directory of a whole run has those of the servers.
      guard hasCompleted, id.role == .server || directory.site != nil else {
        logger?.warning("\(error); \(id) ends without it")
        return
      }
      try? directory.write(summary(.failed, reason: "\(error)", traffic), of: id)
      throw error
    }
  }

  private func summary(_ outcome: Outcome, reason: String?, _ traffic: TrafficCounters) -> NodeSummary {
    queue.wait()
    var summary = known
    summary.outcome = outcome
    summary.reason = reason
    summary.step = reachedStep
    // If the last evaluation was interrupted, an earlier one says nothing about the final model.
    if outcome == .completed, let evaluated = known.evaluatedStep, evaluated != step {
      summary.take(Evaluation(accuracy: nil, loss: .nan), step: nil)
    }
    if unmovedModel != nil { summary.unmoved = true }
    if computedSteps > 0, id.role == .server {
      summary.deviations = deviations.means
      summary.identical = identical.workers
      summary.suppressed = suppressed.shares
    }
    summary.dropped = traffic.dropped
    if metrics.permanent.missingLines > 0 {
      summary.missingLines = metrics.permanent.missingLines
      let best = MetricsEvent.omitted(step: step, Tally(), bestAccuracy: metrics.bestAccuracy)
      summary.lastLines = [.sent(traffic.sent), .fellBack(fallbacks), best].map { event in
        var text = ""
        MetricsLine(seconds: 0, event: event).write(to: &text)
        return text
      }
    }
    return summary
  }

  /// What this process has done so far.
  package func snapshot(_ traffic: TrafficCounters) -> NodeSnapshot {
    let summary = summary(.interrupted, reason: nil, traffic)
    let peers = id.role == .server ? topology.quorums.workerIDs : topology.quorums.serverIDs
    return NodeSnapshot(summary: summary, tally: metrics.total, peers: peers, sent: traffic.sent)
  }
}

extension NodeSummary {
  mutating func take(_ evaluation: Evaluation, step: Int?) {
    accuracy = evaluation.accuracy.flatMap { $0.isFinite ? $0 : nil }
    loss = Bounds.isMetric(evaluation.loss) ? evaluation.loss : nil
    metrics = evaluation.metrics.filter { Bounds.isMetric($0.value) }
    evaluatedStep = step
  }
}
