// ByzAggregation has the rules that combine n vectors of d elements into one, although up to f are Byzantine.
//
// Each rule is an `AggregationRule`, and a `PreAggregation` can transform its inputs first. `AggregationRules` makes
// both from their names in a topology. A `Guarantee` bounds how far attackers can move the result. Arithmetic/ has the
// shared numerical code, Search/ the exact searches for the n - f inputs that are closest together, and Guard/ the
// memory and the steps of the default rule.
//
// Invariants:
// - Rules are deterministic to the bit, for any number of threads. So servers with equal inputs can keep equal models.
// - Rules are immutable. What they remember between steps is in a `RuleMemory`, which the caller owns.
// - The caller checks that inputs are finite and equally long, and that the rule tolerates f of n. Aggregating never
//   throws.

import ByzNumerics

/// Combines several vectors into one, even if some of them come from Byzantine nodes.
///
/// A rule is a pure function: equal inputs in equal order, equal contexts and equal memories give the same bits, on
/// every server and for any number of threads. Messages are checked when they arrive, so only a bug of the caller can
/// violate these preconditions:
///
/// - Inputs are in the order of their senders' ids.
/// - Inputs are finite and have the same length d.
/// - `violation(inputs:tolerating:)` is nil for n and f. If it is nil for two values of n, it is nil for all between
///   them.
///
/// The rules' documentation writes n for the number of inputs, f for how many may be Byzantine, and f32 and f64 for
/// `Float` and `Double`. Unless a rule says otherwise:
///
/// - Sums are f64. Averages are summed in index order. The result is rounded to f32 once. No finite input causes an
///   overflow.
/// - Distances and norms are equal if their squares are equal in f64.
/// - Of equal scores, distances or norms, the smaller index wins.
public protocol AggregationRule: Sendable {
  /// The rule with its parameters and pre-aggregations, as in a topology.
  var specification: AggregationSpecification { get }

  /// Checks whether the rule tolerates `f` Byzantine inputs among n = `count` inputs.
  ///
  /// - Returns: nil if it does; otherwise a sentence with the violated inequality and the numbers.
  func violation(inputs count: Int, tolerating f: Int) -> String?

  /// The proven bounds for n = `count` inputs of d = `dimension` elements, up to `f` of them Byzantine.
  ///
  /// `violation(inputs:tolerating:)` must be nil for these numbers.
  func guarantee(inputs count: Int, tolerating f: Int, dimension: Int) -> Guarantee

  /// How much the rule keeps in its ``RuleMemory``; nil if no result depends on earlier rounds.
  var memorySize: RuleMemory.Size? { get }

  /// Whether each element of the result depends only on the inputs' elements at the same index.
  var isCoordinatewise: Bool { get }

  /// The part of the rule that depends only on the inputs' norms and angles, so that rotating the inputs rotates its
  /// result; nil if there is none.
  ///
  /// Attacks use it to try candidates cheaply, on vectors with the same geometry but fewer elements.
  var isotropicPart: (any AggregationRule)? { get }

  /// Aggregates `inputs` as in the first round, with an empty memory.
  ///
  /// - Parameters:
  ///   - inputs: n finite vectors of d elements each, in the order of their senders' ids.
  ///   - f: how many inputs may be Byzantine. `violation(inputs:tolerating:)` must be nil for n and f.
  ///   - context: the seed, the inputs' senders and weights, and the maximum number of threads.
  /// - Returns: a vector of d elements, and the indices of the inputs that contributed to it.
  func aggregate(_ inputs: [Vector], tolerating f: Int, in context: AggregationContext) -> Aggregate

  /// Aggregates `inputs` after the rounds in `memory`, and adds this round to it.
  ///
  /// - Parameters:
  ///   - inputs: n finite vectors of d elements each, in the order of their senders' ids.
  ///   - f: how many inputs may be Byzantine. `violation(inputs:tolerating:)` must be nil for n and f.
  ///   - context: the seed, the inputs' senders and weights, and the maximum number of threads.
  ///   - memory: what this rule has kept from earlier rounds; `RuleMemory()` before the first.
  /// - Returns: a vector of d elements, and the indices of the inputs that contributed to it.
  func aggregate(
    _ inputs: [Vector], tolerating f: Int, in context: AggregationContext, updating memory: inout RuleMemory
  ) -> Aggregate

