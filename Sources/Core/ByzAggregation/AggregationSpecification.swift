import ByzText

/// An aggregation rule and its pre-aggregations, as in a topology.
public struct AggregationSpecification: Hashable, Sendable {
  public let rule: Specification
  /// Applied to the inputs in this order, before the rule.
  public let preAggregations: [Specification]

  /// The specification of `rule` after `preAggregations`.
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
  /// For example `mda`, or `trimmed-mean after nnm, clip:norm=2`.
  public var description: String {
    preAggregations.isEmpty
      ? rule.description : "\(rule) after \(preAggregations.map(\.description).joined(separator: ", "))"
  }
}
