import ByzNumerics
import ByzSystem
import ByzAggregation
import ByzMetrics
import ByzProtocol
import ByzText
import ByzTopology
import Foundation

/// Warnings that a run was harmed, or that it shows less than it seems to.
struct HarmWarnings {
  let run: RunHistory
  /// The summaries of the honest servers.
  let servers: [NodeSummary]
  let lost: Set<NodeID>

  /// In fewer steps, the start of a process decides how often it is in time.
  private static let minSteps = 20

  var sentences: [String] { [decline, lateAttackers, suppression].compactMap(\.self) }

  private var decline: String? {
    if run.topology.hasLocalLayers { return nil }
    let remedy = "; byzsgd export --best writes the model with the best \(run.topology.training.bestBy.name.sanitized)"
    let cause = run.attackAsCause ?? "an attack, too high a learning rate and overfitting can each cause this"
    return (fallenAccuracy ?? risenLoss).map {
      "the last model is far worse than the best: \($0); \(cause)"
        + (run.topology.settings.keptBestModels > 0 ? remedy : "")
    }
  }

  private var fallenAccuracy: String? {
    guard let last = median(of: servers.compactMap(\.accuracy)),
      let best = run.evaluations(\.accuracy).max(by: { $0.value < $1.value }), best.value - last > 0.1
    else { return nil }
    return String(format: "its accuracy is %.4f, and was %.4f at step \(best.step)", last, best.value)
  }

  /// Only for models without an accuracy: a classifier's loss also rises when it merely becomes more confident.
  private var risenLoss: String? {
    let curve = run.evaluations(\.loss)
    // The first evaluation may come after most of the progress.
    let initial = median(of: run.honestWorkers.compactMap { $0.history.losses.sorted.first?.value.value })
    guard servers.allSatisfy({ $0.accuracy == nil }), let last = median(of: servers.compactMap(\.loss)),
      let first = curve.first, let best = curve.min(by: { $0.value < $1.value }),
      // Near 0, noise doubles a loss without undoing any progress.
      last - best.value > max(abs(best.value), (max(first.value, initial ?? first.value) - best.value) / 4)
    else { return nil }
    return "its loss is \(readable(last)), and was \(readable(best.value)) at step \(best.step)"
  }

  private var lateAttackers: String? {
    let late = zip(run.topology.quorums.workerIDs, run.momentumShares).compactMap {
      worker, share -> (NodeID, Double)? in
      guard let fault = run.topology.faults[worker], fault.needsArrival, !lost.contains(worker), let share,
        share.steps >= Self.minSteps, share.arrived < fault.addressedShare / 2
      else { return nil }
      return (worker, share.arrived)
    }
    if late.isEmpty { return nil }
    return "the attack of \(shortList(late.map { "\($0.0)" })) arrived in time in only "
      + "\(range(of: late.map(\.1), percent)) of the steps, so this run does not show that the rule withstands it"
      + "; in byzsgd simulate, the load of the host delays no attacker"
  }

  private var suppression: String? {
    let shares = Dictionary(grouping: servers.compactMap(\.suppressed).joined(), by: \.key)
      .filter { 2 * $0.value.count > servers.count }.compactMapValues { median(of: $0.map(\.value)) }
    if shares.isEmpty || run.topology.rule.name == "mda" { return nil }
    return "aggregation \(run.topology.aggregation) discarded \(range(of: Array(shares.values), percent)) of some "
      + "workers' updates of \(shortList(shares.keys.sorted().map(\.sanitized))): it suppresses coordinates that at "
      + "most \(run.topology.quorums.workers.byzantine) of the workers change, such as rare rows of an embedding; "
      + "so the model may not have learned what only few sites' data contain" + localAdvice(for: shares)
  }

  /// - Parameter shares: by tensor, the share of the updates that was discarded.
  private func localAdvice(for shares: [String: Double]) -> String {
    guard run.topology.model.python != nil, let worst = shares.max(by: { ($0.value, $0.key) < ($1.value, $1.key) })
    else { return "" }
    return "; if each site has rows of its own, such as those of its users, keep that tensor at the sites: pass "
      + "local=\"\(worst.key.sanitized)\""
      + (run.topology.model.hasOwnOptimizer ? " to byzsgd.train or byzsgd.join" : " and optimizer= to byzsgd.train")
  }
}

/// The range of `values`, for example `60 % to 75 %`.
private func range(of values: [Double], _ text: (Double) -> String) -> String {
  guard let minimum = values.min(), let maximum = values.max() else { return "none" }
  let low = text(minimum)
  let high = text(maximum)
  return low == high ? low : "\(low) to \(high)"
}
