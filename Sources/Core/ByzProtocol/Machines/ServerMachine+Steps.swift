import ByzAggregation
import ByzNumerics

/// The details of Scatter, the update and Gather, in the order in which `ServerMachine.swift` uses them.
extension ServerMachine {
  var oldestKept: Int { step - configuration.settings.retainedSteps + 1 }

  // MARK: - Scatter

  mutating func publishModel() -> [Action] {
    forgetOld()
    let (answers, receivers) = service.publish(model, of: step, at: now)
    for worker in receivers { inputs.arrivals.modelSent(of: step, to: worker, at: now) }
    return answers
  }

  private mutating func forgetOld() {
    service.retain(oldestKept...step, servingCheckpointsOf: resumption.alwaysServed)
    catchUp.forget(before: oldestKept)
  }

  /// In a synchronous run with slow steps, tells the workers that do not get this server's model that it has reached
  /// `step`. A request for their momentum serves as the announcement.
  func announceStep() -> [Action] {
    guard configuration.isSynchronous, inputs.waitPolicy.mayStepsSeemSlow else { return [] }
    return ask(missing.filter { configuration.delivery(from: id, to: $0, at: step) == .nothing })
  }

  // MARK: - The update

  /// Applies the rule to the trained parameters, and records whose momentums it has used.
  mutating func aggregate(_ received: StepInputs) -> Vector {
    let contributors = received.vectors.map(\.sender)
    let vectors = received.vectors.map { $0.vector.part(configuration.trained) }
    let tolerated = configuration.quorums.tolerance(of: vectors.count, besides: received.convicted)
    let context = context(of: received)
    let aggregate = configuration.rule.aggregate(vectors, tolerating: tolerated, in: context, updating: &ruleMemory)
    let sample =
      Report.includesNoise(of: step + 1, in: configuration.training)
      ? AggregationSample(of: vectors, tolerating: tolerated, aggregate: aggregate.vector) : nil
    let selected = Selection(in: aggregate, of: contributors)
    aggregated = (contributors, selected, sample)
    inputs.finish(with: contributors, selected: selected, at: now)
    return aggregate.vector.decoded
  }

  private func context(of received: StepInputs) -> AggregationContext {
    var context = configuration.aggregationContext(at: step, of: received.vectors.map(\.sender), model: model)
    if configuration.isWeighted { context.weights = received.vectors.map { configuration.weight(in: $0.vector) } }
    return context
  }

  /// The model plus `factor` times `direction`. In a quantized run, the server adds the rounded increment that workers
  /// get.
  mutating func updatedModel(adding factor: Float, times direction: Vector, after momentums: StepInputs) -> Vector {
    let statistics = statistics(of: momentums)
    guard let format = configuration.quantization(at: step) else {
      let trained = model.dropLast(configuration.statistics).adding(factor, times: direction)
      return statistics.map(trained.joined) ?? trained
    }
    let increment = direction.scaled(by: factor, joinedWith: statistics).quantized(as: format)
    let result = configuration.applying(increment, to: model)
    service.update = (step, increment, result)
    return result
  }

  /// The model's statistics, such as running means: the median of the workers' values, or their average if no worker
  /// may be Byzantine or the rule has no defence. Nil if it has none.
  private func statistics(of received: StepInputs) -> Vector? {
    guard configuration.statistics > 0 else { return nil }
    let range = configuration.trained.count..<configuration.dimension
    let statistics = received.vectors.map { $0.vector.part(range) }
    guard configuration.isWeighted else {
      let isTrusting = configuration.quorums.workers.byzantine == 0 || configuration.rule.name == Average().name
      guard isTrusting else { return coordinatewiseMedian(of: statistics) }
      return Average().aggregate(statistics, tolerating: 0, in: context(of: received)).vector
    }
    let average = configuration.rule.aggregate(statistics, tolerating: 0, in: context(of: received))
    return average.selected.isEmpty ? model.part(range) : average.vector
  }

  func reportIfFewMomentums(_ momentums: StepInputs) -> [Action] {
    let tolerated = configuration.quorums.workers.byzantine - momentums.convicted
    return momentums.vectors.count > 3 * tolerated ? [] : [.report(.inputs(step: step, .few))]
  }

  // MARK: - Gather

  /// The server's vector for a gather: the `updated` model, followed by the optimizer's state if gathers include that.
  func appendingOptimizerState(to updated: Vector) -> Vector {
    guard configuration.gatheredStateCount > 0 else { return updated }
    return [recursion.state, recursion.secondMoment].compactMap(\.self).reduce(updated) { $0.joined(with: $1) }
  }

  /// Continues with the optimizer's state in the `result` of a gather, if there is any, and returns the model in it.
  ///
  /// All are copies. A part would keep all of `result` alive, and could not move to a disk.
  mutating func takeOptimizerState(from result: Vector) -> Vector {
    guard configuration.gatheredStateCount > 0 else { return result }
    let stateEnd = configuration.dimension + configuration.trained.count
    recursion = MomentumRecursion(
      configuration.training, at: .server, state: result.decoding(configuration.dimension..<stateEnd),
      secondMoment: result.decoding(stateEnd..<result.count))
    return result.decoding(0..<configuration.dimension)
  }

