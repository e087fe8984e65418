import ByzNumerics

/// The weighted average, for sites that trust each other. One Byzantine input can move it anywhere.
///
///     FedAvg(x_1, ..., x_n) = (w_1 x_1 + ... + w_n x_n) / (w_1 + ... + w_n)
///
/// - x_i: vectors of d elements, like the result.
/// - w_i: ``AggregationContext/weights``, or 1 without them. A weight that is negative or not finite counts as 0. If
///   all are 0, the result is zeros, and no input is selected.
/// - Condition: n >= 1, for any declared f.
/// - Complexity: O(n d).
///
/// Source: McMahan et al., "Communication-Efficient Learning of Deep Networks from Decentralized Data", AISTATS 2017.
public struct FederatedAveraging: AggregationRule {
  package static let name = "fedavg"

  /// The name in a topology, `fedavg`, without parameters.
  public let specification = AggregationSpecification(Self.name)
  /// True: each element of the result depends only on the inputs' elements at the same index.
  public var isCoordinatewise: Bool { true }
  /// The rule itself, since a weighted average commutes with rotations.
  public var isotropicPart: (any AggregationRule)? { self }

  /// Makes the rule, which has no parameters.
  public init() {}

  /// Checks n >= 1, and returns the reason if that fails, or else nil. It accepts any f, although the rule has no
  /// defence.
  public func violation(inputs count: Int, tolerating f: Int) -> String? {
    count >= 1 ? nil : "\(name) needs n >= 1, but n = \(count)."
  }

  /// No bounds, even for f = 0, since a weighted average need not be the plain mean to which the bounds refer.
  public func guarantee(inputs count: Int, tolerating f: Int, dimension: Int) -> Guarantee {
    Guarantee(remark: "a single input can move the average anywhere")
  }

  /// Averages `inputs` with the weights in `context`, and ignores `f`. Inputs with a positive, finite weight count as
  /// selected.
  ///
  /// - Precondition: there is at least one input, and all are finite and equally long. If `context` has weights, it has
  ///   one for each input.
  public func aggregate(_ inputs: [Vector], tolerating f: Int, in context: AggregationContext) -> Aggregate {
    requireCondition(inputs: inputs.count, tolerating: f)
    let weights = inputs.indices.map { Double(context.weights?[$0] ?? 1) }
    let selected = inputs.indices.filter { weights[$0] > 0 && weights[$0].isFinite }
    if selected.isEmpty { return Aggregate(vector: Vector(repeating: 0, count: inputs[0].count), selected: []) }
    let total = selected.reduce(0) { $0 + weights[$1] }
    let shares = selected.map { weights[$0] / total }
    let average = combination(of: selected.map { inputs[$0] }, weights: shares, threads: context.threads)
    return Aggregate(vector: average, selected: selected)
  }
}

extension AggregationRule {
  /// Whether each worker reports a weight with its vector.
  package var isWeighted: Bool { name == FederatedAveraging.name }
}
