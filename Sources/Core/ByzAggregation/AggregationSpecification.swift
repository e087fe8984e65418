import ByzText

/// An aggregation rule and its pre-aggregations, as in a topology.
public struct AggregationSpecification: Hashable, Sendable {
  /// The name and the parameters of the rule that computes the final result.
  public let rule: Specification
  /// The steps that transform the inputs before the rule, in the order in which they are applied.
  public let preAggregations: [Specification]

  /// Specifies `rule` after `preAggregations`. Names and parameters are checked only when ``AggregationRules`` makes
  /// the rule.
  public init(rule: Specification, preAggregations: [Specification] = []) {
    self.rule = rule
    self.preAggregations = preAggregations
  }

  /// A rule without pre-aggregations.
  init(_ name: String, _ parameters: [String: Double] = [:]) {
    self.init(rule: Specification(name: name, parameters: parameters))
  }
}

extension AggregationSpecification: CustomStringConvertible {
  /// The rule and its pre-aggregations as text, such as `mda` or `trimmed-mean after nnm, clip:norm=2`.
  public var description: String {
    preAggregations.isEmpty
      ? rule.description : "\(rule) after \(preAggregations.map(\.description).joined(separator: ", "))"
  }
}
