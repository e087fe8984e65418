import ByzAggregation
import ByzNumerics

/// The state machine of a server: aggregate a quorum of momentums, and update the model. After every T steps, gather:
/// take the `widenedMedian` of a quorum of servers' models (Distributed Median Contraction).
///
/// By default, the servers first agree on which momentums and models they use (`InputSource`). The algorithm is at the
/// end of this file, and the event handling is in `ServerMachine+Events.swift`.
///
/// In a synchronous run, it waits up to Delta for all workers, or in a gather for all servers, and sends its model only
/// to the workers whose turn it is.
///
/// Source: El-Mhamdi et al., PODC 2020 (arXiv 1905.03853), section 3.2.
package struct ServerMachine: TrainingMachine {
  enum Phase {
    /// After a restart: waits for the other servers' models, or for agreement on a checkpoint to resume from.
    case resuming
    /// Scatter: waits for momentums of `step`.
    case collecting
    /// Gather: the update of `step` gave `own`, with any optimizer state; waits for the other servers' models.
    case gathering(own: Vector)
    /// The last step is reached, or too many peers have left. Others may still need this server's vectors.
    case lingering
    case diverged

    var isTraining: Bool {
      switch self {
      case .collecting, .gathering: true
      case .resuming, .lingering, .diverged: false
      }
    }
  }

  package let id: NodeID
  let configuration: ProtocolConfiguration
  let workers: [NodeID]
  let others: [NodeID]
  var phase = Phase.collecting
  /// t, the number of updates made; never decreases.
  var step = 0
  package internal(set) var progress = TrainingProgress()
  var model: Vector
  var inputs: InputSource
  var service: ModelService
  var catchUp: CatchUp
  var now = Duration.zero
  /// The inputs of the last update, for the next report; nil if the model was adopted.
  var aggregated: (contributors: [NodeID], selected: Selection, sample: AggregationSample?)?
  /// The state that the aggregation rule carries from step to step.
  package internal(set) var ruleMemory: RuleMemory
  /// The moving averages of the aggregates, if the run applies momentum at the server. Where servers agree on inputs,
  /// gathers include them.
  var recursion: MomentumRecursion
  /// The checkpoints of those of the last R steps that the server has not skipped, oldest first.
  var recentCheckpoints: [Checkpoint] = []
  var resumption: Resumption
  var disks: DiskListings
  var shares: ShareReports
  var equalWork = EqualWork()
  /// The last step in which this server has reported a stall.
  var stalledStep: Int?

  /// A new or restarted server.
  ///
  /// - Parameters:
  ///   - index: its number among the servers, from 0.
  ///   - configuration: the run.
  ///   - model: theta_0, which is equal on all honest nodes. A server with `checkpoints` does not use it.
  ///   - checkpoints: the saved checkpoints of a restarted server; nil at the start of a run, or if it lost them.
  ///   - state: what it knows from earlier generations and processes.
  package init(
    _ index: Int, _ configuration: ProtocolConfiguration, model: Vector, resuming checkpoints: [Checkpoint]? = nil,
    inheriting state: CrossGenerationState = CrossGenerationState()
  ) {
    precondition(model.count == configuration.dimension, "theta_0 must have d elements")
    id = .server(index)
    self.configuration = configuration
    self.model = model
    workers = configuration.quorums.workerIDs
    others = configuration.quorums.serverIDs.filter { $0.index != index }
    inputs = InputSource(of: id, besides: others, configuration, state)
    service = ModelService(configuration)
    catchUp = CatchUp(configuration)
    disks = DiskListings(of: id, in: configuration)
    shares = ShareReports(configuration)
    recursion = MomentumRecursion(configuration.training, at: .server)
    // Servers that agree on inputs need equal rule memories. Restarted servers have lost theirs, so all start empty.
    // But where they await all workers, each of these can cause generations, and must not so erase its past. Memories
    // that differ are then left to `clearMemory`.
    let startsEmpty = configuration.agreesOnInputs && !configuration.quorums.workers.awaitsAll
    ruleMemory = startsEmpty ? RuleMemory() : state.ruleMemory
    if checkpoints == nil { recentCheckpoints = [Checkpoint(step: 0, model: model)] } else { phase = .resuming }
    resumption = Resumption(of: id, from: checkpoints ?? recentCheckpoints, in: configuration)
  }

  package var checkpoints: [Checkpoint] {
    // For a step that the server skipped, only the model exists.
    let all = service.models.vectors(from: 0).map { Checkpoint(step: $0.step, model: $0.vector) }
    let skipped = all.filter { !recentCheckpoints.map(\.step).contains($0.step) }
    return (recentCheckpoints + skipped).sorted { $0.step < $1.step }
  }

  /// Nil, since a server sends no momentums.
  package var lastResult: WorkerResult? { nil }

  package var keptVectors: [Message] { (resumption.newestFetchedQuorum ?? catchUp.keptQuorum).forwarded }

  package func holds(_ kind: VectorKind, of step: Int, by author: NodeID) -> Bool {
    if catchUp.keptQuorum.holds(kind, step, from: author) { return true }
    return switch kind {
    case .momentum: inputs.momentums.inbox.holds(step, from: author)
    case .gatherModel:
      inputs.gatherModels.inbox.hasAnswer(step, from: author)
        || inputs.agreement?.holds(gatherModelOf: author, at: step) == true
    case .model: catchUp.models.holds(step, from: author)
    case .checkpoint: resumption.fetched.holds(step, from: author)
    case .finalModel: false
    }
  }

  /// - Invariant: while it collects, the server wants momentums of its step, and keeps its model of that step.
  /// - Invariant: while it gathers, it wants models of this gather, and momentums of the next step.
  package func checkInvariants() -> String? {
    let wanted = (momentums: inputs.momentums.wanted, gather: inputs.gatherModels.wanted)
    switch phase {
    case .collecting where wanted != (step, configuration.nextGather(from: step)),
      .gathering where wanted != (step + 1, step):
      return "is at step \(step), and wants the vectors of the steps \(wanted)"
    case .collecting where service.models[step] == nil: return "is at step \(step) and does not keep its model"
    default: break
    }
    return inputs.momentums.inbox.checkInvariants() ?? inputs.gatherModels.inbox.checkInvariants()
      ?? resumption.checkInvariants()
      ?? inputs.agreement?.checkInvariants()
  }

  // MARK: - The algorithm

  /// Scatter: sends the model to the workers, and waits for their momentums.
  mutating func scatter() -> [Action] {
    phase = .collecting
    return publishModel() + inputs.begin(step, at: now) + announceStep() + advance()
  }

  /// Performs the update or completes the gather if its inputs are ready. Otherwise keeps waiting for them.
  mutating func advance() -> [Action] {
    guard phase.isTraining else { return [] }
    defer { progress.grace = phase.isTraining ? inputs.graceLength : nil }
    if haveTooManyWorkersLeft { return stop(after: .worker) }
    let requests = inputs.hasQuorum ? [] : askIfBehind()
    switch (inputs.poll(at: now), phase) {
    case (.waiting(let actions), _): return requests + actions + (awaitsDecision ? askIfBehind() : [])
    case (.ready(let models, let actions), .gathering(let own)): return requests + actions + contract(own, with: models)
    case (.ready(let momentums, let actions), _): return requests + actions + update(with: momentums)
    }
  }

  /// The update: theta <- theta - eta F(momentums), where F is the aggregation rule.
  private mutating func update(with momentums: StepInputs) -> [Action] {
    let rate = Float(configuration.training.rate(at: step))
    let direction = recursion.direction(of: aggregate(momentums), at: step)
    let updated = updatedModel(adding: -rate, times: direction, after: momentums)
    guard updated.isFinite, recursion.secondMoment?.isFinite != false else {
      phase = .diverged
      return [.diverge(step: step)]
    }
    let notices = resumption.takeWarning(atUpdateOf: step) + reportIfFewMomentums(momentums)
    guard configuration.gathers(after: step) else { return notices + completeStep(with: updated) }
    return notices + gather(appendingOptimizerState(to: updated))
  }

  /// Gather: sends the updated model and any optimizer state to the other servers, and waits for theirs.
  mutating func gather(_ updated: Vector) -> [Action] {
    let own = configuration.resources.sharedModel(updated).spilled
    phase = .gathering(own: own)
    if step == 0 { progress.hasGatheredFirstStep = true }
    return exchange(own) + advance()
  }

  /// Distributed Median Contraction: in every coordinate, an honest server's result is between the smallest and the
  /// largest honest input (El-Mhamdi et al., PODC 2020, section 4).
  private mutating func contract(_ own: Vector, with gathered: StepInputs) -> [Action] {
    let models = gathered.vectors.map(\.vector)
    let servers = gathered.vectors.map(\.sender)
    let f = configuration.quorums.servers.byzantine
    let median =
      finalMajority(of: models) ?? widenedMedian(of: models, tolerating: f, threads: configuration.resources.threads())
    inputs.finish(with: servers, at: now)
    ruleMemory.noteGather(gatherMove(from: own, to: median))
    let result = takeOptimizerState(from: median)
    return clearMemory(ifNeededBy: gathered.memories) + completeStep(with: result, gatheredFrom: servers)
  }
}
