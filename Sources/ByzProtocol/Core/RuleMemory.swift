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

  /// The memory of a server that starts, or resumes from a checkpoint with this `aggregate`.
  public init(aggregate: Vector? = nil) { self.aggregate = aggregate }

  /// Whether nothing else refers to the deviations of `senders`, such as a copy of this memory.
  mutating func ownsDeviations(of senders: [NodeID]) -> Bool {
    senders.allSatisfy { deviations[$0] == nil || isKnownUniquelyReferenced(&deviations[$0]) }
  }

  /// Remembers the `result` of `rule` for the momentums of `senders`.
  public mutating func record(_ result: Aggregate, of rule: any AggregationRule, from senders: [NodeID]) {
    if rule.usesPreviousAggregate { aggregate = result.vector }
    for (sender, deviation) in zip(senders, result.deviations) { deviations[sender] = deviation }
  }

  /// Remembers that a gather has replaced the server's `own` model by `median`, in a step with this learning `rate`.
  ///
  /// Otherwise attackers could shift three of five servers, and let the other two correct an earlier shift. The median
  /// would keep the shift and drop the correction, in every gather.
  mutating func recordGather(from own: Vector, to median: Vector, rate: Double) {
    guard !deviations.isEmpty, own != median else { return }
    // One at a time, so that a large model needs space for only one more.
    for worker in Array(deviations.keys) {
      deviations[worker] = deviations[worker].map {
        GuardedMinimumDiameterAveraging.deviation($0, afterMoveFrom: own, to: median, rate: rate)
      }
    }
  }
}
