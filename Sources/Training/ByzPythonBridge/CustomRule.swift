import ByzAggregation
import ByzNumerics
import ByzText
import Synchronization

/// The user's own aggregation rule in Python. It has no guarantee, and permits any n and f.
package struct CustomRule: AggregationRule {
  package let specification: AggregationSpecification
  private let function: CustomFunction

  /// Nil if `specification` names a built-in rule.
  package init?(_ specification: Specification) {
    guard let function = CustomFunction(specification) else { return nil }
    self.function = function
    self.specification = AggregationSpecification(rule: specification)
  }

  package func violation(inputs count: Int, tolerating f: Int) -> String? { nil }

  package func guarantee(inputs count: Int, tolerating f: Int, dimension: Int) -> Guarantee {
    Guarantee(remark: "it is your own function")
  }

  package func aggregate(_ inputs: [Vector], tolerating f: Int, in context: AggregationContext) -> Aggregate {
    aggregate(inputs, tolerating: f, in: context, after: RuleMemory())
  }

  package func aggregate(
    _ inputs: [Vector], tolerating f: Int, in context: AggregationContext, after memory: RuleMemory
  )
    -> Aggregate
  {
    let number = (memory.state as? ObjectState)?.number ?? 0
    return call(CustomFunctions.Object(number: number, isCopy: true), with: inputs, f, context)
  }

  package func aggregate(
    _ inputs: [Vector], tolerating f: Int, in context: AggregationContext, updating memory: inout RuleMemory
  ) -> Aggregate {
    let state = memory.state as? ObjectState ?? ObjectState()
    let aggregate = call(CustomFunctions.Object(number: state.number, isCopy: false), with: inputs, f, context)
    if CustomFunctions.shared.isClass(function) { memory = RuleMemory(state: state) }
    return aggregate
  }

  private func call(_ object: CustomFunctions.Object, with inputs: [Vector], _ f: Int, _ context: AggregationContext)
    -> Aggregate
  {
    var facts = CustomFunction.Facts(n: inputs.count, f: f, seed: context.seed, step: context.step)
    // Attackers try the rows in another order than servers have them.
    let order = context.senders.map { senders in inputs.indices.sorted { senders[$0] < senders[$1] } }
    facts.workers = context.senders?.sorted()
    let vector = CustomFunctions.shared.call(
      function, on: object, of: order?.map { inputs[$0] } ?? inputs, knowing: facts)
    return Aggregate(vector: vector, selected: Array(inputs.indices))
  }

  /// The memory of a rule that is a class: the number of an object in Python, from 1.
  private struct ObjectState: RuleState {
    private static let last = Atomic(0)
    let number = Self.last.add(1, ordering: .relaxed).newValue
  }
}
