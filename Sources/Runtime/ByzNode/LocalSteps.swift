import ByzModels
import ByzNumerics
import ByzProtocol
import ByzTopology

extension GradientPlan {
  /// The source of `worker`'s gradients, on its share of the examples. Loads them, or starts the user's program.
  ///
  /// - Parameters:
  ///   - state: the directory in which the user's program keeps the worker's state; nil for none.
  ///   - common: examples that workers of this process share.
  ///   - staysAtSite: whether the results serve only a site's evaluation. They have no noise, and must not be sent.
  ///   - privateStart: whether a private worker has spent on this run before.
  ///   - output: where a Flower app leaves its results; nil to discard them.
  package static func source(
    of worker: NodeID, in topology: Topology, keepingIn state: String? = nil, sharing common: CommonExamples? = nil,
    staysAtSite: Bool = false, privateStart: PrivateRun.Start = .new, output: WorkloadRun.Output? = nil
  ) throws -> any GradientSource {
    let applied = topology.with { if staysAtSite { $0.training.privacy = nil } }
    var run = WorkloadRun(of: worker, in: applied, keepingIn: state, sharing: common)
    run.privacy?.start = privateStart
    run.staysAtSite = staysAtSite
    run.output = output
    if staysAtSite { run.misfitGradient = nil }
    // Under a limit, the worker has trained on all of its examples, whatever the partition is.
    if staysAtSite && Ledger.isCurrentLimited { run.usesAllExamples = true }
    let source = try topology.model(of: worker).gradientSource(of: worker.index, in: run)
    return GradientPlan(topology.training, on: topology.model).calls == 1
      ? source : LocalSteps(source: source, training: topology.training, statistics: topology.model.statistics)
  }
}

/// Local steps: a worker takes H gradients for each step, and sends their mean u.
///
/// With x the parameters and gamma the local learning rate, H times: g <- clipped gradient(x); u <- u + g / H; x <- x -
/// gamma g. Since u is a mean of gradients and not a difference of models, its size does not depend on gamma (Allouah
/// et al., "Byzantine-Robust Federated Learning", ICML 2024, has local steps with a trusted server).
struct LocalSteps: GradientSource {
  let source: any GradientSource
  let training: TrainingParameters
  /// How many elements at the end of a gradient are statistics. They are taken from the last gradient, not averaged.
  let statistics: Int

  var finalWarnings: [String] { source.finalWarnings }

  var labels: LabelAdjuster? { source.labels }

  func gradient(at parameters: Vector, step: Int, draw: Int, poison: Poison?, work: WorkSize?) throws
    -> GradientSample
  {
    let descent = Descent(rate: training.localRate(at: step), decay: training.weightDecay, clip: training.gradientClip)
    if let sample = try (source as? any DescendingSource)?.meanGradient(
      at: parameters, step: step, draw: draw, poison: poison, work: work,
      localSteps: training.localSteps, along: descent)
    {
      return sample
    }
    var single = training
    single.momentum = nil
    var clipping = MomentumEstimator(single, statistics: statistics)
    let count = work?.localSteps ?? training.localSteps
    let rate = Float(descent.rate)
    var position = parameters
    var sum: Vector?
    var loss = 0.0
    var skippedExamples = 0
    var validation: Evaluation?
    var warnings: [String] = []
    var epsilon: Double?
    var ledgerEpsilon: Double?
    var trainingExamples: Int?
    var weight: Double?
    var shareChecksums: [Int] = []
    var classShares: ClassShares?
    var labelStatus: LabelStatus?
    var dataReport: DataReport?
    func result(_ gradient: Vector) -> GradientSample {
      var result = GradientSample(
        gradient: gradient, loss: loss, skippedExamples: skippedExamples, validation: validation)
      result.warnings = warnings
      result.epsilon = epsilon
      result.ledgerEpsilon = ledgerEpsilon
      result.trainingExamples = trainingExamples
      result.weight = weight
      result.shareChecksums = shareChecksums
      result.classShares = classShares
      result.labelStatus = labelStatus
      result.dataReport = dataReport
      return result
    }
    for local in 0..<count {
      // Reduced work omits the first gradients of a step, because programs save their state with the last one.
      let sample = try source.gradient(
        at: position, step: (step + 1) * training.localSteps - count + local, draw: draw,
        poison: poison, work: work.map { WorkSize(batch: $0.batch) })
      validation = validation ?? sample.validation
      warnings += sample.warnings
      epsilon = sample.epsilon ?? epsilon
      ledgerEpsilon = sample.ledgerEpsilon ?? ledgerEpsilon
      trainingExamples = sample.trainingExamples
      weight = sample.weight
      shareChecksums += sample.shareChecksums
      classShares = sample.classShares
      labelStatus = sample.labelStatus
      dataReport = sample.dataReport
      loss += sample.loss / Double(count)
      skippedExamples = max(skippedExamples, sample.skippedExamples)
      let gradient = clipping.update(gradient: sample.gradient, at: position)
      // A gradient that is not finite is skipped, and makes the loss NaN. If no gradient is finite, the result is not
      // either.
      guard gradient.isFinite else {
        loss = .nan
        if local == count - 1, sum == nil { return result(gradient) }
        continue
      }
      let own = gradient.dropLast(statistics)
      sum = sum?.adding(1 / Float(count), times: own) ?? own.scaled(by: 1 / Float(count))
      position = position.dropLast(statistics).adding(-rate, times: own).joined(withLast: statistics, of: gradient)
    }
    return result(sum?.joined(withLast: statistics, of: position) ?? parameters)
  }

  func finish(with parameters: Vector) throws -> Evaluation? { try source.finish(with: parameters) }

  func awaitEnd(unless isCancelled: () -> Bool) throws { try source.awaitEnd(unless: isCancelled) }
}
