import ByzNumerics

/// How a worker turns a gradient into its momentum, and what it sends again on request.
extension WorkerMachine {
  /// Completes a step: updates the momentum with `gradient`, sends it to all servers, and waits for the next model.
  mutating func finish(_ candidate: Candidate, gradient: Vector, loss: Double) -> [Action] {
    let step = candidate.step
    restoreMomentum(for: step)
    waitPolicy.gradientTime = now - computingSince
    let (momentum, isFinite) = momentum(of: gradient, at: candidate.parameters, step: step)
    divergence.record(isFinite: isFinite)
    if divergence.hasDiverged {
      phase = .diverged
      return [.diverge(step: step)]
    }
    if isFinite { filters.setReference(candidate, gradient: gradient, momentum: momentum) } else { filters.forget() }
    // A worker's own training loop may not report its loss, and a private worker must not.
    let needsLoss = configuration.loop.reportsLoss && configuration.training.privacy == nil
    let isSound = isFinite && (loss.isFinite || !needsLoss)
    return send(WorkerResult(step: step, momentum: momentum, loss: loss), at: candidate, isFinite: isSound)
  }

  /// Completes the last step again in a new generation, without a second gradient. The model of `candidate` is the same
  /// as before, or like it lies between those of honest servers.
  mutating func repeatStep(with result: WorkerResult, at candidate: Candidate) -> [Action] {
    restoreMomentum(for: result.step + 1)
    return send(result, at: candidate, isFinite: true)
  }

  private mutating func send(_ result: WorkerResult, at candidate: Candidate, isFinite: Bool) -> [Action] {
    let step = result.step
    progress.step = step
    if configuration.quorums.workers.awaitsAll, !configuration.isSynchronous { lastResult = result }
    momentums.keep(result.momentum, of: step)
    momentums.advance(to: step)
    replies.forget(before: step - configuration.settings.retainedSteps + 1)
    let report = Report.estimated(
      step: step, loss: result.loss, contributors: candidate.contributors, source: candidate.source,
      distances: candidate.distances)
    let nonFinite = isFinite ? [] : [Action.report(.nonFinite(step: step))]
    let sent =
      [Action.send(.vector(.momentum, step: step, result.momentum), to: servers)] + nonFinite + [.report(report)]
      + (configuration.saves(at: nextStep) ? checkpoints.map { .save($0) } : [])
    return sent + awaitModels(of: nextStep)
  }

  /// Restores the momentum whose step is nearest to `step`, even if it is later: a new generation often repeats the
  /// step that the worker has just finished.
  private mutating func restoreMomentum(for step: Int) {
    let isFirst = nextStep == 0
    if let checkpoint = saved.nearest(to: step), isFirst || abs(checkpoint.step - step) < step - nextStep {
      estimator = MomentumEstimator(
        configuration.training, statistics: configuration.statistics, after: checkpoint.momentum)
    } else if isFirst {
      estimator.join(at: step)
    }
    saved.removeAll { $0.step <= step + 1 }
  }

  /// The vector to send for `gradient`, and whether all of it is finite.
  ///
  /// After a non-finite gradient or momentum, the estimator keeps its previous state, and the worker sends its last
  /// momentum again, or zeros before the first. Non-finite statistics are replaced by those of the model.
  private mutating func momentum(of gradient: Vector, at parameters: Vector, step: Int) -> (
    vector: Vector, isFinite: Bool
  ) {
    let previous = estimator
    let momentum = estimator.update(gradient: gradient, at: parameters, share: work.share(of: configuration.work))
    let sent = configuration.encoding(momentum, weight: weight, at: step)
    if sent.isFinite { return (sent.spilled, true) }
    let statistics = configuration.statistics
    var own = sent.part(configuration.trained)
    if !own.isFinite {
      estimator = previous
      let last = momentums.newest?.vector.part(configuration.trained)
      own = last ?? previous.state ?? Vector(repeating: 0, count: own.count)
    }
    let source = momentum.suffix(statistics).isFinite ? momentum : parameters
    return (configuration.encoding(own.joined(with: source.suffix(statistics)), weight: weight, at: step), false)
  }

  /// Forwards the inputs of the last median to a server that may be lagging, if their step is at least `first`.
  mutating func forwardModels(from first: Int, to server: NodeID) -> [Action] {
    replies.send(
      keptQuorum.messages(for: server, from: first, configuration.adoptionQuorum, by: id), to: server, at: now)
  }

  mutating func serve(_ server: NodeID, momentumOf step: Int) -> [Action] {
    // If the momentum does not exist yet, it will go to all servers anyway.
    let reply = momentums.vector(of: step).map { [Message.vector(.momentum, step: $0.step, $0.vector)] } ?? []
    return replies.send(reply, to: server, at: now)
  }
}
