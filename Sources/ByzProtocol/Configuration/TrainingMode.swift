import ByzFields

/// Whether a run relies on bounded message delays.
public enum TrainingMode: Hashable, Sendable {
  /// Messages may take any time. In each step, workers take the median of a quorum of models.
  case asynchronous
  /// Messages and replies take at most Delta (`ProtocolSettings.delay`). In each step, workers pull one model.
  case synchronous(ModelPull)

  public var isSynchronous: Bool { self != .asynchronous }

  /// How workers check the model that they pull; nil in an asynchronous run.
  public var pull: ModelPull? { if case .synchronous(let pull) = self { pull } else { nil } }
}

/// How a worker checks the model that it pulled.
public enum ModelPull: Hashable, Sendable {
  /// With the Lipschitz filter and the outliers filter (El-Mhamdi et al., PODC 2020, the synchronous algorithm).
  case filtered(LipschitzBatch)
  /// With the digests of the other servers, or with the filters if these do not agree.
  case certified(LipschitzBatch)

  public var isCertified: Bool { if case .certified = self { true } else { false } }

  /// The name in a topology.
  package var name: String { isCertified ? "certified" : "filtered" }

  public var lipschitzBatch: LipschitzBatch {
    switch self {
    case .filtered(let batch), .certified(let batch): batch
    }
  }
}

/// The mini-batch on which the Lipschitz filter takes the gradient at a worker's previous model.
public enum LipschitzBatch: String, CaseIterable, Sendable {
  /// The mini-batch of the previous step, whose gradient is known. The filter then mostly measures the difference
  /// between two mini-batches.
  case own
  /// The mini-batch of the gradient at the pulled model. This costs a second gradient in each step.
  case same
}

/// The origin of the parameters at which a worker computed a gradient.
public enum ModelSource: String, CaseIterable, Sendable {
  /// The coordinate-wise median of a quorum of servers' models.
  case median
  /// One server's model that the filters accepted.
  case filtered
  /// A model that f_ps + 1 distinct servers sent, or confirmed by their digests.
  case certified
}

// MARK: - In a topology

/// Asynchronous runs read these fields, too, so that one `--set` can switch the mode. `Topology.ignoredFields` reports
/// that they have no effect.
extension FieldDeclaration<TrainingParameters> {
  static var mode: Self {
    choice(
      "mode", of: ["asynchronous", "synchronous"], agreed: .needed,
      "Whether message delays are bounded (`synchronous`) or not (`asynchronous`). In each step of a synchronous "
        + "run, a worker pulls one server's model instead of a quorum: see [synchrony.md](../concepts/synchrony.md).",
      name: { $0.mode.isSynchronous ? "synchronous" : "asynchronous" },
      digest: { training in
        training.mode.pull.map { "synchronous \($0.name) \($0.lipschitzBatch.rawValue)" } ?? "asynchronous"
      },
      take: { name, training in
        training.mode = name == "synchronous" ? .synchronous(.filtered(.own)) : .asynchronous
      })
  }

  static var pull: Self {
    choice(
      "pull", of: ["filtered", "certified"], agreed: .needed,
      "Only in synchronous runs: whether a worker checks the model with two filters (`filtered`) or with the "
        + "digests of other servers (`certified`).",
      name: { $0.mode.pull?.name ?? $0.idlePull }, digest: { _ in nil },
      take: { name, training in
        guard let batch = training.mode.pull?.lipschitzBatch else {
          training.idlePull = name
          return
        }
        training.mode = .synchronous(name == "certified" ? .certified(batch) : .filtered(batch))
      })
  }

  static var lipschitzBatch: Self {
    choice(
      "lipschitz_batch", of: LipschitzBatch.allCases.map(\.rawValue), agreed: .needed,
      "Only in synchronous runs: the mini-batch on which the Lipschitz filter takes the gradient at the previous "
        + "model, that of the previous step (`own`) or of this one (`same`).",
      name: { $0.mode.pull?.lipschitzBatch.rawValue ?? $0.idleLipschitzBatch }, digest: { _ in nil },
      take: { name, training in
        guard let pull = training.mode.pull, let batch = LipschitzBatch(rawValue: name) else {
          training.idleLipschitzBatch = name
          return
        }
        training.mode = .synchronous(pull.isCertified ? .certified(batch) : .filtered(batch))
      })
  }
}

extension TrainingMode {
  /// Whether a gradient that was requested in an earlier generation may serve for the same step. In a synchronous run
  /// it may be at a model that the filters have not checked.
  public var reusesGradients: Bool { !isSynchronous }
}
