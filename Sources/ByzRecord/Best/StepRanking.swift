import ByzMetrics
import ByzProtocol
import ByzTopology

/// An evaluated step of a run, with the metric of `training.best_by`.
public struct RankedStep: Codable, Equatable, Sendable {
  public var step: Int
  /// The name of the metric.
  public var metric: String
  /// The median of the servers' measurements.
  public var value: Double

  /// For example `loss 0.1295`.
  public var valueText: String { "\(metric) \(String(format: "%.4g", value))" }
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
  /// This metric of an evaluation, negated if higher is better; nil if it is missing or not finite.
  func cost(accuracy: Double?, loss: Double?, metrics: [String: Double]) -> Double? {
    let value = name == Self.loss.name ? loss : name == Self.accuracy.name ? accuracy : metrics[name]
    return value.flatMap { Plausible.isMetric($0) ? (isMaximized ? -$0 : $0) : nil }
  }
}

extension RunDirectory {
  func ranking(in topology: Topology) -> StepRanking {
    StepRanking(
      costs: topology.quorums.serverIDs.map { costs(of: $0, in: topology) }, by: topology.training.bestBy,
      needed: topology.modelsNeeded)
  }

  /// `BestMetric.cost` of each evaluation in the metrics of `server`, without those of steps that it has undone since.
  func costs(of server: NodeID, in topology: Topology) -> [Int: Double] {
    var found: [(step: Int, cost: Double)] = []
    func forget(after step: Int) { while let last = found.last, last.step > step { found.removeLast() } }
    var metrics = metricsFollower(of: server, in: topology)
    metrics.update { step, topic in
      // The line of a step precedes its evaluation.
      if topic == .step { forget(after: step - 1) }
      return topic == .evaluated
    } _: { event, _ in
      switch event {
      case .resumed(let step):
        forget(after: step)
      case .evaluated(let step, let accuracy, let loss, let others) where 0...topology.training.steps ~= step:
        forget(after: step - 1)
        let cost = topology.training.bestBy.cost(accuracy: accuracy, loss: loss, metrics: others)
        if let cost { found.append((step, cost)) }
      default: break
      }
    }
    return Dictionary(uniqueKeysWithValues: found)
  }
}
