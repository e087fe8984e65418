import ByzSchema

/// The learning rate of a step: eta_t = initial / (1 + t / decaySteps).
package struct LearningRate: Hashable, Sendable {
  package let initial: Double
  /// The rate has halved after this many steps; nil keeps it constant.
  package let decaySteps: Double?

  package init(initial: Double, decaySteps: Double? = nil) {
    self.initial = initial
    self.decaySteps = decaySteps
  }

  /// eta_t for t = `step`.
  package func at(_ step: Int) -> Double {
    guard let decaySteps else { return initial }
    return initial / (1 + Double(step) / decaySteps)
  }
}

/// How often a worker draws each of its examples.
package enum Balance: String, CaseIterable, Sendable {
  /// So that the worker trains as if its classes had the sites' mean frequencies (`ClassShares`), if its loss permits
  /// that. Workers then compute similar gradients, and the model keeps its probabilities.
  case adjusted
  /// All examples equally often.
  case none
  /// All of the worker's classes equally often. Workers whose classes have different frequencies then compute similar
  /// gradients, which leaves attackers less room.
  case classes
}

/// What servers and workers compute. Each property is also a field of a topology.
package struct TrainingParameters: Hashable, Sendable {
  /// The maximum number of training calls per round for equal work. With more, a tiny site would only
  /// memorize its examples.
  package static let maxTrainCalls = 16

  /// The number of updates that a server makes.
  package var steps = 500
  /// The number of examples for a gradient.
  package var batch = 32
  /// How these examples are drawn.
  package var balance = Balance.none
  /// Examples that every worker adds to its own; nil for none. They need a `balance` other than `none`.
  package var publicExamples: PublicExamples?
  /// For a Flower app: a site repeats its training while it stays within this number of examples; nil for `EqualWork`.
  package var examplesPerRound: Int?
  /// H: the number of gradients that a worker computes, each after a local update, before it sends their mean.
  package var localSteps = 1
  /// The learning rate of local updates; nil for the global one.
  package var localLearningRate: Double?
  /// The format of momentums, and of the changes of the servers' models.
  package var precision = Precision.float32
  package var learningRate = LearningRate(initial: 0.5, decaySteps: 300)
  /// Whether the topology calls `learningRate` its `server_learning_rate`.
  package var isServerRate = false
  /// The learning rate rises to its value over this many gradients.
  package var warmupSteps = 0
  /// The learning rate falls towards zero over this many final gradients.
  package var cooldownSteps = 0
  /// How gradients accumulate over steps; nil for plain stochastic gradients.
  package var momentum: Momentum? = .default
  /// The largest Euclidean norm of a gradient; nil for no clipping.
  package var gradientClip: Double?
  /// lambda: lambda * theta is added to each gradient before clipping.
  package var weightDecay = 0.0
  /// How each worker protects its examples; nil for not at all.
  package var privacy: Privacy?
  /// T: servers gather after every T-th update.
  package var gatherEvery = 10
  /// The number of steps between evaluations of a server's model.
  package var evaluateEvery = 50
  /// The metric that decides which evaluated model is the best.
  package var bestBy = BestMetric.loss

  /// The default values of a long run, apart from those that depend on the rest of a topology, such as the cooldown.
  package init() {}

  package init(
    steps: Int, gatherEvery: Int, learningRate: LearningRate, momentum: Momentum?,
    gradientClip: Double? = nil, weightDecay: Double = 0, batch: Int = 32, evaluateEvery: Int = 50
  ) {
    self.steps = steps
    self.gatherEvery = gatherEvery
    self.learningRate = learningRate
    self.momentum = momentum
    self.gradientClip = gradientClip
    self.weightDecay = weightDecay
    self.batch = batch
    self.evaluateEvery = evaluateEvery
  }

  /// How far a server moves in `step`: H times eta, because it gets the mean of H gradients.
  package func rate(at step: Int) -> Double { Double(localSteps) * gradientRate(at: step * localSteps) }

  /// The learning rate of a worker's local updates in `step`.
  package func localRate(at step: Int) -> Double { localLearningRate ?? gradientRate(at: step * localSteps) }

  private func gradientRate(at gradients: Int) -> Double {
    let remaining = max(1, Double(gradientCount) - Double(gradients))
    return learningRate.at(gradients) * min(1, Double(gradients + 1) / Double(max(1, warmupSteps)))
      * min(1, remaining / Double(max(1, cooldownSteps)))
  }

  /// The number of gradients that a worker computes in the whole run.
  package var gradientCount: Int { steps * localSteps }

  /// How many vectors of optimizer state a node at `location` keeps: a momentum, and perhaps a second moment.
  package func optimizerVectors(at location: Momentum.Location) -> Int {
    guard let momentum, momentum.location == location else { return 0 }
    return momentum.form.isAdaptive ? 2 : 1
  }

  /// A fiftieth of the run in steps, and at least one. By default, a run is saved and measured at least this often.
  package var fiftieth: Int { max(1, steps / 50) }

  /// Whether a server evaluates its model after `step`.
  package func evaluates(after step: Int) -> Bool { step % evaluateEvery == 0 || step == steps }
}