  /// Sends the server's `own` model to the other servers, and starts waiting for theirs. Servers that agree on inputs
  /// normally have equal models, so they send only the hash.
  mutating func exchange(_ own: Vector) -> [Action] {
    // The momentums of this step are no longer needed.
    inputs.momentums.inbox.want(step + 1)
    service.gatherModels.keep(own, of: step)
    let waiting = inputs.begin(step, gathering: own, at: now)
    var sending = [Action.send(.vector(.gatherModel, step: step, own), to: others)]
    let remembered = ruleMemory.vectors
    guard let memory = inputs.agreement?.announce(memory: remembered, at: now) else { return sending + waiting }
    if !configuration.sendsWholeModels {
      let hash = Message.hash(.gatherModel, step: step, own.hash)
      sending = [.report(.inputs(step: step, .sentHash(of: own))), .send(hash, to: others)]
    }
    // Send the hash of the rule's memory first, so that it arrives before the model.
    return waiting + memory + sending + inputs.offer(own, of: step, by: id, at: now) + inputs.resolveHashes(at: now)
  }

  /// In the last gather, returns the model that more than half of all servers hold, if any. One of them is honest.
  /// Choosing it lets all servers sign the same final model, even if one had drifted and this agreement fails.
  ///
  /// Earlier gathers must use the median: a Byzantine server could give each half of the honest ones its own majority.
  func finalMajority(of models: [Vector]) -> Vector? {
    guard configuration.agreesOnInputs, step == configuration.training.steps - 1 else { return nil }
    let servers = configuration.quorums.servers.count
    return models.first { one in 2 * models.count { $0 == one } > servers }
  }

  /// How the gather moved the model, for the rule's memory. Nil with momentum at the server, because an update is then
  /// not simply the learning rate times the aggregate.
  func gatherMove(from own: Vector, to median: Vector) -> GatherMove? {
    guard configuration.training.momentum?.location != .server else { return nil }
    let trained = configuration.trained
    return GatherMove(from: own.part(trained), to: median.part(trained), rate: configuration.training.rate(at: step))
  }

  /// Clears the rule's memory if the agreed hashes of the servers' memories show that honest ones differ.
  ///
  /// Clearing costs accuracy, so it normally takes more than f_ps deviating hashes, which attackers alone cannot
  /// supply. In a strict comparison, one deviating or missing hash is enough. That repairs a single honest server.
  mutating func clearMemory(ifNeededBy memories: HashVector) -> [Action] {
    let filled = memories.filter(\.isHash)
    let common = filled.map { one in filled.count { $0 == one } }.max() ?? 0
    let isStrict = configuration.isFirstGather(after: step, in: configuration.strictMemoryCheckEvery)
    let differ = isStrict ? common < memories.count : filled.count - common > configuration.quorums.servers.byzantine
    guard differ else { return [] }
    // One without vectors can still have the records of a checkpoint.
    defer { ruleMemory = RuleMemory() }
    return ruleMemory.vectors.isEmpty ? [] : [.report(.inputs(step: step, .clearedMemory))]
  }

  // MARK: - The next step

  mutating func completeStep(with result: Vector, gatheredFrom servers: [NodeID] = []) -> [Action] {
    let next = step + 1
    progress.step = next
    let update = aggregated.map {
      Report.updated(step: next, parameters: result, contributors: $0, selected: $1, sample: $2)
    }
    return [.report(update ?? .adopted(step: next, parameters: result, contributors: servers))]
      + move(to: next, with: result)
  }

  /// Makes `model` the model of `step`, and starts that step. The last step only has its model to send.
  mutating func move(to step: Int, with model: Vector) -> [Action] {
    let model = configuration.resources.sharedModel(model).spilled
    progress.stage = .training
    self.step = step
    self.model = model
    aggregated?.sample = nil
    let checkpoint = Checkpoint(
      step: step, model: model, momentum: recursion.state, secondMoment: recursion.secondMoment,
      aggregate: ruleMemory.saved, ruleRecords: ruleMemory.records(withVectors: false))
    recentCheckpoints = recentCheckpoints.filter { $0.step >= oldestKept && $0.step < step } + [checkpoint]
    resumption.discard(upTo: step)
    inputs.momentums.inbox.want(step)
    inputs.gatherModels.inbox.want(configuration.nextGather(from: step))
    if step == configuration.training.steps { return sendCounts() + complete() }
    let convicted = Set(inputs.momentums.convicted)
    let references = shares.answers(at: step, excluding: convicted)
    let target = equalWork.proposal(tolerating: configuration.quorums.workers.byzantine, excluding: convicted)
    let saving = configuration.saves(at: step) ? [Action.save(checkpoint)] : []
    return references + target + sendCounts() + saving + scatter()
  }

  private mutating func complete() -> [Action] {
    phase = .lingering
    progress.stage = .completed
    return publishFinalModel()
  }

  private mutating func sendCounts() -> [Action] {
    guard configuration.sendsCounts(at: step), let counts = inputs.arrivals.counts else { return [] }
    return (configuration.recordsCounts(at: step) ? [.report(.counted(step: step, counts))] : [])
      + inputs.reportWaits(at: step)
      + workers.compactMap { worker in counts[worker].map { .send(.counts($0), to: [worker]) } }
  }
}
