import ByzMetrics
import ByzNumerics
import ByzProtocol
import ByzSystem
import ByzTopology

/// An evaluated step of a run, with the metric of `training.best_by`.
package struct RankedStep: Codable, Equatable, Sendable {
  package var step: Int
  /// The name of the metric.
  package var metric: String
  /// The median of the servers' measurements.
  package var value: Double

  /// For example `loss 0.1295`.
  package var valueText: String { "\(metric) \(readable(value))" }
}

/// The steps that 2 f + 1 servers have measured, from the best to the worst.
///
/// A server's shortfall at a step is how much worse it found that step than its own best one. Steps are ordered by
/// their median shortfall, which lies between those of honest servers. The median of the metric itself would not do,
/// since servers with different data measure on different levels. Here, every honest server finds step 20 far worse,
/// but a liar gives it the lower median loss:
///
/// | step | honest losses      | liar | median loss | median shortfall |
/// | ---- | ------------------ | ---- | ----------- | ---------------- |
/// | 10   | 1, 2, 3, 4         | 9    | 3           | 0                |
/// | 20   | 1.9, 2.9, 3.9, 4.9 | 0    | 2.9         | 0.9              |
struct StepRanking {
  /// Of steps that are equally good, the later one comes first.
  let steps: [RankedStep]

  /// - Parameters:
  ///   - costs: for each server, `BestMetric.cost` by step.
  ///   - needed: 2 f + 1.
  init(costs: [[Int: Double]], by metric: BestMetric, needed: Int) {
    var samples: [Int: [(cost: Double, shortfall: Double)]] = [:]
    for own in costs {
      guard let lowest = own.values.min() else { continue }
      for (step, cost) in own { samples[step, default: []].append((cost, cost - lowest)) }
    }
    let ranked = samples.compactMap { step, samples -> (shortfall: Double, step: RankedStep)? in
      guard samples.count >= needed, let shortfall = median(of: samples.map(\.shortfall)),
        let cost = median(of: samples.map(\.cost))
      else { return nil }
      return (shortfall, RankedStep(step: step, metric: metric.name, value: metric.isMaximized ? -cost : cost))
    }
    steps = ranked.sorted { ($0.shortfall, $1.step.step) < ($1.shortfall, $0.step.step) }.map(\.step)
  }
}

extension BestMetric {
  /// The key under which the file of a best model has its `cost`.
  var noteKey: String { "cost by \(self)" }

  /// This metric of an evaluation, negated if higher is better; nil if it is missing or not finite.
  func cost(accuracy: Double?, loss: Double?, metrics: [String: Double]) -> Double? {
    let value = name == Self.loss.name ? loss : name == Self.accuracy.name ? accuracy : metrics[name]
    return value.flatMap { Bounds.isMetric($0) ? (isMaximized ? -$0 : $0) : nil }
  }
}

extension RunDirectory {
  func ranking(in topology: Topology) -> StepRanking {
    StepRanking(
      costs: topology.quorums.serverIDs.map { costs(of: $0, in: topology) }, by: topology.training.bestBy,
      needed: topology.modelsNeeded)
  }

  /// `BestMetric.cost` of each step in the metrics of `server`. If a step was repeated, it is that of the best model
  /// that the server has kept of it, or else that of its last evaluation.
  func costs(of server: NodeID, in topology: Topology) -> [Int: Double] {
    var found: [Int: Double] = [:]
    var metrics = metricsFollower(of: server, in: topology)
    var lastEvaluated = -1
    metrics.update { step, topic in
      // The line of a step precedes its evaluation, and stands for those before it that have no line. An earlier
      // evaluation of these steps was of another model.
      if topic == .step, case let first = step - Thinning.stride(at: step) + 1, first <= lastEvaluated {
        let every = topology.training.evaluateEvery
        found[step] = nil
        for repeated in stride(from: step - step % every, through: first, by: -every) { found[repeated] = nil }
      }
      return topic == .evaluated
    } _: { event, _ in
      guard case .evaluated(let step, let accuracy, let loss, let others, _) = event,
        0...topology.training.steps ~= step
      else { return }
      lastEvaluated = max(lastEvaluated, step)
      found[step] = topology.training.bestBy.cost(accuracy: accuracy, loss: loss, metrics: others)
    }
    let outdated = min(lastOutdatedStep(of: server, in: topology) ?? -1, topology.training.steps - 1)
    return found.filter { $0.key > outdated }.merging(notedCosts(in: .best, of: server, in: topology)) { $1 }
  }

  /// The key under which the file of a best model has `lastOutdatedStep`.
  static let outdatedKey = "other test data up to step"

  /// The last step in the metrics of `server` that it has measured on other test data than its best models.
  func lastOutdatedStep(of server: NodeID, in topology: Topology) -> Int? {
    steps(of: .best, server, in: topology).compactMap { step in
      (try? open(path(of: .best, server, step: step))).flatMap(Safetensors.metadata)?[Self.outdatedKey].flatMap(
        Int.init)
    }.max()
  }

  /// `BestMetric.cost` by step, as the files of the best models of `node` have it.
  func notedCosts(in kind: NodeFile, of node: NodeID, in topology: Topology) -> [Int: Double] {
    var found: [Int: Double] = [:]
    for step in steps(of: kind, node, in: topology) {
      let metadata = (try? open(path(of: kind, node, step: step))).flatMap(Safetensors.metadata)
      if let cost = metadata?[topology.training.bestBy.noteKey].flatMap(Double.init), Bounds.isMetric(cost) {
        found[step] = cost
      }
    }
    return found
  }
}
