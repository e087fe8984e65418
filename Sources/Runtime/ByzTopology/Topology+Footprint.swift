import ByzAggregation
import ByzModels
import ByzProtocol
import ByzPythonBridge

/// What nodes need for a model, in bytes. Data, activations and frozen layers come on top.
package struct Footprint: Equatable, Sendable {
  /// The processes without a model, with Python and its libraries if they run a user's code.
  package var processes = 0.0
  /// The weights of a user's program, and its gradients on a worker; the inputs of a rule in Python; a built-in batch.
  package var tensors = 0.0
  /// The state of a program's own optimizer, if that is Adam.
  package var optimizer = 0.0

  /// At the peak of a step, the vectors that peers have sent.
  package var received = 0.0
  /// At the peak of a step, the other vectors that are replaced in each step.
  package var computed = 0.0
  /// The vectors that are kept for several steps (`Vector.spilled`).
  package var retained = 0.0
  /// The received and computed vectors, and the retained ones, that are written in a step on average.
  package var transientPerStep = 0.0, retainedPerStep = 0.0

  /// One checkpoint, and all checkpoints, best models and saved optimizers that are kept.
  package var checkpoint = 0.0, checkpoints = 0.0
  /// All of these that are written in the run, if each evaluation finds a better model.
  package var checkpointWrites = 0.0

  /// All memory but that of vectors.
  package var programs: Double { processes + tensors + optimizer }
  /// The vectors at the peak of a step.
  package var vectors: Double { received + computed + retained }

  fileprivate static var parts: [WritableKeyPath<Footprint, Double>] {
    [
      \.processes, \.tensors, \.optimizer, \.received, \.computed, \.retained, \.transientPerStep,
      \.retainedPerStep, \.checkpoint, \.checkpoints, \.checkpointWrites,
    ]
  }
}

extension Topology {
  /// The size of a vector in full precision.
  package var vectorBytes: Int { 4 * model.dimension }

  /// Whether other users or hosts can connect to the run's sockets.
  package var isReachable: Bool {
    nodes.contains { $0.key.role == .server && $0.value.address?.hasPrefix("ipc:///") == false }
  }

  /// Whether the sockets of `node` are in a process of their own, as they are where strangers can connect.
  /// An attacker has them in its own process, since `LinkHost` sends only what honest nodes send.
  package func hasLinkProcess(_ node: NodeID) -> Bool { isReachable && isHonest(node) }

  /// What `nodes` need together among honest peers.
  package func footprint(of nodes: [NodeID]) -> Footprint {
    Role.allCases.reduce(into: Footprint()) { sum, role in
      let one = footprint(of: role)
      let count = Double(nodes.count { $0.role == role })
      for part in Footprint.parts { sum[keyPath: part] += count * one[keyPath: part] }
    }
  }

  /// What a node needs among honest peers.
  package func footprint(of role: Role) -> Footprint {
    var counts = role == .server ? serverVectors : workerVectors
    countProgram(of: role, in: &counts)
    countCheckpoints(of: role, in: &counts)
    var footprint = Footprint()
    for part in Footprint.parts { footprint[keyPath: part] = Double(vectorBytes) * counts[keyPath: part] }
    if role == .worker { footprint.tensors += batchBytes }
    let runsPython = model.hasProcess || (role == .server && CustomFunction(aggregation.rule) != nil)
    footprint.processes = Self.nodeBytes + (runsPython ? Self.pythonBytes : 0)
    return footprint
  }

  /// The inputs of a built-in network's batch. Those of a user's program are unknown.
  private var batchBytes: Double {
    (model as? NeuralNetwork).map { 4 * Double($0.inputs) * Double(training.batch) } ?? 0
  }

  /// About what a simulation of ten or more steps needs. Its nodes share equal vectors, and keep none on a disk.
  package var simulationBytes: Double {
    // These counts are a little below the measured peaks of analytic problems.
    let perWorker = 4 + 3 * min(1, training.optimizerVectors(at: .worker))
    return Double(vectorBytes) * Double(perWorker * quorums.workers.count + 4 * quorums.servers.count + 4) + batchBytes
  }

  private static let nodeBytes = 40e6
  /// Python with PyTorch, without a GPU.
  private static let pythonBytes = 300e6

  /// The size of a momentum, as a share of a vector in full precision.
  private var travelling: Double { Double(protocolConfiguration.momentumBytes) / Double(max(1, vectorBytes)) }

  /// The size of the quantized momentum or increment that a node makes, in the same unit.
  private var rounded: Double { protocolConfiguration.isQuantized ? travelling : 0 }

  /// The size of the optimizer state in a gather's vector, in the same unit.
  private var gatheredState: Double {
    Double(protocolConfiguration.gatheredStateCount) / Double(max(1, model.dimension))
  }

  private var retained: Double { Double(protocolConfiguration.settings.retainedSteps) }

  /// What the rule's state takes for each worker, in vectors of full precision.
  private var rememberedPerWorker: Double {
    guard let size = rule.memorySize else { return 0 }
    let isNesterov = training.momentum?.form == .nesterov && training.momentum?.location == .worker
    return (training.steps < size.minSteps ? 0 : size.vectorsPerSender) + (size.recoversGradients && isNesterov ? 1 : 0)
  }

