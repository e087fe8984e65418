import ByzMetrics
import ByzProtocol

/// An unusual measurement of a run.
///
/// A finding names no cause, since an attack, non-IID data and a broken host can all give the same numbers.
/// `Documentation/output.md#findings` lists the possible causes and remedies. Code decides by the values here, and
/// never by their wording. Shares are from 0 to 1, and a *usual* value is that of the median worker.
package enum Finding: Codable, Equatable, Sendable {
  package enum Dataset: String, Codable, Sendable {
    case training, validation, test
  }

  /// The last loss is clearly above that at the start.
  case risenLoss(data: Dataset, initial: Double, last: Double)
  /// The first evaluation gave a finite loss, and the last one did not.
  case noFiniteLoss(data: Dataset, initial: Double)
  /// The rule discarded this share of some workers' updates of a tensor, in coordinates that few workers change.
  case suppressedTensor(name: String, discarded: Double)
  /// Each of these workers mostly sent the same bits as another one.
  case identicalUpdates(workers: [NodeID])
  /// The `evaluate_fn` of a Flower app gave workers different results for the model of a round.
  case differingEvaluations(metric: String, round: Int, lowest: Double, highest: Double)
  /// The workers' copies of a Flower app's server sent different values for these keys, at the latest in `round`.
  case differingConfigurations(keys: [String], round: Int)
  /// A worker arrived in time in a small share of the steps. It has a `pace` if it needs longer than the others.
  case lateWorker(node: NodeID, arrived: Double, pace: Pace?)
  /// A worker needs longer than the others, and the run waits for it.
  case slowWorker(node: NodeID, pace: Pace)
  /// An injected attack was mostly too late to have an effect.
  case lateAttacker(node: NodeID, arrived: Double)
  /// The rule gave little weight to a worker's momentums that arrived in time.
  case underusedWorker(node: NodeID, own: Influence, usual: Influence)
  /// A worker had lost its standing in this share of the steps, and had this mean weight in all.
  case lostStanding(node: NodeID, share: Double, weight: Double)
  /// Only in summaries that earlier releases have stored: like `underusedWorker`.
  case hardlyUsedWorker(node: NodeID, used: Double)
  /// A server's models were far from the median model. The distance is divided by that model's norm.
  case distantServer(node: NodeID, distance: Double)
  /// These input columns of a worker are far larger than at other sites, the first one by `factor`.
  case oversizedInputs(node: NodeID, columns: [String], factor: Double)
  /// The model's loss on these classes of a worker is `factor` times what is usual for a site's worst classes.
  case misfitLabels(node: NodeID, classes: [String], factor: Double)

  /// How long a worker needs from a model to its momentum, and the settings that would fit that.
  package struct Pace: Codable, Equatable, Sendable {
    package var neededSeconds: Double
    package var usualSeconds: Double
    /// The `work` with which it would be as fast as the others; nil if it cannot do so little.
    package var work: Double?
    /// The `quorum.grace_share` with which servers would wait for it; nil if they do, or cannot.
    package var graceShare: Double?
  }

  /// How much a worker counted, and how it differs from the others. The optional values are those of
  /// `RunSummary.Node`. They are unknown until the run has ended.
  package struct Influence: Codable, Equatable, Sendable {
    /// The mean weight of the momentums that arrived in time.
    package var used: Double
    package var deviation: Deviation?
    package var trainingExamples: Int?
  }

  /// The node that stands out; nil for a finding about the model.
  package var node: NodeID? {
    switch self {
    case .risenLoss, .noFiniteLoss, .suppressedTensor, .identicalUpdates, .differingEvaluations,
      .differingConfigurations:
      nil
    case .lateWorker(let node, _, _), .slowWorker(let node, _), .lateAttacker(let node, _),
      .underusedWorker(let node, _, _), .lostStanding(let node, _, _), .hardlyUsedWorker(let node, _),
      .distantServer(let node, _),
      .oversizedInputs(let node, _, _),
      .misfitLabels(let node, _, _):
      node
    }
  }

  /// Whether a worker is late or slow. Users can act on that while the run continues.
  package var isAboutTime: Bool {
    switch self {
    case .lateWorker, .slowWorker: true
    default: false
    }
  }

  /// Whether a site's data differ from the others'. All sites see these findings.
  package var isAboutData: Bool {
    switch self {
    case .oversizedInputs, .misfitLabels: true
    default: false
    }
  }

  /// Whether it is known at the start of a run, when sites can still stop it at little cost.
  package var isAboutInputs: Bool { if case .oversizedInputs = self { true } else { false } }

  /// Whether a loss has grown by many times its initial value. The minimum is for a loss that begins near 0, whose
  /// noise is many times that loss.
  package var isExplodedLoss: Bool {
    guard case .risenLoss(_, let initial, let last) = self else { return false }
    return last - initial > 10 * max(abs(initial), 0.1)
  }
}

extension RunSummary {
  /// The findings that deserve a warning. It is no news that a faulty or lost node stands out, and the table of the
  /// nodes shows it. A site is warned only of its own nodes, and of any site's data.
  package var unexpectedFindings: [Finding] {
    let healthy = Set((servers + workers).filter { $0.fault == nil }.map(\.id)).subtracting(lost)
    return findings.filter { finding in
      guard let node = finding.node?.description, !finding.isAboutData else { return true }
      if case .lateAttacker = finding { return !lost.contains(node) }
      return healthy.contains(node)
    }
  }
}
