import ByzFields

/// Whether a run relies on bounded message delays.
public enum TrainingMode: Hashable, Sendable {
  /// Messages may take any time. In each step, workers take the median of a quorum of models.
  case asynchronous
  /// Messages and replies take at most Delta (`deltaMilliseconds`). In each step, workers pull one model.
  case synchronous

  public var isSynchronous: Bool { self != .asynchronous }
}

/// The origin of the parameters at which a worker computed a gradient.
public enum ModelSource: String, CaseIterable, Sendable {
  /// The coordinate-wise median of a quorum of servers' models.
  case median
  /// One server's model that the filters accepted.
  case filtered
  /// A model that f_ps + 1 servers have sent, so that it is an honest server's although a filter rejected it.
  case confirmed
}

// MARK: - In a topology

extension FieldDeclaration<TrainingParameters> {
  static var mode: Self {
    choice(
      "mode", of: ["asynchronous", "synchronous"], scope: .shared,
      "An `asynchronous` run assumes nothing about how long messages take. A "
        + "[`synchronous`](../concepts/paper.md#synchronous-runs) run assumes that honest messages arrive within "
        + "`quorum.delta_ms`. In return, a worker usually needs only one server's model in a step, which saves "
        + "traffic.",
      name: { $0.mode.isSynchronous ? "synchronous" : "asynchronous" },
      take: { name, training in training.mode = name == "synchronous" ? .synchronous : .asynchronous })
  }
}

extension TrainingMode {
  /// Whether a gradient that was requested in an earlier generation may serve for the same step. In a synchronous run
  /// it may be at a model that the filters have not checked.
  public var reusesGradients: Bool { !isSynchronous }
}