  /// In vectors of full precision.
  private var serverVectors: Footprint {
    let workers = Double(quorums.workers.count)
    let otherServers = Double(quorums.servers.count - 1)
    let gathersPerStep = otherServers > 0 ? 1 / Double(training.gatherEvery) : 0
    let remembered = quorums.workers.byzantine > 0 ? workers * rememberedPerWorker : 0
    // Servers with equal models send only their hashes.
    let gathered = agreesOnInputs ? 0 : otherServers
    // Two stages of the aggregate, and the new model.
    let results = 3 + Double(training.optimizerVectors(at: .server))
    var counts = Footprint()
    // The momentums of a step stay until the next ones have judged them. The models of a gather can arrive before it.
    counts.received = 2 * workers * travelling + gathered
    counts.computed = results + remembered + gatheredState
    // The models of R steps and of their gathers, and one that is being evaluated.
    counts.retained = retained + (retained * gathersPerStep).rounded(.up) * (1 + gatheredState) + 1
    counts.retained += rounded * Double(protocolConfiguration.retainedIncrements)
    if protocolConfiguration.hasFewServers { counts.retained += Double(Checkpoint.kept) }
    counts.transientPerStep =
      workers * travelling + results + rounded + remembered + gathersPerStep * (gathered + 1 + remembered)
    // A gather with optimizer state joins two vectors, has a result of twice the length, and copies both halves.
    counts.transientPerStep += 5 * gatheredState * gathersPerStep
    counts.retainedPerStep = 1 + rounded + gathersPerStep * (1 + gatheredState)
    return counts
  }

  /// In vectors of full precision.
  private var workerVectors: Footprint {
    let models = Double(quorums.servers.count)
    // The median, the gradient, and the momentum.
    let results = 3 + rounded
    var counts = Footprint()
    // Signed models are kept until the next ones have arrived. Equal ones are kept once, and are their own median. All
    // servers send the first and the last model whole.
    let kept = agreesOnInputs ? 1 : models
    counts.received = models + (areVectorsSigned ? kept : 0)
    counts.computed = results + 1
    counts.retained = retained * travelling
    // From increments, a worker computes one model.
    let wholeModels = Double(quorums.servers.byzantine + 1) * travelling + (rounded > 0 ? 1 : 0)
    counts.transientPerStep = agreesOnInputs ? wholeModels + results - 1 : models + results
    counts.retainedPerStep = travelling
    return counts
  }

  private func countProgram(of role: Role, in counts: inout Footprint) {
    if role == .server, CustomFunction(aggregation.rule) != nil { counts.tensors += Double(quorums.workers.count + 2) }
    guard model.hasProcess else { return }
    counts.tensors += role == .server ? 1 : 2
    counts.optimizer = role == .worker && model.hasOwnOptimizer ? 2 : 0
    // A program keeps its initial model.
    counts.retained += 1
  }

  private func countCheckpoints(of role: Role, in counts: inout Footprint) {
    let momentum = Double(training.optimizerVectors(at: role == .server ? .server : .worker))
    let periodic = Double(settings.checkpointEvery > 0 ? (training.steps - 1) / settings.checkpointEvery : 0)
    let keepsBest = role == .server && settings.keptBestModels > 0
    let evaluations = keepsBest ? Double((training.steps - 1) / training.evaluateEvery) : 0
    counts.checkpoint = momentum + (role == .server ? 1 + (rule.memorySize?.savesVector == true ? 1 : 0) : 0)
    counts.checkpoints =
      counts.checkpoint * (min(periodic, 4) + 1) + min(Double(settings.keptBestModels), evaluations)
      + counts.optimizer * (min(periodic, 3) + 2)
    counts.checkpointWrites = (counts.checkpoint + counts.optimizer) * (periodic + 1) + evaluations
    guard role == .worker else { return }
    // The final model. Only a program knows whether it has validation data, for which a worker keeps a best one, too.
    counts.checkpoints += 1
    counts.checkpointWrites += 1
  }

  /// How many more bytes of vectors hostile peers can make a node hold, at most.
  ///
  /// For each of them: two unfinished ones; R of each kind, and any forwarded ones, in the queue of a busy node; and
  /// twice 2 R + 1, which wait for their step or for the peer to read them. Where servers agree on inputs, a
  /// Byzantine one can make the others keep all inputs of the steps within their reach, and queue those of some
  /// steps in each direction.
  package func hostileBytes(at role: Role) -> Double {
    let configuration = protocolConfiguration
    let retained = configuration.settings.retainedSteps
    let queued =
      VectorKind.allCases.count { $0 != .finalModel } * retained
      + VectorKind.allCases.count(where: configuration.forwards) * quorums.servers.count
    let peers = quorums.servers.byzantine + (role == .server ? quorums.workers.byzantine : 0)
    let agreeing = role == .server && agreesOnInputs
    let extra = InstanceID.extraSteps(dimension: model.dimension)
    let steps = retained + extra + 2 * (2 + extra) * quorums.servers.byzantine
    let inputs = agreeing ? quorums.nodeIDs.count * steps : 0
    // Increments wait in a queue and in a chain, which has a base.
    let increments = configuration.isQuantized ? 1 + 2 * rounded * Double(retained + Precision.int2.vectorsPerModel) : 0
    return Double(4 * configuration.length(of: role == .server ? .gatherModel : .model))
      * (Double(peers * (2 + queued + 2 * (2 * retained + 1)) + inputs) + Double(peers) * increments)
  }
}