  /// Returns what `aggregate(_:tolerating:in:updating:)` would, but leaves the memory unchanged. Use it to try several
  /// sets of inputs for one round.
  ///
  /// - Parameters:
  ///   - inputs: n finite vectors of d elements each, in the order of their senders' ids.
  ///   - f: how many inputs may be Byzantine. `violation(inputs:tolerating:)` must be nil for n and f.
  ///   - context: the seed, the inputs' senders and weights, and the maximum number of threads.
  ///   - memory: what this rule has kept from earlier rounds.
  /// - Returns: a vector of d elements, and the indices of the inputs that contributed to it.
  func aggregate(_ inputs: [Vector], tolerating f: Int, in context: AggregationContext, after memory: RuleMemory)
    -> Aggregate
}

extension AggregationRule {
  /// The rule's name in a topology.
  public var name: String { specification.rule.name }

  /// Nil by default: the rule remembers nothing between rounds.
  public var memorySize: RuleMemory.Size? { nil }

  /// Whether the result depends on earlier rounds.
  public var hasMemory: Bool { memorySize != nil }

  /// False by default: an element of the result may depend on all elements of the inputs.
  public var isCoordinatewise: Bool { false }

  /// Nil by default: no part of the rule is known to commute with rotations.
  public var isotropicPart: (any AggregationRule)? { nil }

  /// By default, aggregates `inputs` without reading or changing `memory`. A rule with a memory must implement this.
  public func aggregate(
    _ inputs: [Vector], tolerating f: Int, in context: AggregationContext, updating memory: inout RuleMemory
  )
    -> Aggregate
  {
    aggregate(inputs, tolerating: f, in: context)
  }

  /// By default, aggregates `inputs` with a copy of `memory`, and discards the updated copy.
  public func aggregate(_ inputs: [Vector], tolerating f: Int, in context: AggregationContext, after memory: RuleMemory)
    -> Aggregate
  {
    var copy = memory
    return aggregate(inputs, tolerating: f, in: context, updating: &copy)
  }

  /// Aggregates `inputs`, of which up to `f` are Byzantine, with an empty memory, seed 0 and one thread.
  ///
  /// - Precondition: the inputs are finite and equally long, and `violation(inputs:tolerating:)` is nil.
  public func aggregate(_ inputs: [Vector], tolerating f: Int) -> Aggregate {
    aggregate(inputs, tolerating: f, in: AggregationContext())
  }
}

/// What an aggregation can use besides its inputs.
public struct AggregationContext: Sendable {
  /// The seed of ``Bucketing``. Servers with the same seed form the same buckets.
  public var seed: UInt64
  /// The id of each input's sender, in the order of the inputs. A rule with a memory recognizes senders by it in later
  /// rounds. Nil if the inputs have no fixed senders, as after bucketing.
  public var senders: [Int]?
  /// One weight for each input, for ``FederatedAveraging``; nil for equal weights. Other rules ignore it, since a
  /// Byzantine sender can claim any weight.
  public var weights: [Float]?
  /// The number of elements of each tensor of an input, in their order. ``GuardedMinimumDiameterAveraging`` limits each
  /// tensor separately. If it is empty, an input counts as one tensor.
  public var tensorSizes: [Int] = []
  /// The coefficient beta, from 0 to below 1, if each input is beta times its sender's previous one, plus a multiple of
  /// a new gradient. ``GuardedMinimumDiameterAveraging`` needs it to recover these gradients.
  public var momentum = 0.0
  /// Nil outside of a run. Aggregations then count as the consecutive steps of a long one.
  package var run: RunPosition?
  /// The state of the training, for a user's custom rule; nil for other rules.
  package var step: CustomFunction.StepFacts?
  /// The maximum number of threads. It does not affect the result.
  public var threads: Int
  /// Distances that this process has computed before; nil if it never compares vectors twice.
  package var distanceCache: DistanceCache?

