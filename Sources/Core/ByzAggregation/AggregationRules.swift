import ByzNumerics
import ByzText

/// A rule or a pre-aggregation that a topology can name.
public struct RuleDescription<Value: Sendable>: Sendable {
  /// The name in a topology, such as `trimmed-mean`.
  public let name: String
  /// What it does, as a sentence without a full stop.
  public let summary: String
  /// The parameters that `make(with:)` accepts, with their defaults and valid ranges.
  public private(set) var parameters: [Parameter] = []
  /// The inequalities that must hold for n inputs, of which f may be Byzantine, as text for users.
  public private(set) var condition = "n >= 2f + 1"
  fileprivate let makeValue: @Sendable ([String: Double]) -> Value

  /// Makes the rule or pre-aggregation. Missing parameters get their default values.
  ///
  /// - Throws: a ``SpecificationError`` if `given` has an unknown parameter or an invalid value, or lacks a required
  ///   parameter.
  public func make(with given: [String: Double] = [:]) throws(SpecificationError) -> Value {
    if let violation = parameters.violation(of: given, for: name) { throw SpecificationError(description: violation) }
    return makeValue(parameters.completed(given))
  }
}

extension RuleDescription {
  /// A rule without parameters.
  fileprivate init(_ name: String, _ value: Value, _ summary: String, needs condition: String = "n >= 2f + 1") {
    self.init(name: name, summary: summary, condition: condition) { _ in value }
  }
}

/// The error for a specification with an unknown name, an invalid parameter or an invalid combination.
public struct SpecificationError: Error, CustomStringConvertible {
  /// What is wrong, such as `there is no rule 'medain'; did you mean 'median'?`.
  public let description: String
}

/// The aggregation rules and pre-aggregations that a topology can name.
public enum AggregationRules {
  /// All rules, the default one first.
  public static let all: [RuleDescription<any AggregationRule>] = [
    .init(
      name: GuardedMinimumDiameterAveraging.name,
      summary: "averages the inputs near the result of mda, weighted by how much their senders have helped the others",
      parameters: [
        .init(
          name: "weight", defaultValue: GuardedMinimumDiameterAveraging.defaultWeight,
          explanation: "the share of the mean lasting deviation that a step corrects", range: 0...1),
        .init(
          name: "decay", defaultValue: GuardedMinimumDiameterAveraging.defaultDecay,
          explanation: "the share of a lasting deviation that remains after a step", range: 0...1),
      ], condition: "n >= 2f + 1, f <= \(MinimumDiameterAveraging.maxByzantine)"
    ) { GuardedMinimumDiameterAveraging(weight: $0["weight"]!, decay: $0["decay"]!) },
    .init(
      "mda", MinimumDiameterAveraging(), "averages the n - f inputs that are closest together",
      needs: "n >= 2f + 1, f <= \(MinimumDiameterAveraging.maxByzantine)"),
    .init("median", CoordinatewiseMedian(), "takes the median of every coordinate"),
    .init("trimmed-mean", TrimmedMean(), "averages every coordinate's values without the f smallest and the f largest"),
    .init("meamed", MeanAroundMedian(), "averages every coordinate's n - f values closest to their median"),
    .init("phocas", Phocas(), "averages every coordinate's n - f values closest to their trimmed mean"),
    .init("krum", Krum(), "takes the input that is closest to its nearest neighbours", needs: "n >= 2f + 3"),
    .init(
      name: "multi-krum", summary: "averages the inputs with the best Krum scores",
      parameters: [
        .init(
          name: "keep", explanation: "how many inputs are averaged (n - f - 2 by default)", range: 1...1e9,
          isInteger: true)
      ], condition: "n >= 2f + 3, keep <= n - f - 2"
    ) { MultiKrum(keep: $0["keep"].map { Int($0) }) },
    .init(
      "bulyan", Bulyan(),
      "selects n - 2f inputs by Krum, and averages every coordinate's values closest to their median",
      needs: "n >= 4f + 3"),
    .init(
      "multi-bulyan", MultiBulyan(), "does the same as bulyan with averages of Krum's selections",
      needs: "n >= 4f + 3"),
    .init(
      name: "geometric-median", summary: "takes the point with the smallest sum of distances to the inputs",
      parameters: [
        .init(
          name: "smoothing", defaultValue: 1e-6,
          explanation: "the distance below which an input's weight stops growing, relative to a typical distance",
          range: 1e-12...1),
        .init(
          name: "tolerance", defaultValue: 1e-6,
          explanation: "the length of a step that ends the iteration, relative to a typical distance",
          range: 0...1),
        .init(
          name: "iterations", defaultValue: 100, explanation: "the maximum number of steps", range: 1...1000,
          isInteger: true),
      ]
    ) {
      GeometricMedian(smoothing: $0["smoothing"]!, tolerance: $0["tolerance"]!, iterations: Int($0["iterations"]!))
    },
    .init("cge", ComparativeGradientElimination(), "averages the n - f inputs with the smallest norms"),
    .init(
      name: "centered-clipping",
      summary: "moves the previous aggregate towards the mean; each input moves it by at most the radius",
      parameters: [
        .init(
          name: "radius", defaultValue: 1, explanation: "how far one input can move the aggregate",
          range: 1e-30...1e30),
        .init(name: "iterations", defaultValue: 1, explanation: "the number of steps", range: 1...100, isInteger: true),
      ]
    ) { CenteredClipping(radius: $0["radius"]!, iterations: Int($0["iterations"]!)) },
    .init(
      "smea", SmallestMaximumEigenvalueAveraging(),
      "averages the n - f inputs with the smallest maximum variance over all directions",
      needs: "n >= 2f + 1, C(n, f) <= \(SmallestMaximumEigenvalueAveraging.maxSets), "
        + "C(n, f) (n - f)^3 <= \(SmallestMaximumEigenvalueAveraging.maxOperations)"),
    .init(
      "caf", CovarianceFilter(),
      "reduces the weights of outliers, and takes the weighted mean with the smallest variance",
      needs: "n >= 2f + 1, f n^3 <= \(CovarianceFilter.maxOperations)"),
    .init("average", Average(), "averages all inputs, without any defence", needs: "n >= 1"),
    .init(
      FederatedAveraging.name, FederatedAveraging(),
      "averages all inputs, weighted by the workers' numbers of examples, without any defence", needs: "n >= 1"),
  ]

