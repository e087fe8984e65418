import ByzNumerics

/// Combines several vectors into one, even if some of them come from Byzantine nodes.
///
/// A rule is a pure function: equal inputs in equal order, equal contexts and equal memories give the same bits, on
/// every server and for any number of threads. Messages are checked when they arrive, so only a bug of the caller can
/// violate these preconditions:
///
/// - Inputs are in the order of their senders' ids.
/// - Inputs are finite and have the same length d.
/// - ``violation(inputs:tolerating:)`` is nil for n and f. If it is nil for two values of n, it is nil for all between
///   them.
///
/// Unless a rule says otherwise:
///
/// - Sums are f64. Averages are summed in index order. The result is rounded to f32 once. No finite input causes an
///   overflow.
/// - Distances are computed from sums of squared differences. Distances and norms are equal if their squares are equal
///   f64.
/// - Of equal scores, distances or norms, the smaller index wins.
public protocol AggregationRule: Sendable {
  /// The rule with its parameters and pre-aggregations, as in a topology.
  var specification: AggregationSpecification { get }

  /// Why the rule does not tolerate `f` Byzantine inputs of `count`: a sentence with the inequality and the numbers.
  /// Nil if it does.
  func violation(inputs count: Int, tolerating f: Int) -> String?

  /// The proven bounds for n = `count` inputs of d = `dimension` elements, up to `f` of them Byzantine.
  ///
  /// ``violation(inputs:tolerating:)`` must be nil for these numbers.
  func guarantee(inputs count: Int, tolerating f: Int, dimension: Int) -> Guarantee

  /// How much the rule keeps in its ``RuleMemory``; nil if no result depends on earlier rounds.
  var memorySize: RuleMemory.Size? { get }

  /// Whether each element of the result depends only on the inputs' elements at the same index.
  var isCoordinatewise: Bool { get }

  /// The part of the rule that depends only on the inputs' lengths and angles, so that it commutes with rotations; nil
  /// if there is none. Attackers can try it on short vectors with the same geometry.
  var isotropicPart: (any AggregationRule)? { get }

  /// Aggregates `inputs`, of which up to `f` are Byzantine, without earlier rounds.
  func aggregate(_ inputs: [Vector], tolerating f: Int, in context: AggregationContext) -> Aggregate

  /// Aggregates `inputs` after the rounds in `memory`, and adds this round to it. By default, `memory` is not used.
  func aggregate(
    _ inputs: [Vector], tolerating f: Int, in context: AggregationContext, updating memory: inout RuleMemory
  ) -> Aggregate

  /// The same result, for a caller that only tries `inputs`. By default, it updates a copy of `memory`.
  func aggregate(_ inputs: [Vector], tolerating f: Int, in context: AggregationContext, after memory: RuleMemory)
    -> Aggregate
}

extension AggregationRule {
  /// The rule's name in a topology.
  public var name: String { specification.rule.name }

  public var memorySize: RuleMemory.Size? { nil }

  /// Whether the result depends on earlier rounds.
  public var hasMemory: Bool { memorySize != nil }

  public var isCoordinatewise: Bool { false }

  public var isotropicPart: (any AggregationRule)? { nil }

  public func aggregate(
    _ inputs: [Vector], tolerating f: Int, in context: AggregationContext, updating memory: inout RuleMemory
  )
    -> Aggregate
  {
    aggregate(inputs, tolerating: f, in: context)
  }

  public func aggregate(_ inputs: [Vector], tolerating f: Int, in context: AggregationContext, after memory: RuleMemory)
    -> Aggregate
  {
    var copy = memory
    return aggregate(inputs, tolerating: f, in: context, updating: &copy)
  }

  /// Aggregates `inputs` without earlier rounds, with seed 0 and on one thread.
  public func aggregate(_ inputs: [Vector], tolerating f: Int) -> Aggregate {
    aggregate(inputs, tolerating: f, in: AggregationContext())
  }
}

/// What an aggregation can use besides its inputs.
public struct AggregationContext: Sendable {
  /// The seed of ``Bucketing``. Servers with the same seed form the same buckets.
  public var seed: UInt64
  /// The number of each input's sender, by which a memory recognizes it in later rounds. Nil if the inputs have no
  /// lasting senders, as buckets do not.
  public var senders: [Int]?
  /// The weight of each input for ``FederatedAveraging``. Other rules ignore it, since a sender can claim any.
  public var weights: [Float]?
  /// What a user's rule can know of the training; nil for other rules.
  package var step: CustomFunction.StepFacts?
  /// The maximum number of threads. It does not affect the result.
  public var threads: Int
  /// Distances that this process has computed before; nil if it never compares vectors twice.
  package var distanceCache: DistanceCache?

  public init(seed: UInt64 = 0, senders: [Int]? = nil, threads: Int = 1) {
    self.seed = seed
    self.senders = senders
    self.threads = threads
  }
}

/// The result of an aggregation rule or a pre-aggregation.
public struct Aggregate: Sendable {
  /// A vector as long as the inputs. The result of a rule never shares memory with an input.
  public let vector: Vector

  /// The indices of the inputs that contributed, ascending.
  public let selected: [Int]

  /// The result `vector`, to which the inputs at the indices `selected` contributed.
  public init(vector: Vector, selected: [Int]) {
    self.vector = vector
    self.selected = selected
  }
}

extension AggregationRule {
  func violation(inputs count: Int, tolerating f: Int, factor: Int, more: Int) -> String? {
    conditionViolation(of: name, inputs: count, tolerating: f, factor: factor, more: more)
  }

  /// By default, a rule needs n >= 2f + 1: a majority of honest inputs.
  public func violation(inputs count: Int, tolerating f: Int) -> String? {
    violation(inputs: count, tolerating: f, factor: 2, more: 1)
  }

  /// Traps if the caller has not checked the rule's condition.
  func requireCondition(inputs count: Int, tolerating f: Int) {
    if let reason = violation(inputs: count, tolerating: f) { preconditionFailure(reason) }
  }
}

/// A rule to whose result all inputs contribute.
protocol MixingRule: AggregationRule {
  func mixture(of inputs: [Vector], tolerating f: Int, in context: AggregationContext) -> Vector
}

extension MixingRule {
  public func aggregate(_ inputs: [Vector], tolerating f: Int, in context: AggregationContext) -> Aggregate {
    requireCondition(inputs: inputs.count, tolerating: f)
    return Aggregate(vector: mixture(of: inputs, tolerating: f, in: context), selected: Array(inputs.indices))
  }
}

/// A rule that averages a subset of its inputs, which it chooses by their distances or norms.
protocol SelectingRule: AggregationRule {
  /// The indices of the inputs to average, ascending.
  func selection(of inputs: [Vector], tolerating f: Int, in context: AggregationContext) -> [Int]
}

extension SelectingRule {
  public var isotropicPart: (any AggregationRule)? { self }

  public func aggregate(_ inputs: [Vector], tolerating f: Int, in context: AggregationContext) -> Aggregate {
    requireCondition(inputs: inputs.count, tolerating: f)
    let selected = selection(of: inputs, tolerating: f, in: context)
    return Aggregate(vector: mean(of: selected.map { inputs[$0] }, threads: context.threads), selected: selected)
  }
}