  /// Makes a context without weights.
  ///
  /// - Parameters:
  ///   - seed: determines the random buckets of ``Bucketing``.
  ///   - senders: the id of each input's sender. Without them, a rule cannot remember anything about a sender.
  ///   - threads: the maximum number of threads, which does not affect the result.
  public init(seed: UInt64 = 0, senders: [Int]? = nil, threads: Int = 1) {
    self.seed = seed
    self.senders = senders
    self.threads = threads
  }
}

/// Where an aggregation is in a run.
package struct RunPosition: Equatable, Sendable {
  let step, steps: Int
  /// Whether the inputs are g + beta m, where m is the sum that `AggregationContext.momentum` describes.
  let isNesterov: Bool

  package init(step: Int, of steps: Int, isNesterov: Bool = false) {
    self.step = step
    self.steps = steps
    self.isNesterov = isNesterov
  }
}

/// The result of an aggregation rule or a pre-aggregation.
public struct Aggregate: Sendable {
  /// A vector as long as the inputs. The result of a rule never shares memory with an input.
  public let vector: Vector

  /// The indices of the inputs that contributed, ascending.
  public let selected: [Int]

  /// How much each of `selected` has counted, from 0.01 to 1. Most rules give 1 to all that they select.
  public internal(set) var weights: [Double]

  /// For each input, the factor from 0 to 1 by which its sender's past has lowered its weight. Empty if the rule does
  /// not judge senders.
  public internal(set) var standings: [Double] = []

  /// The result `vector`, to which the inputs at the indices `selected` contributed.
  public init(vector: Vector, selected: [Int]) {
    self.vector = vector
    self.selected = selected
    weights = selected.map { _ in 1 }
  }

  /// The result of a rule that gives each input a weight. One with under a hundredth of the largest is not selected.
  init(vector: Vector, weighting all: [Double], standings: [Double] = []) {
    let largest = all.reduce(0, max)
    self.init(vector: vector, selected: all.indices.filter { all[$0] >= largest / 100 })
    weights = selected.map { all[$0] / largest }
    self.standings = standings
  }
}

extension AggregationRule {
  /// Checks n >= `factor` * f + `offset`, and returns the reason if that fails.
  func violation(inputs count: Int, tolerating f: Int, factor: Int, plus offset: Int) -> String? {
    conditionViolation(of: name, inputs: count, tolerating: f, factor: factor, plus: offset)
  }

  /// By default, a rule needs n >= 2f + 1: a majority of honest inputs.
  public func violation(inputs count: Int, tolerating f: Int) -> String? {
    violation(inputs: count, tolerating: f, factor: 2, plus: 1)
  }

  /// Traps if the caller has not checked the rule's condition.
  func requireCondition(inputs count: Int, tolerating f: Int) {
    if let reason = violation(inputs: count, tolerating: f) { preconditionFailure(reason) }
  }
}

/// A rule to whose result all inputs contribute.
protocol MixingRule: AggregationRule {
  /// The rule's result. The caller has checked the rule's condition on n and f.
  func mixture(of inputs: [Vector], tolerating f: Int, in context: AggregationContext) -> Vector
}

extension MixingRule {
  /// Combines `inputs` by the rule's formula into one vector of their length. All inputs count as selected.
  ///
  /// - Precondition: the inputs are finite and equally long, and `violation(inputs:tolerating:)` is nil.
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
  /// The rule itself, since a rotation of the inputs does not change which of them it averages.
  public var isotropicPart: (any AggregationRule)? { self }

  /// Averages the inputs that the rule selects, and returns the average with their indices.
  ///
  /// - Precondition: the inputs are finite and equally long, and `violation(inputs:tolerating:)` is nil.
  public func aggregate(_ inputs: [Vector], tolerating f: Int, in context: AggregationContext) -> Aggregate {
    requireCondition(inputs: inputs.count, tolerating: f)
    let selected = selection(of: inputs, tolerating: f, in: context)
    return Aggregate(vector: mean(of: selected.map { inputs[$0] }, threads: context.threads), selected: selected)
  }
}
