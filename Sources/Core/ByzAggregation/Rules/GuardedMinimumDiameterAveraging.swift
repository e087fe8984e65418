import ByzNumerics

/// Guarded MDA: the result of ``MinimumDiameterAveraging``, corrected by what each sender has sent over time, and kept
/// near honest values.
///
///     y    = MDA(x_1, ..., x_n) + w (v_1 e_1 + ... + v_n e_n) / (v_1 + ... + v_n)
///     b    = Clamp(y; x_1, ..., x_n)
///     q_i <- the running mean of (x_i - b)^2, in each coordinate
///     a    = b + Allow(y - b; q_1, ..., q_n)
///     e_i <- rho e_i + u_i (x_i - a)
///
/// In a *gather*, servers exchange their models and move to the median. After one that has moved this server's model
/// from theta to theta':
///
///     e_i <- e_i + 0.97 mean(u_i) (theta' - theta) / eta
///
/// MDA bounds the attackers' shift in one step, but they can repeat it in every step. The *lasting deviation* e_i sums
/// up how sender i differs from the aggregates. Honest noise cancels in that sum, and a repeated shift does not: it
/// appears in the deviations of all honest senders, so that their mean points against it. The weight v_i is low for a
/// deviation that is far from the others, or has the direction of another (`DistanceMatrix.guardWeights`). So to count,
/// the attackers' deviations must look like those of independent honest senders.
///
/// Clamp holds each coordinate between the (f + 1)-th smallest and the (f + 1)-th largest input. That stops attacks on
/// few coordinates, which distances do not show. But it also discards what at most f senders change in a step, such as
/// the rows of an embedding, or the gradient of a rare class.
///
/// So the result may leave the clamp a little. The root of q_i is sender i's *usual distance*. Allow limits each
/// coordinate to the (f + 1)-th largest usual distance in that coordinate. Then it shortens each tensor to a tenth of
/// the (f + 1)-th largest usual distance in that tensor. A coordinate thus moves if f + 1 senders have changed it
/// lately, and what is not allowed in one step stays in the deviations for the next.
///
/// The u_i keep attackers from changing their deviations abruptly:
///
///     u_i = min(1, U / Q_i) max(p_i, 1 - r^2 / U)
///
/// Q_i is the sum of q_i, and U the (f + 1)-th largest Q_i. The p_i are the `guardWeights` of this step's inputs, and r
/// is the (f + 1)-th largest distance from their center. So an input that stands out in its step counts little, unless
/// most inputs are far closer together than usual. That is so with a rare class: each sender is far away in the few
/// steps in which it meets one. Without the p_i, `lock-out` costs five more points under label skew.
///
/// Without the gather's term, attackers could shift three of five servers, and let the other two correct an earlier
/// shift. The median would keep the shift and drop the correction, in every gather. So the move counts as the
/// aggregates that would have caused it. It enters a deviation with the sender's mean weight, as their correction
/// leaves it. With a larger factor, a server would move back further after each gather.
///
/// - x_i, e_i, q_i: vectors of d elements, like the result a. e_i is zero at first. In q_i, each of the sender's steps
///   has 0.98 of the weight of its next. An aggregation without sender i changes neither.
/// - mean(u_i): over the aggregations since the previous gather, with 0 for those without sender i.
/// - eta: the learning rate of the gather's step. With momentum at the server, gathers change no deviation.
/// - w, rho: the parameters `weight` and `decay`.
/// - Condition: that of MDA.
/// - Special case: the average for f = 0.
/// - Selected: those of MDA, but all inputs for n <= 3f. The clamp then leaves so few values that the others steer it.
/// - Rounding: MDA as in its rule, and weights and lengths are computed in f64; all other operations are f32. q_i is
///   stored as bfloat16, rounded towards zero. An e_i or q_i that overflows is the largest finite number.
/// - Complexity: that of MDA, of as many distances again, and of two medians. The memory takes 1.5 n vectors.
/// - Example: 0, 1, 2, 9 with f = 1 give MDA = 1. Without deviations, a = 1. If all are 4, a = 1.4. If all are 40,
///   y = 5 and b = 2. The usual distances of a first step are then 2, 1, 0 and 7, so a = 2.2.
/// - References: Allen-Zhu et al., "Byzantine-Resilient Non-Convex Stochastic Gradient Descent", ICLR 2021, also
///   compare the workers' sums over time, to exclude workers. Fung, Yoon and Beschastnikh, "The
///   Limitations of Federated Learning in Sybil Settings", RAID 2020, lower the weight of workers whose sums are
///   similar.
public struct GuardedMinimumDiameterAveraging: AggregationRule {
  /// The rule's name in a topology.
  package static let name = "guarded-mda"
  /// The default of w, the share of the mean lasting deviation that one step corrects.
  public static let defaultWeight = 0.1
  /// The default of rho, the share of a lasting deviation that remains after a step. It gives a half-life of about 700
  /// steps.
  public static let defaultDecay = 0.999