  /// All pre-aggregations that a topology can list under `before`.
  public static let preAggregations: [RuleDescription<any PreAggregation>] = [
    .init("nnm", NearestNeighbourMixing(), "replaces every input by the average of its n - f nearest inputs"),
    .init(
      name: "bucketing", summary: "assigns the inputs to random buckets, and averages each bucket",
      parameters: [
        .init(
          name: "size", defaultValue: 2, explanation: "the number of inputs in a bucket", range: 1...1e9,
          isInteger: true)
      ], condition: "n >= 1"
    ) { Bucketing(size: Int($0["size"]!)) },
    .init(
      name: "clip", summary: "scales inputs with a larger norm down to this norm",
      parameters: [
        .init(name: "norm", isRequired: true, explanation: "the maximum norm", range: 1e-30...1e30)
      ], condition: "n >= 1"
    ) { Clipping(norm: $0["norm"]!) },
    .init(
      "arc", AdaptiveRobustClipping(), "scales the inputs with the largest norms down to the largest norm of the others"
    ),
  ]

  /// Makes the rule that a topology specifies.
  ///
  /// - Parameters:
  ///   - specification: the rule with its parameters and pre-aggregations.
  ///   - custom: makes a rule that is not in this catalogue, or returns nil.
  /// - Throws: a ``SpecificationError`` if a name is unknown, if a parameter is unknown, missing or invalid, or if
  ///   `fedavg` has a pre-aggregation.
  public static func rule(
    _ specification: AggregationSpecification, custom: (Specification) -> (any AggregationRule)? = { _ in nil }
  ) throws(SpecificationError) -> any AggregationRule {
    let rule: any AggregationRule =
      if let customRule = custom(specification.rule) {
        customRule
      } else {
        try make(specification.rule, from: all, kind: .rule)
      }
    if specification.preAggregations.isEmpty { return rule }
    if rule.isWeighted {
      throw SpecificationError(description: "\(rule.name) takes no pre-aggregation: use average, which has no weights")
    }
    var steps: [any PreAggregation] = []
    for step in specification.preAggregations {
      steps.append(try make(step, from: preAggregations, kind: .preAggregation))
    }
    return PreAggregatedRule(steps, before: rule)
  }

  /// The only parameter of the rule or pre-aggregation `name`; nil if it has none or several.
  package static func soleParameter(of name: String) -> String? {
    let parameters = all.first { $0.name == name }?.parameters ?? preAggregations.first { $0.name == name }?.parameters
    return parameters?.count == 1 ? parameters?[0].name : nil
  }

  private static func make<Value: Sendable>(
    _ specification: Specification, from known: [RuleDescription<Value>], kind: Vocabulary
  ) throws(SpecificationError) -> Value {
    let name = specification.name
    if let match = known.first(where: { $0.name == name }) { return try match.make(with: specification.parameters) }
    let isPreAggregation = kind == .rule && preAggregations.contains { $0.name == name }
    throw SpecificationError(
      description: isPreAggregation
        ? "'\(name)' is a pre-aggregation: write {rule: mda, before: [\(specification)]}"
        : kind.problem(withUnknown: name, among: known.map(\.name)))
  }
}
