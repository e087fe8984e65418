import ByzAggregation
import ByzNumerics
import Synchronization

/// An aggregation rule that caches its results, since most servers of a process aggregate the same momentums.
final class AggregateCache: AggregationRule {
  /// All that decides the result of an aggregation.
  private struct Key: Equatable {
    /// The identities of the inputs, and that of the memory before the aggregation.
    let inputs, memory: [UInt64]
    let senders: [Int]?
    let weights: [Float]?
    let f: Int
    let seed: UInt64
    let model: UInt64?
  }

  private struct Entry {
    let key: Key
    let aggregate: Aggregate
    /// The memory after the aggregation.
    let memory: RuleMemory
  }

  private let rule: any AggregationRule
  /// Newest first.
  private let entries = Mutex<[Entry]>([])

  /// Servers rarely use more different sets of momentums in one step.
  private static let capacity = 4

  init(of rule: any AggregationRule) { self.rule = rule }

  var specification: AggregationSpecification { rule.specification }

  var memorySize: RuleMemory.Size? { rule.memorySize }

  var isCoordinatewise: Bool { rule.isCoordinatewise }

  var isotropicPart: (any AggregationRule)? { rule.isotropicPart }

  func violation(inputs count: Int, tolerating f: Int) -> String? { rule.violation(inputs: count, tolerating: f) }

  func guarantee(inputs count: Int, tolerating f: Int, dimension: Int) -> Guarantee {
    rule.guarantee(inputs: count, tolerating: f, dimension: dimension)
  }

  func aggregate(_ inputs: [Vector], tolerating f: Int, in context: AggregationContext) -> Aggregate {
    rule.aggregate(inputs, tolerating: f, in: context)
  }

  func aggregate(_ inputs: [Vector], tolerating f: Int, in context: AggregationContext, after memory: RuleMemory)
    -> Aggregate
  {
    rule.aggregate(inputs, tolerating: f, in: context, after: memory)
  }

  func aggregate(
    _ inputs: [Vector], tolerating f: Int, in context: AggregationContext, updating memory: inout RuleMemory
  ) -> Aggregate {
    guard let before = memory.identity else {
      return rule.aggregate(inputs, tolerating: f, in: context, updating: &memory)
    }
    let key = Key(
      inputs: inputs.map(\.identity), memory: before, senders: context.senders, weights: context.weights, f: f,
      seed: context.seed, model: context.step?.model?.identity)
    if let known = entries.withLock({ $0.first { $0.key == key } }) {
      memory = known.memory
      return known.aggregate
    }
    let aggregate = rule.aggregate(inputs, tolerating: f, in: context, updating: &memory)
    guard memory.identity != nil else { return aggregate }
    let entry = Entry(key: key, aggregate: aggregate, memory: memory)
    entries.withLock { $0 = [entry] + $0.prefix(Self.capacity - 1) }
    return aggregate
  }
}
