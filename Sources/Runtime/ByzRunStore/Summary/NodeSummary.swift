import ByzMetrics
import ByzModels
import ByzProtocol
import ByzSystem
import ByzTopology

/// How a run, or a node's part in it, ended.
package enum Outcome: String, Codable, Sendable {
  /// A run has its final model, with a certificate if its servers vote (`FinalModel`). A node has that model.
  case completed
  /// Of a run: its final model can be exported, but lacks the certificate.
  case uncertified
  /// It did not reach the last step.
  case failed
  /// A server's model, or most gradients of a worker, became non-finite.
  case diverged
  /// The user stopped it.
  case interrupted
  /// Of a worker: its own training loop ended before the last step.
  case left
  /// Too many workers left before the last step. The run can be exported and resumed.
  case stopped
}

/// A node's own summary of its part in a run.
package struct NodeSummary: Codable, Sendable {

  /// The number of steps in which a faulty worker forged its momentum, by what it knew.
  package struct Forgeries: Codable, Sendable, Equatable {
    /// With honest momentums that accomplices forwarded.
    package var overheard = 0
    /// With estimates from its own data, or its own momentum alone.
    package var estimated = 0

    package init(overheard: Int = 0, estimated: Int = 0) {
      self.overheard = overheard
      self.estimated = estimated
    }
  }

  /// The models of one server that a worker of a synchronous run rejected for one reason.
  package struct Rejections: Codable, Sendable, Equatable {
    package var models = 0
    /// The mean and the highest value that a filter measured, divided by the filter's bound; nil if no filter rejected
    /// a model.
    package var meanExcess: Double?
    package var maxExcess: Double?
    /// The number of models in `meanExcess`.
    private var measured = 0

    private enum CodingKeys: CodingKey { case models, meanExcess, maxExcess }

    package static func == (left: Self, right: Self) -> Bool {
      (left.models, left.meanExcess, left.maxExcess) == (right.models, right.meanExcess, right.maxExcess)
    }

    mutating func add(_ rejection: ModelRejection) {
      models += 1
      guard let excess = rejection.excess, excess.isFinite else { return }
      measured += 1
      meanExcess = (meanExcess ?? 0) + (excess - (meanExcess ?? 0)) / Double(measured)
      maxExcess = max(maxExcess ?? 0, excess)
    }
  }

  package var id: String
  /// Nil for an honest node.
  package var fault: String?
  package var outcome: Outcome
  /// True if the node had its result, and was still serving its peers.
  package var isServing: Bool?
  /// Why it did not complete, in a sentence.
  package var reason: String?
  /// A server's number of updates, or a worker's number of momentums, including skipped steps.
  package var step: Int
  /// The number of restarts. Other counts cover only the last process.
  package var restarts = 0
  /// In seconds since 1970, like all times; in a simulated run, since its start.
  package var startedAt: Double
  /// The first step that this process completed, and its time.
  package var firstStep: Int?
  package var firstStepAt: Double?
  /// The time of the last completed step.
  package var lastStepAt: Double?
  /// Servers only: on the whole test set, at the last evaluation; nil for models without classes.
  package var accuracy: Double?
  package var loss: Double?
  /// The loss of the model of step 0 on the same test set.
  package var initialLoss: Double?
  /// The user's metrics at the last evaluation, by name.
  package var metrics: [String: Double]?
  package var evaluatedStep: Int?
  /// Servers only, by worker: its `deviation` of `RunSummary.Node`, as measured here.
  package var deviations: [String: Deviation]?
  /// Servers only, by tensor: the share of momentums that the rule discarded because few workers changed a coordinate,
  /// if it was large in most samples.
  package var suppressed: [String: Double]?
  /// Servers only: the workers whose momentums mostly had the same bits as another worker's.
  package var identical: [String]?
  /// Servers that agree on inputs only.
  package var agreement: AgreementCounts?
  /// Servers only, by peer: the seconds for which the server has waited for it after most others had answered.
  package var waited: [String: Double]?
  /// Workers only: what became of its momentums since the run's start; the median of its servers' counts.
  package var momentums: MomentumCounts?
  /// Only for workers with a fault that forges from honest momentums.
  package var forged: Forgeries?
  /// Workers only: the number of its training examples; nil if that is unknown or private.
  package var trainingExamples: Int?
  /// Private workers only: the epsilon of all runs in the site's ledger. Partners do not get it.
  package var ledgerEpsilon: Double?
  /// Workers only: whether it has adjusted the labels of its last gradient. Partners do not get it.
  package var labels: LabelStatus?
  /// What the node's program has warned of; nil for nothing.
  package var warnings: [String]?
  /// Servers only: true if the trained part of its model has always been that of step 0.
  package var unmoved: Bool?
  /// Workers of synchronous runs only: the number of steps by source of the model (`ModelSource`).
  package var pulled: [String: Int]?
  /// Workers of synchronous runs only: rejected models, by server and reason (`ModelRejection.name`).
  package var rejected: [String: [String: Rejections]]?
  /// Numbers of dropped messages, by peer and reason.
  package var dropped: [String: [String: Int]]
  /// The number of lines missing in `metrics.jsonl` because the disk or the file was full; nil for none.
  package var missingLines: Int?
  /// If lines are missing: those with the node's totals, which would have ended the file.
  package var lastLines: [String]?
  /// At the first step, halfway, and at the last step; empty in a simulated run.
  package var usage: [ResourceUsage]
  package var seed: UInt64
  package var topologyDigest: String
  package var version: String
}

extension NodeSummary {
  /// That of a process which has not done anything yet.
  package init(of node: NodeID, in topology: Topology, startedAt: Double, restarts: Int) {
    let isPulling = node.role == .worker && topology.isSynchronous
    self.init(
      id: "\(node)", fault: topology.faults[node]?.description, outcome: .interrupted, step: 0, restarts: restarts,
      startedAt: startedAt, agreement: topology.agreesOnInputs ? AgreementCounts() : nil,
      pulled: isPulling ? Dictionary(uniqueKeysWithValues: ModelSource.allCases.map { ($0.rawValue, 0) }) : nil,
      rejected: isPulling ? [:] : nil, dropped: [:], usage: [], seed: topology.seed,
      topologyDigest: topology.digestText,
      version: Version.current)
  }

  package mutating func add(_ rejection: ModelRejection, of server: NodeID) {
    rejected?["\(server)", default: [:]][rejection.name, default: Rejections()].add(rejection)
  }

  package var seconds: Double? { firstStepAt.flatMap { first in lastStepAt.map { $0 - first } } }

  /// CPU time per step, from the first to the last completed step; nil with fewer than two steps.
  package var cpuPerStep: CPUTime? {
    guard let first = usage.first, let last = usage.last, last.step > first.step else { return nil }
    var time = last.cpu
    for (part, _) in CPUTime.parts {
      time[keyPath: part] = (time[keyPath: part] - first.cpu[keyPath: part]) / Double(last.step - first.step)
    }
    // A difference of two clocks, which can be negative in a short run.
    time.network = max(0, time.network)
    return time
  }
}

extension Outcome {
  /// The exit status of a command with this outcome.
  package var exitStatus: Int32 {
    switch self {
    case .completed, .left: ExitStatus.completed
    case .uncertified: ExitStatus.uncertified
    case .stopped: ExitStatus.stopped
    case .failed, .diverged: ExitStatus.failed
    case .interrupted: ExitStatus.interrupted
    }
  }
}
