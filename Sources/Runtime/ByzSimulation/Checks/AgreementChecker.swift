import ByzNumerics
import ByzProtocol
import ByzTopology

/// Checks what agreed inputs promise (`Documentation/protocol.md`).
struct AgreementChecker {
  private let configuration: ProtocolConfiguration
  /// Whether nodes restart, pause or are cut off. The promises then hold only once the memories are repaired.
  private let hasFailures: Bool
  var planEnd: VirtualTime
  /// Without those whose program has failed or left, which no plan foresees.
  var promptWorkers: Set<NodeID>
  /// The first model that an honest server has reported of each recent step.
  private var models: [Int: Vector] = [:]
  private var highestStep = 0
  /// The highest step at the last failure, or at the last thing that a server did because of one.
  private var disturbedStep = -1
  private var newestUnequalStep: Int?
  /// Slow steps can cause one, together with an attacker that claims a restart.
  private var hasGeneration = false
  /// The first step that must have all prompt workers. A generation can make them miss a few, as a restart can. After
  /// one, an honest server may also fall behind, and then too many are faulty.
  private var firstCompleteStep = 0

  /// Nil unless the run is timely.
  init?(_ topology: Topology, _ configuration: ProtocolConfiguration, planEnd: VirtualTime) {
    guard topology.isTimely else { return nil }
    self.configuration = configuration
    self.planEnd = planEnd
    hasFailures = !topology.schedule.deliversSoon || topology.hasPassingFailures
    promptWorkers = Set(topology.promptWorkers)
  }

  /// Records that a node restarts.
  mutating func noteRestart() { disturbedStep = max(disturbedStep, highestStep) }

  /// Follows an action of an honest node, and returns the promise that it breaks.
  mutating func performed(_ action: Action, at time: VirtualTime) -> String? {
    // A distant server may get the result before it has completed its own last gather.
    if case .report(.adopted(configuration.training.steps, let model, _)) = action, isUndisturbed {
      return note(model, of: configuration.training.steps, at: time)
    }
    if case .report(.adopted) = action { firstCompleteStep = .max }
    switch action {
    case .report(.updated(let step, let model, let contributors, _, _)):
      if let flaw = note(model, of: step, at: time) { return flaw }
      guard step > firstCompleteStep, let missing = promptWorkers.subtracting(contributors).min() else { return nil }
      return "completed step \(step - 1) without \(missing), which is honest and prompt"
    case .report(.adopted(let step, _, _)) where isUndisturbed:
      return "adopted the model of step \(step), which leaves its memory stale"
    case .report(.adopted(let step, let model, _)), .report(.resumed(let step, let model)):
      disturbedStep = max(disturbedStep, highestStep, step)
      return note(model, of: step, at: time)
    case .report(.inputs(let step, .gaveUp)):
      disturbedStep = max(disturbedStep, highestStep, step)
      return isUndisturbed ? "gave up the agreement of step \(step)" : nil
    case .report(.inputs(let step, .clearedMemory)):
      let isDue = configuration.isFirstGather(after: step, in: configuration.strictMemoryCheckEvery)
      return isUndisturbed && !isDue ? "cleared its memory after step \(step), although honest ones were equal" : nil
    case .computeGradient(let step, _, _, _, let model) where isUndisturbed:
      return models[step] ?? model == model ? nil : "computes step \(step) at other bits than the servers' model has"
    case .notify(.finalModel(let model, _)) where isUndisturbed:
      return models[configuration.training.steps] == model ? nil : "ends with other bits than the servers' model has"
    case .enter:
      defer { hasGeneration = true }
      firstCompleteStep = max(firstCompleteStep, highestStep + 3)
      // Until servers know how long a step takes, their timeout can be too short for one.
      let isForced = isUndisturbed && highestStep > 2 && promptWorkers.count >= configuration.quorums.workers.quorum
      return isForced ? "began a generation without a restart" : nil
    default:
      return nil
    }
  }

  private var isUndisturbed: Bool { !hasFailures && !hasGeneration }

  private mutating func note(_ model: Vector, of step: Int, at time: VirtualTime) -> String? {
    highestStep = max(highestStep, step)
    if hasFailures, time <= planEnd { disturbedStep = highestStep }
    let known = models[step] ?? model
    models[step] = known
    models[step - maxLag] = nil
    guard known != model else { return nil }
    newestUnequalStep = max(newestUnequalStep ?? 0, step)
    return isUndisturbed ? "has another model of step \(step) than an honest server before it" : nil
  }

  /// A node that lags by more steps has skipped them.
  private var maxLag: Int { configuration.agreementReach + 2 * configuration.settings.retainedSteps }

  /// At the end of the run: a sentence if models have differed after the memories had to be repaired.
  var lastingDifference: String? {
    guard let step = newestUnequalStep, !isUndisturbed else { return nil }
    let period = configuration.strictMemoryCheckEvery
    let settled = disturbedStep + configuration.settings.retainedSteps
    let repaired = configuration.nextGather(from: (settled / period + 1) * period - 1) + 1
    return step > repaired
      ? "honest servers differ at step \(step), long after the failure at step \(disturbedStep)" : nil
  }
}
