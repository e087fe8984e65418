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
public enum ModelPull: String, CaseIterable, Sendable {
  /// With the Lipschitz filter and the outliers filter (El-Mhamdi et al., PODC 2020, the synchronous algorithm).
  case filtered
  /// With the hashes of the other servers, or with the filters if these do not agree.
  case certified

  public var isCertified: Bool { self == .certified }
}

/// The origin of the parameters at which a worker computed a gradient.
public enum ModelSource: String, CaseIterable, Sendable {
  /// The coordinate-wise median of a quorum of servers' models.
  case median
  /// One server's model that the filters accepted.
  case filtered
  /// A model that f_ps + 1 distinct servers sent, or confirmed by their hashes.
  case certified
}

// MARK: - In a topology

/// Asynchronous runs read these fields, too, so that one `--set` can switch the mode. `Topology.ignoredFields` reports
/// that they have no effect.
extension FieldDeclaration<TrainingParameters> {
  static var mode: Self {
    choice(
      "mode", of: ["asynchronous", "synchronous"], scope: .shared,
      "An `asynchronous` run assumes nothing about how long messages take. A "
        + "[`synchronous`](../concepts/synchrony.md) run assumes that honest messages arrive within "
        + "`quorum.delta_ms`. In return, a worker usually needs only one server's model in a step, which saves "
        + "traffic.",
      name: { $0.mode.isSynchronous ? "synchronous" : "asynchronous" },
      take: { name, training in training.mode = name == "synchronous" ? .synchronous(.filtered) : .asynchronous })
  }

  static var pull: Self {
    choice(
      "pull", of: ModelPull.allCases.map(\.rawValue), scope: .shared,
      "How a worker of a synchronous run checks the model that one server sends. With `certified`, it compares "
        + "it with hashes from other servers. With `filtered`, it tests whether the model has changed plausibly. "
        + "Default: `filtered`.",
      name: { $0.mode.pull?.rawValue ?? $0.idlePull }, digest: { $0.mode.pull?.rawValue },
      take: { name, training in
        if training.mode.isSynchronous, let pull = ModelPull(rawValue: name) {
          training.mode = .synchronous(pull)
        } else {
          training.idlePull = name
        }
      })
  }
}

extension TrainingMode {
  /// Whether a gradient that was requested in an earlier generation may serve for the same step. In a synchronous run
  /// it may be at a model that the filters have not checked.
  public var reusesGradients: Bool { !isSynchronous }
}
