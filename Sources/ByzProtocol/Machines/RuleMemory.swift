import ByzAggregation
import ByzNumerics

/// What an aggregation rule keeps from step to step. Each server has its own, and attackers that search predict it.
///
/// No guarantee of a rule depends on it. After catching up, an older one will do.
public struct RuleMemory: Sendable {
  /// The last aggregate, if the rule starts its search there.
  public private(set) var aggregate: Vector?
  /// The workers' lasting deviations from the aggregates, if the rule has them. Checkpoints omit them, since they take
  /// as much space as a model for each worker.
  public private(set) var deviations: [NodeID: Vector] = [:]

  /// Since the last gather: the number of aggregates, and the sum of each worker's weights in them.
  private var recent: (count: Int, weights: [NodeID: Double]) = (0, [:])

  /// The share of a gather's move that a server undoes. Below 1, so that honest servers agree again in the end.
  private static let undone = 0.97

  /// The memory of a server that starts, or resumes from a checkpoint with this `aggregate`.
  public init(aggregate: Vector? = nil) { self.aggregate = aggregate }

  /// Continues from a checkpoint with this `aggregate`. The deviations stay, like those of a server that catches up.
  mutating func resume(with aggregate: Vector?) { self.aggregate = aggregate }

  /// Whether nothing else refers to the deviations of `senders`, such as a copy of this memory.
  mutating func ownsDeviations(of senders: [NodeID]) -> Bool {
    senders.allSatisfy { deviations[$0] == nil || isKnownUniquelyReferenced(&deviations[$0]) }
  }

  /// Remembers the `result` of `rule` for the momentums of `senders`.
  public mutating func record(_ result: Aggregate, of rule: any AggregationRule, from senders: [NodeID]) {
    if rule.usesPreviousAggregate { aggregate = result.vector }
    for (sender, deviation) in zip(senders, result.deviations) { deviations[sender] = deviation }
    for (sender, weight) in zip(senders, result.weights) { recent.weights[sender, default: 0] += Double(weight) }
    recent.count += 1
  }

  /// Remembers that a gather has replaced the server's `own` model by `median`, in a step with this learning `rate`.
  ///
  /// Otherwise attackers could shift three of five servers, and let the other two correct an earlier shift. The median
  /// would keep the shift and drop the correction, in every gather.
  ///
  /// The move counts as the aggregates that would have caused it. So it enters a deviation with the worker's mean
  /// weight, as their correction leaves it. With a larger factor, a server would move back further after each gather.
  mutating func recordGather(from own: Vector, to median: Vector, rate: Double) {
    defer { recent = (0, [:]) }
    guard !recent.weights.isEmpty, own != median else { return }
    // One at a time, so that a large model needs space for only one more.
    for (worker, sum) in recent.weights where sum > 0 {
      let factor = Self.undone * sum / Double(recent.count) / rate
      deviations[worker] = deviations[worker].map {
        GuardedMinimumDiameterAveraging.deviation($0, adding: factor, timesMoveFrom: own, to: median)
      }
    }
  }
}