extension TrainingParameters {
  fileprivate static let maxLocalSteps = 10_000

  /// The default of `gatherEvery` where a Byzantine server can show each worker another model without being convicted.
  /// Documentation/measurements.md#colluding-servers has the measurements that led to it.
  package static let protectiveGatherInterval = 5

  /// The section `training` of a topology, except the aggregation rule.
  package static let fields: [FieldDeclaration<Self>] = [
    .integer(
      "steps", \.steps, in: 1...NumberBounds.maxValue, scope: .shared,
      "The length of the run: how often each server updates its model. Other federated systems call these "
        + "rounds."),
    .integer(
      "batch", \.batch, in: 1...1_000_000, scope: .shared,
      "The batch size: how many examples a worker draws, with replacement, for one gradient. With `privacy`, it "
        + "is the average size. A script with its own loop makes its own batches."),
    .publicExamples,
    .init(
      "balance", \.balance, .choice(), scope: .shared, hasFixedDefault: false,
      "How workers protect sites with label skew. With `adjusted`, each [trains as if its classes had the sites' mean "
        + "frequencies](../non-iid-data.md#label-skew), if its loss is a cross-entropy. With `classes`, each "
        + "draws its own classes equally often, and the model predicts as if all were equally frequent. Default: "
        + "`adjusted`, if a worker may be Byzantine or there are public examples. It is `none` with `privacy` or "
        + "`fedavg`."),
    .init(
      "examples_per_round", optional: \.examplesPerRound, .integer(in: 1...NumberBounds.maxValue), scope: .shared,
      "For a Flower app: sites with fewer `num-examples` "
        + "[repeat their training](../non-iid-data.md#sites-of-different-sizes) within this number, up to "
        + "\(maxTrainCalls) times in a round. With 1, each site trains once. Default: if a worker may be Byzantine, "
        + "the largest size that a site reports, but at most \(EqualWork.maxFactor) times the (f + 1)-th largest."),
    .integer(
      "local_steps", \.localSteps, in: 1...maxLocalSteps, scope: .shared,
      "How many batches a worker trains on, with its own copy of the model, before it sends the result. With 10 "
        + "local steps, the same number of batches needs a tenth of the traffic."),
    .number(
      "local_learning_rate", \.localLearningRate, in: .positive, scope: .shared,
      "The learning rate of a worker's local steps. By default, it is `learning_rate`."),
    .precision, .learningRate, .serverLearningRate,
    .integer(
      "warmup_steps", \.warmupSteps, in: 0...NumberBounds.maxValue, scope: .shared,
      "The number of steps at the start over which the learning rate rises to its full value. Each local step "
        + "counts."),
    .integer(
      "cooldown_steps", \.cooldownSteps, in: 0...NumberBounds.maxValue * maxLocalSteps, scope: .shared,
      hasFixedDefault: false,
      "The number of steps at the end over which the learning rate falls linearly towards 0. Each local step "
        + "counts. A cooldown is part of the defence, since it calms a model that attackers make oscillate. "
        + "For a program with its own optimizer, it lowers `server_learning_rate`. Default: half of the run, but 0 "
        + "for such a program if no worker may be Byzantine."),
    .momentum,
    .number(
      "gradient_clip", \.gradientClip, in: .positive, scope: .shared,
      "The largest Euclidean norm of a gradient. Workers scale longer ones down. By default, nothing is "
        + "clipped."),
    .number(
      "weight_decay", \.weightDecay, in: .notNegative, scope: .shared,
      "The strength of L2 regularisation: the parameters times this number are added to each gradient, before "
        + "clipping."),
    .privacy,
    .integer(
      "gather_every", \.gatherEvery, in: 1...NumberBounds.maxValue, scope: .shared, hasFixedDefault: false,
      "The number of steps between gathers, in which the servers pull their models back together by taking "
        + "their median. Default: a fiftieth of the steps, from 1 to \(TrainingParameters().gatherEvery). With "
        + "`protocol: paper`, it is at most \(protectiveGatherInterval) if a server may be Byzantine."),
    .integer(
      "evaluate_every", \.evaluateEvery, in: 1...NumberBounds.maxValue, hasFixedDefault: false,
      "The number of steps between evaluations of a server's model on the test data. Training continues "
        + "meanwhile, so some evaluations are skipped if they take too long. Default: a fiftieth of the steps, from 1 "
        + "to \(TrainingParameters().evaluateEvery)."),
    .bestBy,
  ]
}

