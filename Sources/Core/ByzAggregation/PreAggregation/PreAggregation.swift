import ByzNumerics
import ByzText

/// A step that transforms the inputs before a rule aggregates them.
///
/// Like a rule, it is a pure function of finite vectors of one length, in the order of their senders' ids.
public protocol PreAggregation: Sendable {
  /// The step with its parameters, as in a topology.
  var specification: Specification { get }

  /// Why the step does not accept `count` inputs with up to `f` Byzantine ones, as a sentence with the numbers. Nil if
  /// it does.
  func violation(inputs count: Int, tolerating f: Int) -> String?

  /// The number of output vectors for `count` inputs.
  func outputs(of count: Int) -> Int

  /// The guarantee of this step followed by a rule.
  ///
  /// - Parameters:
  ///   - guarantee: the rule's own guarantee, for `outputs(of: count)` inputs.
  ///   - count: n, the number of inputs of this step.
  ///   - f: how many of them can be Byzantine.
  func guarantee(followedBy guarantee: Guarantee, inputs count: Int, tolerating f: Int) -> Guarantee

  /// Transforms `inputs`, of which up to `f` are Byzantine.
  ///
  /// Byzantine inputs affect up to f output vectors in a way that the following rule must tolerate. Output vectors can
  /// be inputs themselves.
  ///
  /// - Parameters:
  ///   - inputs: n finite vectors of d elements each, in the order of their senders' ids.
  ///   - f: how many inputs may be Byzantine. `violation(inputs:tolerating:)` must be nil for n and f.
  ///   - context: the seed, the inputs' senders and weights, and the maximum number of threads.
  /// - Returns: `outputs(of: n)` vectors of d elements, each with the indices of the inputs that contributed to it.
  func apply(to inputs: [Vector], tolerating f: Int, in context: AggregationContext) -> [Aggregate]
}

/// A rule after one or more pre-aggregations, which is a rule itself.
///
/// Each step must accept the number of vectors that the previous one returns. ``Bucketing`` reduces n, but not f.
public struct PreAggregatedRule: AggregationRule {
  private let steps: [any PreAggregation]
  private let rule: any AggregationRule

  /// Makes a rule that applies `steps` in order, and passes the outputs of the last one to `rule`.
  public init(_ steps: [any PreAggregation], before rule: any AggregationRule) {
    self.steps = steps
    self.rule = rule
  }

  /// The inner rule's name and parameters, with all pre-aggregations in the order in which they are applied.
  public var specification: AggregationSpecification {
    let inner = rule.specification
    return AggregationSpecification(
      rule: inner.rule, preAggregations: steps.map(\.specification) + inner.preAggregations)
  }

  /// The size of the inner rule's memory. Pre-aggregations remember nothing.
  public var memorySize: RuleMemory.Size? { rule.memorySize }

  /// The same steps before the inner rule's isotropic part; nil if it has none. This assumes that the steps commute
  /// with rotations, as all built-in ones do.
  public var isotropicPart: (any AggregationRule)? { rule.isotropicPart.map { PreAggregatedRule(steps, before: $0) } }

  /// Checks each step, and then the inner rule, with the number of vectors that it receives. Returns the first
  /// violation, or else nil.
  public func violation(inputs count: Int, tolerating f: Int) -> String? {
    var remaining = count
    for step in steps {
      if let reason = step.violation(inputs: remaining, tolerating: f) { return reason }
      remaining = step.outputs(of: remaining)
    }
    guard let reason = rule.violation(inputs: remaining, tolerating: f) else { return nil }
    return remaining == count ? reason : "\(reason) \(count) inputs become \(remaining) after \(names)."
  }

  private var names: String { steps.map(\.specification.description).joined(separator: ", ") }

  /// The inner rule's guarantee, transformed by each step from the last to the first.
  public func guarantee(inputs count: Int, tolerating f: Int, dimension: Int) -> Guarantee {
    let counts = steps.reduce(into: [count]) { counts, step in counts.append(step.outputs(of: counts[counts.count - 1]))
    }
    let inner = rule.guarantee(inputs: counts[steps.count], tolerating: f, dimension: dimension)
    var outer = zip(steps, counts).reversed().reduce(inner) { guarantee, step in
      step.0.guarantee(followedBy: guarantee, inputs: step.1, tolerating: f)
    }
    // The rule's own remark may not hold for the steps' outputs.
    if inner.lambda == nil {
      outer.remark = "no bounds are proven for \(rule.name) itself"
    } else if outer.lambda != nil {
      outer.remark = "it follows from the bounds of \(rule.name)"
    }
    return outer
  }

  /// Applies the steps, and then the inner rule with an empty memory. The selected indices refer to `inputs`.
  ///
  /// - Precondition: the inputs are finite and equally long, and `violation(inputs:tolerating:)` is nil.
  public func aggregate(_ inputs: [Vector], tolerating f: Int, in context: AggregationContext) -> Aggregate {
    aggregate(inputs, tolerating: f, in: context, after: RuleMemory())
  }

  /// Applies the steps, and then the inner rule, which updates `memory`. After ``Bucketing``, that rule gets no
  /// senders.
  ///
  /// - Precondition: the inputs are finite and equally long, and `violation(inputs:tolerating:)` is nil.
  public func aggregate(
    _ inputs: [Vector], tolerating f: Int, in context: AggregationContext, updating memory: inout RuleMemory
  )
    -> Aggregate
  {
    applySteps(to: inputs, tolerating: f, in: context) { rule.aggregate($0, tolerating: f, in: $1, updating: &memory) }
  }

  /// Applies the steps, and then the inner rule, which reads `memory` without changing it.
  ///
  /// - Precondition: the inputs are finite and equally long, and `violation(inputs:tolerating:)` is nil.
  public func aggregate(_ inputs: [Vector], tolerating f: Int, in context: AggregationContext, after memory: RuleMemory)
    -> Aggregate
  {
    applySteps(to: inputs, tolerating: f, in: context) { rule.aggregate($0, tolerating: f, in: $1, after: memory) }
  }

  private func applySteps(
    to inputs: [Vector], tolerating f: Int, in context: AggregationContext,
    then aggregate: ([Vector], AggregationContext) -> Aggregate
  ) -> Aggregate {
    requireCondition(inputs: inputs.count, tolerating: f)
    var vectors = inputs.enumerated().map { Aggregate(vector: $1, selected: [$0]) }
    /// Replaces the indices of `vectors` in `next` by those of the inputs.
    func traced(_ next: Aggregate) -> Aggregate {
      Aggregate(vector: next.vector, selected: Set(next.selected.flatMap { vectors[$0].selected }).sorted())
    }
    for step in steps { vectors = step.apply(to: vectors.map(\.vector), tolerating: f, in: context).map(traced) }
    var context = context
    if steps.contains(where: { $0 is Bucketing }) { context.senders = nil }
    let inner = aggregate(vectors.map(\.vector), context)
    // An input counts as much as the heaviest vector that it has gone into.
    var weights = inputs.map { _ in 0.0 }
    for (index, weight) in zip(inner.selected, inner.weights) {
      for input in vectors[index].selected { weights[input] = max(weights[input], weight) }
    }
    var result = traced(inner)
    result.weights = result.selected.map { weights[$0] }
    if context.senders != nil { result.standings = inner.standings }
    return result
  }
}
