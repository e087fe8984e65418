import ByzAggregation
import ByzNumerics
import ByzSchema

/// What a machine needs to know about its run.
package struct ProtocolConfiguration: Sendable {
  /// Switches that let tests inject a bug, or reproduce the timing that exposed one. No real run changes them.
  package struct Hooks: Sendable {
    /// Replaces `Quorums.adoptionQuorum`.
    package var adoptionQuorum: Int?
    /// Replaces f_ps + 1, the number of servers that must vote for a generation before a node believes them.
    package var generationQuorum: Int?
    /// How many steps a server may be behind before it adopts the others' models.
    package var toleratedLag = 0
    /// Whether a server that is behind still waits for a decision on its inputs, while one can come.
    package var awaitsDecisions = true
    /// Whether servers wait for `GatherWitnesses` if the run `hasFewServers`.
    package var awaitsWitnesses = true
    /// Whether a server puts a fetch off only for as long as a transfer can take.
    package var capsFetchDelay = true
    /// Where steps are fast, the longest pause between requests, as a multiple of `retry_ms` (`WaitPolicy`).
    package var maxRetryFactor = 4
  }

  /// Threads and caches that the process provides to its machines. They affect only speed, never results.
  package struct Resources: Sendable {
    /// How many threads an aggregation may use now.
    package var threads: @Sendable () -> Int = { 1 }
    /// Nil if the process never compares vectors twice.
    package var distanceCache: DistanceCache?
    /// Returns an equal model that another server of this process has, so that it is hashed once.
    package var sharedModel: @Sendable (Vector) -> Vector = { $0 }
  }

  package var quorums: Quorums
  package let training: TrainingParameters
  package var settings: ProtocolSettings
  /// F: how servers aggregate momentums.
  package let rule: any AggregationRule
  /// d: the number of parameters.
  package let dimension: Int
  /// How many of the last parameters are statistics of the model, such as running means. Servers take the
  /// coordinate-wise median of the workers' statistics, or their average if they trust all workers. Clipping, decay
  /// and robust rules do not apply to them.
  package let statistics: Int
  /// Whether a momentum has one more element, the worker's weight. Its hash and signature so cover that weight.
  package let isWeighted: Bool
  /// Whether the rule is a user's function.
  package let hasCustomRule: Bool
  /// The trained tensors, in the order of a vector.
  package let tensors: [ParameterShape]
  /// The format of the quantized vectors of step 0; nil for floats. Tests of tiny models replace it.
  package var firstQuantization: Quantization?
  /// The run's seed, for randomized rules.
  package let seed: UInt64
  /// Who runs the workers' training loops.
  package var loop: TrainingLoop
  /// The batch size and number of local steps of a worker whose work is not reduced.
  package let work: WorkSize
  /// By worker: a server of its own site, which sends it every model.
  package var homeServers: [NodeID: NodeID] = [:]
  /// Whether workers exchange `DataReport`s.
  package var comparesData = false
  /// Whether workers report their sizes for `EqualWork`.
  package var equalizesWork = false
  package var hooks = Hooks()
  package var resources = Resources()
  /// Whether this server sends all models whole, as Byzantine ones may.
  package var sendsWholeModels = false

  package init(
    quorums: Quorums, training: TrainingParameters, settings: ProtocolSettings, rule: any AggregationRule,
    dimension: Int, statistics: Int = 0, tensors: [ParameterShape] = [], seed: UInt64 = 0, loop: TrainingLoop = .node,
    work: WorkSize? = nil
  ) {
    self.quorums = quorums
    self.training = training
    // A worker pulls one server's model in each step, so some servers can run ahead until it pulls from one that is
    // behind. If more than f_ps are behind, too few may be ahead to adopt their median. Those behind then need the
    // momentums of `retainedSteps` steps.
    var settings = settings
    if settings.kind == .synchronous {
      settings.retainedSteps = max(settings.retainedSteps, 3 * quorums.servers.byzantine + 2)
    }
    self.settings = settings
    self.rule = rule
    self.dimension = dimension
    self.statistics = statistics
    isWeighted = rule.isWeighted
    hasCustomRule = CustomFunction(rule.specification.rule) != nil
    self.tensors = tensors
    firstQuantization = training.precision.quantization(of: tensors)
    self.seed = seed
    self.loop = loop
    self.work = work ?? WorkSize(batch: training.batch, localSteps: training.localSteps)
  }

  /// The number of elements of a vector of `kind`.
  package func length(of kind: VectorKind) -> Int {
    if kind == .gatherModel { return dimension + gatheredStateCount }
    return kind == .momentum && isWeighted ? dimension + 1 : dimension
  }

  /// How many elements of optimizer state follow the model in a gather's vector. Servers that agree on inputs append
  /// their momentum and any second moment, so that a gather repairs those of a restarted server.
  package var gatheredStateCount: Int { agreesOnInputs ? training.optimizerVectors(at: .server) * trained.count : 0 }

  /// Where the trained parameters are in any vector.
  package var trained: Range<Int> { 0..<dimension - statistics }

  package var kind: ProtocolKind { settings.kind }

  package var isSynchronous: Bool { kind == .synchronous }

  /// Whether nodes sign their vectors.
  package var areVectorsSigned: Bool { kind.signs(with: quorums.servers) }

  /// Whether servers agree on the inputs of each step and gather.
  package var agreesOnInputs: Bool { kind.votes(with: quorums.servers) }

  /// How many servers' models of one step a server needs in order to adopt their median.
  package var adoptionQuorum: Int { hooks.adoptionQuorum ?? quorums.adoptionQuorum }

  /// The context in which the momentums of `senders` are aggregated at `step`. Its seed is equal on all servers.
  ///
  /// - Parameter model: the model to update. An attacker that has none yet tries the rule with zeros.
  package func aggregationContext(at step: Int, of senders: [NodeID] = [], model: Vector? = nil) -> AggregationContext {
    var generator = SeededGenerator(seed: seed, path: [RandomPurpose.aggregation, UInt64(step)])
    var context = AggregationContext(
      seed: generator.next(), senders: senders.map(\.index), threads: resources.threads())
    context.tensorSizes = tensors.map(\.count)
    let momentum = training.momentum?.location == .worker ? training.momentum : nil
    context.momentum = momentum?.coefficient ?? 0
    context.run = RunPosition(step: step, of: training.steps, isNesterov: momentum?.form == .nesterov)
    context.distanceCache = resources.distanceCache
    if hasCustomRule { context.step = facts(of: step, model: model ?? Vector(repeating: 0, count: dimension)) }
    return context
  }

  /// What users' functions can know of `step`.
  package func facts(of step: Int, model: Vector?) -> CustomFunction.StepFacts {
    CustomFunction.StepFacts(
      number: step, steps: training.steps, rate: training.rate(at: step), tensors: tensors, model: model?.part(trained))
  }

  var startGraceMilliseconds: Int {
    max(settings.startGraceMilliseconds, isSynchronous ? settings.deltaMilliseconds : 0)
  }

  /// The longest time that a node with its quorum of `step` waits for the other vectors.
  package func graceMilliseconds(at step: Int) -> Int {
    if step == 0 { return startGraceMilliseconds }
    return max(settings.graceMilliseconds, isSynchronous ? settings.deltaMilliseconds : 0)
  }

  /// Whether servers gather (take the median of their models) after the update of `step`. One server never does.
  package func gathers(after step: Int) -> Bool { nextGather(from: step) == step && quorums.servers.count > 1 }

  /// The number of steps whose models are sent. Workers also get the model after the last step.
  package var modelSteps: Int { training.steps + 1 }

  private func steps(of message: Message) -> Int {
    switch message {
    case .vector(.model, _, _), .forwarded(.model, _, _, _), .request(.model, _), .incrementRequest: modelSteps
    case .hash(.model, _, _), .vector(.finalModel, _, _), .request(.finalModel, _): modelSteps
    default: training.steps
    }
  }

  /// f_ps + 1, the minimum number of servers that includes an honest one; nil unless nodes forward signed models.
  var quorumOfForwarded: Int? { areVectorsSigned ? quorums.servers.byzantine + 1 : nil }

  /// Whether servers agree on inputs and n_ps <= 4 f_ps, which comments call *few servers*. A quorum may then contain
  /// fewer than the 2 f_ps + 1 honest servers that a median needs, and two quorums may share fewer than that.
  package var hasFewServers: Bool { agreesOnInputs && quorums.servers.count <= 4 * quorums.servers.byzantine }

  /// Whether nodes forward other nodes' vectors of `kind`.
  package func forwards(_ kind: VectorKind) -> Bool {
    areVectorsSigned && (kind == .model || kind == .checkpoint || kind == .gatherModel && hasFewServers)
  }

  func saves(at step: Int) -> Bool {
    settings.checkpointEvery > 0 && step > 0 && step % settings.checkpointEvery == 0
  }

  /// The first step t at or after `step` that ends with a gather: T divides t + 1. Where servers agree on inputs, the
  /// last step has one, too, so that a late failure does not remain in the final model.
  package func nextGather(from step: Int) -> Int {
    let periodic = step + (training.gatherEvery - 1 - step % training.gatherEvery)
    return step < training.steps && periodic >= training.steps && agreesOnInputs ? training.steps - 1 : periodic
  }

  /// Whether servers at `step` send workers the counts of their momentums: when they record them, and every ten steps.
  func sendsCounts(at step: Int) -> Bool {
    step > 0 && (recordsCounts(at: step) || step.isMultiple(of: 10))
  }

  /// Whether servers record their counts, which take as much space as several steps.
  func recordsCounts(at step: Int) -> Bool {
    step == MomentumCounts.minSteps || training.evaluates(after: step) || step.isMultiple(of: 100)
  }

  /// Whether a hash may stand for a vector of `kind`.
  package func takesHashes(of kind: VectorKind) -> Bool {
    kind == .model ? agreesOnInputs || isQuantized : kind == .gatherModel && agreesOnInputs
  }

  /// Whether a server may get `message` from itself, by way of a node that forwards it. A restart may have lost the
  /// vector, and it may be needed for a median.
  private func isSentBack(_ message: Message) -> Bool {
    guard areVectorsSigned, case .vector(let kind, _, _) = message else { return false }
    return kind == .model || kind == .checkpoint
  }

  /// Why `receiver` can never use `message`; nil if it may. This does not check whether a vector is finite, which takes
  /// a pass over it.
  func rejection(of message: Message, from sender: NodeID, to receiver: NodeID) -> Rejection? {
    let traits = message.traits
    guard quorums.contains(sender), sender != receiver || isSentBack(message), traits.senders.contains(sender.role),
      traits.receivers.contains(receiver.role)
    else { return .unexpected }
    if case .hash(let kind, _, _) = message, !takesHashes(of: kind) { return .unexpected }
    if case .request(.model, _) = message, receiver.role == .worker, !areVectorsSigned { return .unexpected }
    if case .forwarded(let kind, _, _, _) = message, !forwards(kind) { return .unexpected }
    if case .statements = message, !areVectorsSigned { return .unexpected }
    if case .generation = message, !quorums.hasServerMajority { return .unexpected }
    if case .left = message, !loop.mayEndEarly { return .unexpected }
    if sender.role == .worker, receiver.role == .worker { return .unexpected }
    if let step = message.step, !(0..<steps(of: message)).contains(step) { return .outOfRange }
    switch message {
    case .vector(let kind, _, let vector) where vector.count != length(of: kind): return .wrongDimension
    case .increment(_, let increment):
      return !isQuantized ? .unexpected : increment.count == dimension ? nil : .wrongDimension
    case .incrementRequest(let step, let base):
      if base == step { return agreesOnInputs ? nil : .unexpected }
      return !isQuantized ? .unexpected : (0..<step).contains(base) ? nil : .outOfRange
    case .agreement(let message):
      return agreementParameters(of: message.instance).map(message.fits) == true ? nil : .unexpected
    case .classShares(let shares):
      return sender.role != receiver.role && shares.values.count <= maxClasses ? nil : .unexpected
    case .examples(let count):
      guard equalizesWork, sender.role != receiver.role else { return .unexpected }
      return (1...NumberBounds.maxValue).contains(count) ? nil : .outOfRange
    case .dataReports(let reports):
      let isOwn = sender.role == .server || reports.keys.allSatisfy { $0 == sender }
      return comparesData && isOwn && reports.keys.allSatisfy(quorums.contains) ? nil : .unexpected
    case .ping, .pong: return agreesOnInputs ? nil : .unexpected
    case .input(let instance, let vector, let author):
      guard agreementParameters(of: instance) != nil, author.role == instance.kind.sender else { return .unexpected }
      return vector.count == length(of: instance.kind) ? nil : .wrongDimension
    default: return nil
    }
  }
}
