import ByzAggregation
import ByzNumerics
import ByzText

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
    let facts = CustomFunction.Facts(n: inputs.count, f: f, seed: context.seed)
    return Aggregate(
      vector: CustomFunctions.shared.call(function, of: inputs, knowing: facts), selected: Array(inputs.indices))
  }
}
