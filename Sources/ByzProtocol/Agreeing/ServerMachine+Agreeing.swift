import ByzAggregation
import ByzNumerics

/// How a server takes its inputs from an agreement (`InputRounds`) instead of from its own inbox.
///
/// The inbox still gets every vector. It decides when the grace period is over, and has the inputs if an agreement
/// fails.
extension ServerMachine {
  /// The agreement whose decision the server waits for. Only valid while it collects or gathers.
  var currentInstance: InputInstance { InputInstance(wait.kind, step: step) }

  /// Begins to wait for the decision of this step or gather. The inbox and the instance keep different vectors of
  /// future steps, so each gets those of the other.
  mutating func enterAgreement() -> [Action] {
    let instance = InputInstance(wait.kind, step: step)
    guard var actions = agreement?.enter(instance, at: now) else { return [] }
    let isStep = instance.kind == .momentum
    for (sender, vector) in agreement?.vectors(of: instance) ?? [] {
      _ =
        isStep
        ? momentums.inbox.take(vector, step: step, from: sender)
        : gatherModels.inbox.take(vector, step: step, from: sender)
    }
    for (sender, vector) in (isStep ? momentums : gatherModels).inbox.vectors(of: step) {
      actions += agreement?.hold(vector, of: sender, in: instance, at: now) ?? []
    }
    return actions
  }

  /// Gives a received vector to its instance.
  mutating func offer(_ vector: Vector, as kind: VectorKind, of step: Int, by sender: NodeID) -> [Action] {
    let instance = InputInstance(kind, step: step)
    guard agreement?.wants(vectorOf: sender, in: instance) == true, vector.isFinite else { return [] }
    return agreement?.hold(vector, of: sender, in: instance, at: now) ?? []
  }

  /// Takes the own model, or another one that is here, for each server that has sent its hash. Requests the rest.
  mutating func resolveGatherModels() -> [Action] {
    guard case .gathering(let own) = phase else { return [] }
    var actions: [Action] = []
    for (sender, step, model) in gatherModels.inbox.resolveNames(own: own) {
      actions += offer(model, as: .gatherModel, of: step, by: sender)
    }
    return actions + gatherModels.requestNamed()
  }

  /// In the last gather, the model of more than half of all servers, which is an honest one's. Servers then end with
  /// the same model, and can all sign it, even if one of them differed before and this agreement fails.
  ///
  /// Earlier gathers must contract: a Byzantine server could give each half of the honest ones its own majority.
  func finalMajority(of models: [Vector]) -> Vector? {
    guard agreement != nil, step == configuration.training.steps - 1 else { return nil }
    let servers = configuration.quorums.servers.count
    return models.first { one in 2 * models.count { $0 == one } > servers }?.decoded
  }

  /// Tells the others the hash of the rule's memory, if the gather of this step compares them.
  mutating func announceMemory() -> [Action] {
    let instance = InputInstance(.gatherModel, step: step)
    guard configuration.shape(of: instance)?.comparesMemory == true else { return [] }
    let hash = Statement.Hash(of: memoryVectors)
    return agreement?.hold(ownMemory: hash, in: instance, at: now) ?? []
  }

  private var memoryVectors: [Vector] { ruleMemory.vectors + [recursion.state].compactMap(\.self) }

  /// Continues with the decided inputs, or waits for them; nil if the server must use its own.
  ///
  /// - Parameter grace: what the server does while it lacks a quorum or its grace period lasts; nil afterwards.
  mutating func advanceByAgreement(during grace: [Action]?) -> [Action]? {
    guard agreement != nil else { return nil }
    let instance = InputInstance(wait.kind, step: step)
    var actions = grace ?? []
    if grace == nil, !wait.isAnnounced {
      wait.isAnnounced = true
      actions = agreement?.endGrace(of: instance, at: now) ?? []
    }
    // On slow links, the last vector is often still in flight, and copies of it would delay it.
    let patience = wait.hasRequestedEarly ? 0 : Int(arrivals.quorumTime / 4 / .milliseconds(1))
    switch agreement?.outcome(of: instance, patience: patience, at: now) {
    case .waiting(let more):
      return actions + more + askIfBehind()
    case .decided(let inputs, let reports):
      return actions + reports + proceed(with: inputs)
    case .failed, nil:
      return grace ?? actions + [.report(.inputs(step: step, .gaveUp))] + proceed(with: ownInputs())
    }
  }

  /// Whether the server may replace its model by the others'. That leaves its rule's memory different from theirs, so
  /// it does not while a decision can still come, unless it would repeat steps that it had saved before a restart.
  var isPastAgreement: Bool {
    guard let agreement, configuration.awaitsDecisions, !agreement.hasFailed(currentInstance),
      step >= resumption.newestOnDisk
    else { return true }
    let reach =
      agreement.isFetching(currentInstance) ? configuration.agreementReach : configuration.settings.retainedSteps
    return isHonestWorker(past: step + reach - 1)
  }

  /// Whether the servers have quorums, but not a common one. That needs more than f_w workers that fail or leave.
  var lacksCommonQuorum: Bool {
    let waited = Int((now - wait.startedAt) / .milliseconds(1))
    return wait.isAnnounced && agreement?.isUnderWay(currentInstance) == false
      && waited > configuration.startGraceMilliseconds + configuration.agreementTimeoutMilliseconds
  }

  /// Servers that have passed this step may never vote in it. They have if this one could adopt their models.
  mutating func limitAgreementIfPassed() -> [Action] {
    let hasLaterModels = catchUp.newestCompleteStep ?? step > step
    let hasGatherModels = gatherModels.inbox.count(of: gatherModels.wanted) >= configuration.adoptionQuorum
    guard agreement != nil, hasLaterModels || (wait.kind == .momentum && hasGatherModels) else { return [] }
    let instance = currentInstance
    return agreement?.limitWait(for: instance) ?? []
  }

  /// Clears the rule's memory if the agreed hashes of the servers' memories show that honest ones differ.
  ///
  /// Clearing costs accuracy. So f servers alone can cause it only in every tenth comparison, which repairs the memory
  /// of a single honest server.
  mutating func clearMemory(ifNeededBy memories: InputView) -> [Action] {
    let filled = memories.filter(\.isHash)
    let common = filled.map { one in filled.count { $0 == one } }.max() ?? 0
    let isStrict = configuration.isFirstGather(after: step, in: configuration.strictMemoryCheckEvery)
    let differ = isStrict ? common < memories.count : filled.count - common > configuration.quorums.servers.byzantine
    guard differ, !memoryVectors.isEmpty else { return [] }
    ruleMemory = RuleMemory()
    recursion = MomentumRecursion(configuration.training, at: .server)
    return [.report(.inputs(step: step, .clearedMemory))]
  }
}