extension FieldDeclaration<TrainingParameters> {
  fileprivate static var learningRate: Self {
    rate(
      "learning_rate", ofServers: false,
      "A number gives a rate that only warmup and cooldown change. With a mapping, the rate also decays: after "
        + "a worker's t-th batch, it is `initial / (1 + t / decay_steps)`. A program with its own optimizer sets its "
        + "rate there.")
  }

  fileprivate static var serverLearningRate: Self {
    rate(
      "server_learning_rate", ofServers: true,
      "Only for a program with its own optimizer: the factor by which [servers multiply the workers' changes]"
        + "(../slow-sites.md#optimizers-at-the-servers). It is written like `learning_rate`. Default: 1.")
  }

  /// A run has only one of the two rates, so they share a property, and a line of the digest.
  private static func rate(_ key: String, ofServers: Bool, _ meaning: String) -> Self {
    FieldDeclaration(
      key, scope: .shared, meaning,
      schema: .either(
        .number(in: .positive),
        .mapping(["initial": .number(in: .positive), "decay_steps": .number(in: .positive)], required: ["initial"])),
      yaml: { training in
        guard training.isServerRate == ofServers else { return nil }
        let rate = training.learningRate
        return "{initial: \(rate.initial), decay_steps: \(rate.decaySteps.map { "\($0)" } ?? "null")}"
      },
      digest: { training in
        let rate = training.learningRate
        return ofServers ? nil : "\(rate.initial) \(rate.decaySteps.map { "\($0)" } ?? "constant")"
      },
      read: { field, training in
        guard let value = field.value else { return }
        training.isServerRate = ofServers
        guard case .mapping = value.content else {
          training.learningRate = LearningRate(initial: field.number(in: .positive) ?? 1)
          return
        }
        let section = field.expect(keys: ["initial", "decay_steps"])
        let initial = section["initial"]
        let decay = section["decay_steps"]
        if initial.value == nil { initial.reportMissing("the learning rate of step 0") }
        training.learningRate = LearningRate(
          initial: initial.number(in: .positive) ?? 1,
          decaySteps: decay.number(in: .positive))
      })
  }
}