  private let mda = MinimumDiameterAveraging()
  private let weight, decay: Double

  /// Makes the rule with the given strength and duration of its correction.
  ///
  /// - Parameters:
  ///   - weight: w, the share of the mean lasting deviation that one step corrects. It must be from 0 to 1.
  ///   - decay: rho, the share of a lasting deviation that remains after a step. It must be from 0 to 1.
  public init(weight: Double = defaultWeight, decay: Double = defaultDecay) {
    precondition([weight, decay].allSatisfy { 0...1 ~= $0 }, "parameters must be from 0 to 1")
    self.weight = weight
    self.decay = decay
  }

  /// The name in a topology, `guarded-mda`, with `weight` and `decay` where they differ from their defaults.
  public var specification: AggregationSpecification {
    var parameters: [String: Double] = [:]
    if weight != Self.defaultWeight { parameters["weight"] = weight }
    if decay != Self.defaultDecay { parameters["decay"] = decay }
    return AggregationSpecification(Self.name, parameters)
  }

  /// A vector for each sender's lasting deviation, and half of one for its usual distances. Checkpoints omit these.
  public var memorySize: RuleMemory.Size? { RuleMemory.Size(vectorsPerSender: 1.5) }

  /// Plain ``MinimumDiameterAveraging``. The clamp acts on single coordinates, so it does not commute with rotations.
  public var isotropicPart: (any AggregationRule)? { mda }

  /// Checks n >= 2f + 1 and f <= 64, and returns the reason if that fails, or else nil.
  public func violation(inputs count: Int, tolerating f: Int) -> String? {
    mda.violation(inputs: count, tolerating: f).map { Self.name + $0.dropFirst(mda.name.count) }
  }

  /// With h = n - f, the root of kappa is sqrt(h - 1) for the clamp, plus 0.1 sqrt(2h) for the allowance. Lambda
  /// follows from it. Both are 0 for f = 0.
  ///
  /// With a memory, they refer to the honest inputs' variance in recent steps, if that is larger than the present one.
  public func guarantee(inputs count: Int, tolerating f: Int, dimension: Int) -> Guarantee {
    // The proof, with the symbols of Guarantee+Derived.swift:
    //
    // The rule clamps each coordinate between the (f + 1)-th smallest and the (f + 1)-th largest input, which gives b.
    // It then adds an allowance z, which depends on earlier steps. Let V_t be the variance of the honest inputs in
    // tensor t. Let W_t be its running mean over the steps in which a worker has taken part, for the honest worker with
    // the largest such mean. The *recent variance* W is the sum of the W_t.
    //
    // 1. In each coordinate, f + 1 inputs are at least b, and f + 1 are at most b. S lacks only f inputs, so b is
    //    within the range of S.
    // 2. None of h numbers is further from their mean than sqrt(h - 1) standard deviations (Samuelson's inequality).
    //    The sum over the coordinates gives |b - m|^2 <= (h - 1) V.
    // 3. By 1, an honest input differs from b by at most the range of S, whose square is at most 2h times the variance
    //    in that coordinate. So an honest worker's squared usual distance in tensor t is at most 2h W_t.
    // 4. The (f + 1)-th largest usual distance is at most an honest worker's. So z has a length of at most 0.1 sqrt(2h
    //    W_t) in tensor t, and |z| <= 0.1 sqrt(2h W).
    //
    // Together, |F - m| <= sqrt((h - 1) V) + 0.1 sqrt(2h W), whatever attackers have sent in this step or before. If
    // the number of honest inputs varies, h in the second term is its maximum.
    //
    // This kappa therefore holds with the larger of V and W in place of V. So does lambda, with D^2 at least 2h W
    // / (h - 1). In a server's first step, and after a restart, W is V. After the honest inputs have come closer
    // together, W follows with a half-life of 34 steps.
    //
    // For 7 inputs with f = 2, kappa is 5.4, and MDA's is 4.3. For a small f among many inputs, the bound is much
    // weaker than MDA's. That the memory reduces the harm of a whole run is measured, not proven.
    if f == 0 { return .ofPlainAverage }
    let honest = Double(count - f)
    let root = (honest - 1).squareRoot() + GuardedStep.allowance * (2 * honest).squareRoot()
    return .derived(
      inputs: count, tolerating: f, kappa: root * root,
      remark: "if honest inputs differed more in recent steps than now, the bounds refer to that spread")
  }

