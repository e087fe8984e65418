import ByzNumerics

/// Guarded MDA: a mean of the inputs near the result of ``MinimumDiameterAveraging``, weighted by how much their
/// senders have helped the others, corrected by what each has sent over time, and kept near honest values.
///
///     y    = c_1 x_1 + ... + c_n x_n + w (v_1 e_1 + ... + v_n e_n) / (v_1 + ... + v_n)
///     b    = Clamp(y; x_1, ..., x_n)
///     b'   = Clamp(y; y + s_1 (x_1 - y), ..., y + s_n (x_n - y))
///     q_i <- the running mean of (x_i - b)^2, in each coordinate
///     a    = b + Allow(b' + 0.3 (y - b') - b; q_1, ..., q_n)
///     e_i <- rho e_i + u_i (x_i - a)
///
/// In a *gather*, servers exchange their models and move to the median. After one that has moved this server's model
/// from theta to theta':
///
///     e_i <- e_i + 0.97 mean(u_i) (theta' - theta) / eta
///
/// MDA alone drops f honest inputs in every step, and with few unequal senders always the same ones. So it only finds
/// the center, and the weights c_i let every input near that count (`ReweightedCenter`).
///
/// Distances do not show whether an input does harm. The *standing* s_i does: it is 1, unless the next gradients of the
/// other senders show that sender i's vectors have helped them far less than is usual (`Standing`). It multiplies each
/// of the sender's weights c_i, v_i and u_i, and in b' it draws the sender's input towards y.
///
/// Attackers can repeat a small shift in every step. The *lasting deviation* e_i sums up how sender i differs from the
/// aggregates. Honest noise cancels in that sum, and a repeated shift does not: it appears in the deviations of all
/// honest senders, so that their mean points against it. The weight v_i is low for a deviation that is far from the
/// others, or has the direction of another (`DistanceMatrix.guardWeights`). So to count, the attackers' deviations must
/// look like those of independent honest senders.
///
/// Clamp holds each coordinate between the (f + 1)-th smallest and the (f + 1)-th largest input. That stops attacks on
/// few coordinates, which distances do not show. But it also discards what at most f senders change in a step, such as
/// the rows of an embedding, or the gradient of a rare class.
///
/// So the result may leave the clamp a little. The root of q_i is sender i's *usual distance*. Allow limits each
/// coordinate to the (f + 1)-th largest usual distance in that coordinate. Then it shortens each tensor to 0.3 of the
/// (f + 1)-th largest usual distance in that tensor. A coordinate thus moves if f + 1 senders have changed it lately,
/// and what is not allowed in one step stays in the deviations for the next. These limits refer to b, and not to b':
/// otherwise one honest sender with a low standing would open the clamp to the attackers.
///
/// The u_i keep attackers from changing their deviations abruptly:
///
///     u_i = s_i min(1, U / Q_i) max(p_i, 1 - r^2 / U)
///
/// Q_i is the sum of q_i, and U the (f + 1)-th largest Q_i. The p_i are the `guardWeights` of this step's inputs, and r
/// is the (f + 1)-th largest distance from their center. So an input that stands out in its step counts little, unless
/// most inputs are far closer together than usual. That is so with a rare class: each sender is far away in the few
/// steps in which it meets one. Without the p_i, `lock-out` does more harm under label skew.
///
/// Without the gather's term, attackers could shift three of five servers, and let the other two correct an earlier
/// shift. The median would keep the shift and drop the correction, in every gather. So the move counts as the
/// aggregates that would have caused it. It enters a deviation with the sender's mean weight, as their correction
/// leaves it. With a larger factor, a server would move back further after each gather.
///
/// A run of fewer than 50 steps keeps no e_i and q_i: the e_i are zero, and the usual distances are the present ones.
/// Deviations need dozens of steps to act, and such runs tend to have the largest models.
///
/// - x_i, e_i, q_i: vectors of d elements, like the result a. e_i is zero at first. In q_i, each of the sender's steps
///   has 0.98 of the weight of its next. An aggregation without sender i changes neither.
/// - mean(u_i): over the aggregations since the previous gather, with 0 for those without sender i.
/// - eta: the learning rate of the gather's step. With momentum at the server, gathers change no deviation.
/// - w, rho: the parameters `weight` and `decay`.
/// - Condition: that of MDA.
/// - Special case: the average for f = 0.
/// - Weights: the c_i, divided by the largest, but the s_i for n <= 3f. The clamp then leaves so few values that even
///   far inputs steer it.
/// - Rounding: weights, lengths and inner products are f64, and so are the sums for y and for the argument of Allow,
///   which are rounded once. All other operations are f32. q_i is stored as bfloat16, rounded towards zero. An e_i or
///   q_i that overflows is the largest finite number.
/// - Complexity: that of MDA, of three times as many inner products again, and of two or three medians. The memory
///   takes 1.5 n vectors, and refers to the previous inputs. Nesterov's momentum needs n more.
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

  /// The minimum number of steps of a run that keeps the e_i and q_i.
  private static let minStepsWithHistories = 50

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

  /// Unless the run is short, a vector for each sender's lasting deviation, and half of one for its usual distances.
  /// Checkpoints omit these.
  public var memorySize: RuleMemory.Size? {
    var size = RuleMemory.Size(vectorsPerSender: 1.5)
    size.minSteps = Self.minStepsWithHistories
    size.recoversGradients = true
    return size
  }

  /// The weighted mean of the inputs. The clamp acts on single coordinates, so it does not commute with rotations.
  public var isotropicPart: (any AggregationRule)? { ReweightedCenter() }

  /// Checks n >= 2f + 1 and f <= 64, and returns the reason if that fails, or else nil.
  public func violation(inputs count: Int, tolerating f: Int) -> String? {
    mda.violation(inputs: count, tolerating: f).map { Self.name + $0.dropFirst(mda.name.count) }
  }

  /// With h = n - f, the root of kappa is sqrt(h - 1) for the clamp, plus 0.3 sqrt(2h) for the allowance. Lambda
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
    // 4. The (f + 1)-th largest usual distance is at most an honest worker's. So z has a length of at most 0.3 sqrt(2h
    //    W_t) in tensor t, and |z| <= 0.3 sqrt(2h W).
    //
    // Neither b nor the limit of z depends on where y is, so this holds whatever the weights and standings are.
    //
    // Together, |F - m| <= sqrt((h - 1) V) + 0.3 sqrt(2h W), whatever attackers have sent in this step or before. If
    // the number of honest inputs varies, h in the second term is its maximum.
    //
    // This kappa therefore holds with the larger of V and W in place of V. So does lambda, with D^2 at least 2h W
    // / (h - 1). In a short run, in a server's first step, and after a restart, W is V. After the honest inputs have
    // come closer together, W follows with a half-life of 34 steps.
    //
    // For 7 inputs with f = 2, kappa is 8.7, and MDA's is 4.3. For a small f among many inputs, the bound is much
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
    var memory = context.senders == nil ? RuleMemory() : memory
    return memory.withState(length: commonLength(of: inputs)) { (state: inout State) in
      evaluate(inputs, tolerating: f, in: context, after: &state, writing: []).aggregate
    }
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
    let length = commonLength(of: inputs)
    return memory.withState(length: length) { (state: inout State) in
      let updated = f > 0 && Self.keepsHistories(in: context) ? state.storage(for: senders, length: length) : []
      let result = evaluate(inputs, tolerating: f, in: context, after: &state, writing: updated)
      state.record(updated, of: senders, weights: result.entering)
      state.previous = f > 0 ? state.previous.followed(by: inputs, of: senders, f: f, in: context) : PreviousInputs()
      return result.aggregate
    }
  }

  private static func keepsHistories(in context: AggregationContext) -> Bool {
    (context.run?.steps ?? .max) >= minStepsWithHistories
  }

  /// Updates the standing in `state`, evaluates the formula, and also returns the u_i.
  ///
  /// - Parameter updated: the vectors that get the new e_i and q_i, which may be those in `state`. Empty if these are
  ///   not needed.
  private func evaluate(
    _ inputs: [Vector], tolerating f: Int, in context: AggregationContext, after state: inout State,
    writing updated: [SenderHistory]
  ) -> (aggregate: Aggregate, entering: [Float]) {
    if f == 0 { return (mda.aggregate(inputs, tolerating: f, in: context), []) }
    requireCondition(inputs: inputs.count, tolerating: f)
    let senders = context.senders ?? Array(inputs.indices)
    precondition(senders.count == inputs.count, "\(inputs.count) inputs need as many senders")
    state.previous.submit(to: &state.standing, inputs, of: senders, f: f, in: context)
    let standings = state.standing.weights(of: senders, tolerating: f)
    let (fit, weights) = ReweightedCenter.fit(inputs, standings: standings, tolerating: f, in: context)

    var histories: [SenderHistory] = []
    var corrections: [Double] = []
    let known = senders.map { state.histories[$0] }
    if !updated.isEmpty || known.contains(where: { $0 != nil }) {
      let empty = known.contains { $0 == nil } ? SenderHistory(emptyOf: commonLength(of: inputs)) : nil
      histories = known.compactMap { $0 ?? empty }
      let distances = context.squaredDistances(between: histories.map(\.deviation))
      let shares = zip(standings, distances.guardFit(tolerating: f, standings: standings).weights).map(*)
      let total = shares.reduce(0, +)
      corrections = shares.map { weight * $0 / total }
    }
    let step = GuardedStep(
      inputs: inputs, histories: histories, f: f, present: fit, standings: standings, factors: weights + corrections,
      decay: Float(decay), context: context)
    let result = step.result(writing: updated)
    let influences = inputs.count > 3 * f ? weights : standings
    return (Aggregate(vector: result.vector, weighting: influences, standings: standings), result.weights)
  }
}