  /// Aggregates `inputs` as in the first round, in which all deviations are zero.
  ///
  /// - Precondition: the inputs are finite and equally long, and `violation(inputs:tolerating:)` is nil.
  public func aggregate(_ inputs: [Vector], tolerating f: Int, in context: AggregationContext) -> Aggregate {
    aggregate(inputs, tolerating: f, in: context, after: RuleMemory())
  }

  /// Aggregates `inputs` with what `memory` has of their senders, without changing it.
  ///
  /// `context` needs one sender for each input. If its `senders` are nil, all count as new.
  ///
  /// - Precondition: the inputs are finite and equally long, and `violation(inputs:tolerating:)` is nil.
  public func aggregate(_ inputs: [Vector], tolerating f: Int, in context: AggregationContext, after memory: RuleMemory)
    -> Aggregate
  {
    if f == 0 { return mda.aggregate(inputs, tolerating: f, in: context) }
    let state = memory.state as? State
    let histories = context.senders?.map { state?.histories[$0] } ?? inputs.map { _ in nil }
    return evaluate(inputs, after: histories, tolerating: f, in: context, writing: []).aggregate
  }

  /// Aggregates `inputs` with what `memory` has of their senders, and adds this round to it.
  ///
  /// `context` needs one sender for each input. If its `senders` are nil, `memory` is neither read nor changed.
  ///
  /// - Precondition: the inputs are finite and equally long, and `violation(inputs:tolerating:)` is nil.
  public func aggregate(
    _ inputs: [Vector], tolerating f: Int, in context: AggregationContext, updating memory: inout RuleMemory
  )
    -> Aggregate
  {
    guard let senders = context.senders else { return aggregate(inputs, tolerating: f, in: context) }
    return memory.withState { (state: inout State) in
      if f == 0 {
        state.record([], of: [], Weights())
        return mda.aggregate(inputs, tolerating: f, in: context)
      }
      let updated = state.storage(for: senders, length: commonLength(of: inputs))
      let histories = senders.map { state.histories[$0] }
      let result = evaluate(inputs, after: histories, tolerating: f, in: context, writing: updated)
      state.record(updated, of: senders, result.weights)
      return result.aggregate
    }
  }

  /// The u_i and the v_i of one aggregation.
  struct Weights {
    var ofInputs: [Float] = []
    var ofDeviations: [Double] = []
  }

  /// Evaluates the formula for f > 0.
  ///
  /// - Parameters:
  ///   - given: the e_i and q_i. Nil stands for a new sender.
  ///   - updated: the vectors that get the new e_i and q_i, which may be the given ones. Empty if these are not needed.
  private func evaluate(
    _ inputs: [Vector], after given: [SenderHistory?], tolerating f: Int, in context: AggregationContext,
    writing updated: [SenderHistory]
  ) -> (aggregate: Aggregate, weights: Weights) {
    requireCondition(inputs: inputs.count, tolerating: f)
    precondition(given.count == inputs.count, "\(inputs.count) inputs need as many senders")
    let length = commonLength(of: inputs + given.compactMap { $0?.deviation })
    let empty = given.contains { $0 == nil } ? SenderHistory(emptyOf: length) : nil
    let histories = given.compactMap { $0 ?? empty }

    let distances = context.squaredDistances(between: inputs)
    let selected = DiameterSearch(distances: distances, excluding: f).subset()
    let deviationWeights = context.squaredDistances(between: histories.map(\.deviation)).guardWeights(tolerating: f)
    let total = deviationWeights.reduce(0, +)
    let step = GuardedStep(
      inputs: inputs, histories: histories, f: f, present: distances.guardFit(tolerating: f),
      shares: deviationWeights.map { Float($0 / total) }, weight: Float(weight), decay: Float(decay), context: context)
    let result = step.result(averaging: selected, writing: updated)
    let used = inputs.count > 3 * f ? selected : Array(inputs.indices)
    let weights = Weights(ofInputs: result.weights, ofDeviations: deviationWeights)
    return (Aggregate(vector: result.vector, selected: used), weights)
  }
}
