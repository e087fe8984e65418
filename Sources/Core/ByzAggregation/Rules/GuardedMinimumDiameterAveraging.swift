import ByzNumerics
import CKernels

/// Guarded MDA: the result of ``MinimumDiameterAveraging``, corrected by what each sender has sent over time, and
/// clamped between honest values.
///
///     m    = MDA(x_1, ..., x_n)
///     c    = Clamp((v_1 e_1 + ... + v_n e_n) / (v_1 + ... + v_n); e_1, ..., e_n)
///     a    = Clamp(m + w c; x_1, ..., x_n)
///     e_i <- rho e_i + u_i (x_i - a)
///
/// In a *gather*, servers exchange their models and move to the median. After one that has moved this server's model
/// from theta to theta':
///
///     e_i <- e_i + 0.97 mean(u_i) (theta' - theta) / eta
///
/// Clamp holds each coordinate between the (f + 1)-th smallest and the (f + 1)-th largest value of the vectors after
/// the semicolon. The weights u_i of the x_i and v_i of the e_i are at most 1. They are low for a vector that is far
/// from the others, or that deviates in the same direction as another (`DistanceMatrix.guardWeights`).
///
/// MDA bounds the attackers' shift in one step, but they can repeat it in every step. The lasting deviation e_i sums up
/// how sender i differs from the aggregates. Honest noise cancels in that sum, and a repeated shift does not: it
/// appears in the deviations of all honest senders, so that c points against it. To count in c, the attackers' own
/// deviations must look like those of independent honest senders. The u_i keep them from changing those abruptly. The
/// two clamps stop attacks on few coordinates, which distances do not show.
///
/// Without the gather's term, attackers could shift three of five servers, and let the other two correct an earlier
/// shift. The median would keep the shift and drop the correction, in every gather. So the move counts as the
/// aggregates that would have caused it. It enters a deviation with the sender's mean weight, as their correction
/// leaves it. With a larger factor, a server would move back further after each gather.
///
/// - x_i, e_i: vectors of d elements, like the result a. A deviation is zero at first, and an aggregation without its
///   sender does not change it.
/// - mean(u_i): over the aggregations since the previous gather, with 0 for those without sender i.
/// - eta: the learning rate of the gather's step. With momentum at the server, gathers change no deviation.
/// - w, rho: the parameters `weight` and `decay`.
/// - Condition: that of MDA. Then every coordinate of a is between honest values, whatever the deviations are.
/// - Special cases: the average for f = 0, and the median for n = 2f + 1.
/// - Selected: those of MDA, but all inputs for n <= 3f. The clamp then leaves so few values that the others steer it.
/// - Rounding: m as in its rule, and the weights are computed in f64; all other operations are f32. A deviation that
///   overflows is the largest float.
/// - Complexity: that of MDA, of as many distances again, and of two medians. The deviations take n vectors.
/// - Example: 0, 1, 2, 9 with f = 1 give m = 1. Without deviations, a = 1. If all are 4, c = 4 and a = 1.4.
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

  /// One vector for each sender: its lasting deviation. Checkpoints omit these.
  public var memorySize: RuleMemory.Size? { RuleMemory.Size(vectorsPerSender: 1) }

  /// Plain ``MinimumDiameterAveraging``. The clamps act on single coordinates, so they do not commute with rotations.
  public var isotropicPart: (any AggregationRule)? { mda }

  /// Checks n >= 2f + 1 and f <= 64, and returns the reason if that fails, or else nil.
  public func violation(inputs count: Int, tolerating f: Int) -> String? {
    mda.violation(inputs: count, tolerating: f).map { Self.name + $0.dropFirst(mda.name.count) }
  }

  /// Kappa is n - f - 1, or 0 for f = 0, and lambda follows from it. The final clamp ensures this for any memory.
  ///
  /// The proof is in `Documentation/concepts/guarantees.md`, under "Guarded MDA".
  public func guarantee(inputs count: Int, tolerating f: Int, dimension: Int) -> Guarantee {
    if f == 0 { return .ofPlainAverage }
    // The result is within the range of any n - f inputs, and none of h numbers is more than sqrt(h - 1) standard
    // deviations from their mean.
    return .derived(
      inputs: count, tolerating: f, kappa: Double(count - f - 1),
      remark: "every coordinate is between honest values, whatever a server remembers")
  }

  /// Aggregates `inputs` as in the first round. All deviations are zero, so the result is that of MDA, clamped.
  ///
  /// - Precondition: the inputs are finite and equally long, and `violation(inputs:tolerating:)` is nil.
  public func aggregate(_ inputs: [Vector], tolerating f: Int, in context: AggregationContext) -> Aggregate {
    aggregate(inputs, tolerating: f, in: context, after: RuleMemory())
  }

  /// Aggregates `inputs` with the deviations in `memory`, without computing new ones.
  ///
  /// `context` needs one sender for each input. If its `senders` are nil, all deviations count as zero.
  ///
  /// - Precondition: the inputs are finite and equally long, and `violation(inputs:tolerating:)` is nil.
  public func aggregate(_ inputs: [Vector], tolerating f: Int, in context: AggregationContext, after memory: RuleMemory)
    -> Aggregate
  {
    if f == 0 { return mda.aggregate(inputs, tolerating: f, in: context) }
    let state = memory.state as? State
    let given = context.senders?.map { state?.deviations[$0] } ?? inputs.map { _ in nil }
    return evaluate(inputs, deviations: given, tolerating: f, in: context, writingDeviationsTo: []).aggregate
  }

  /// Aggregates `inputs` with the deviations in `memory`, and updates those of their senders.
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
      let given = senders.map { state.deviations[$0] }
      let result = evaluate(inputs, deviations: given, tolerating: f, in: context, writingDeviationsTo: updated)
      state.record(updated, of: senders, result.weights)
      return result.aggregate
    }
  }

  /// The u_i and the v_i of one aggregation.
  fileprivate struct Weights {
    var ofInputs: [Float] = []
    var ofDeviations: [Double] = []
  }

  /// Evaluates the formula for f > 0.
  ///
  /// - Parameters:
  ///   - given: the e_i. Nil stands for zeros.
  ///   - updated: the vectors that get the new e_i, which may be the given ones. Empty if these are not needed.
  private func evaluate(
    _ inputs: [Vector], deviations given: [Vector?], tolerating f: Int, in context: AggregationContext,
    writingDeviationsTo updated: [Vector]
  ) -> (aggregate: Aggregate, weights: Weights) {
    requireCondition(inputs: inputs.count, tolerating: f)
    precondition(given.count == inputs.count, "\(inputs.count) inputs need as many senders")
    let length = commonLength(of: inputs + given.compactMap(\.self))
    let zeros = given.contains { $0 == nil } ? Vector(repeating: 0, count: length) : nil
    let deviations = given.compactMap { $0 ?? zeros }

    let distances = context.squaredDistances(between: inputs)
    let selected = DiameterSearch(distances: distances, excluding: f).subset()
    let center = mean(of: selected.map { inputs[$0] }, threads: context.threads)
    let deviationWeights = context.squaredDistances(between: deviations).guardWeights(tolerating: f)
    let total = deviationWeights.reduce(0, +)
    let step = Step(
      network: SelectionNetwork(for: .middle, dropping: f, of: inputs.count), dropped: f,
      shares: deviationWeights.map { Float($0 / total) },
      weights: distances.guardWeights(tolerating: f).map(Float.init),
      weight: Float(weight), decay: Float(decay))

    let result = Vector(uninitialized: length) { _ in }
    let rows = inputs + deviations + [center]
    Vector.overwrite([result] + updated) { outputs in
      // Threads write to disjoint chunks.
      nonisolated(unsafe) let outputs = outputs
      CoordinateChunks.forEach(of: length, threads: context.threads) { _, chunk in
        for start in stride(from: chunk.lowerBound, to: chunk.upperBound, by: Step.length) {
          let part = start..<min(start + Step.length, chunk.upperBound)
          withElements(of: rows, in: part) {
            step.apply(to: $0, length: part.count, writing: outputs.map { $0 + start })
          }
        }
      }
    }
    let used = inputs.count > 3 * f ? selected : Array(inputs.indices)
    return (Aggregate(vector: result, selected: used), Weights(ofInputs: step.weights, ofDeviations: deviationWeights))
  }

  /// The arguments of the kernels that are the same for all coordinates of an aggregation.
  private struct Step {
    let network: SelectionNetwork
    let dropped: Int
    /// The v_i divided by their sum, and the u_i.
    let shares, weights: [Float]
    let weight, decay: Float

    /// The maximum number of coordinates in a call of `apply`. It reads this part of 2n + 1 vectors twice, so the parts
    /// must fit into the CPU cache.
    static let length = 4096

    /// Computes some coordinates of a and of the new e_i, while their inputs are in the cache.
    ///
    /// - Parameters:
    ///   - rows: the x_i, then the e_i, then m.
    ///   - outputs: a, then any new e_i, which may replace the old ones.
    func apply(to rows: [UnsafePointer<Float>?], length: Int, writing outputs: [UnsafeMutablePointer<Float>]) {
      let count = shares.count
      rows.withUnsafeBufferPointer { rows in
        shares.withUnsafeBufferPointer { shares in
          network.withNetwork { network, scratch in
            let arguments = byz_guard(
              rows: rows.baseAddress, deviations: rows.baseAddress.map { $0 + count }, center: rows[2 * count],
              shares: shares.baseAddress, count: count, dropped: dropped, weight: weight, network: network)
            byz_guard_center(byz_best_instructions(), arguments, length, scratch, outputs[0])
          }
        }
      }
      for (index, output) in outputs.dropFirst().enumerated() {
        let update = byz_deviation_update(
          row: rows[index], deviation: rows[count + index], aggregate: outputs[0], weight: weights[index], decay: decay)
        byz_update_deviation(byz_best_instructions(), update, length, output)
      }
    }
  }
}

// MARK: - Memory

extension GuardedMinimumDiameterAveraging {
  /// The lasting deviations. Checkpoints omit them, since they take as much space as a model for each worker.
  package struct State: RuleState {
    /// The e_i by sender. All are finite.
    package private(set) var deviations: [Int: Vector] = [:]
    /// The v_i of the last aggregation.
    package private(set) var senderWeights: [Double] = []
    /// The number of aggregations since the last gather.
    private var aggregationCount = 0
    /// The sum of each sender's u_i since the last gather. Every sender here also has an entry in `deviations`.
    private var weightSums: [Int: Double] = [:]

    /// The share of a gather's move that a server undoes. Below 1, so that honest servers agree again in the end.
    private static let undoneShare = 0.97

    package init() {}

    /// The state with these deviations of the senders 0, 1, ... Nil stands for zeros.
    package init(deviations: [Vector?]) {
      for (sender, deviation) in deviations.enumerated() { self.deviations[sender] = deviation }
    }

    package var vectors: [Vector] { deviations.sorted { $0.key < $1.key }.map(\.value) }

    package var identity: [UInt64]? {
      deviations.sorted { $0.key < $1.key }.reduce(into: [UInt64(aggregationCount)]) { numbers, entry in
        numbers += [UInt64(entry.key), entry.value.identity, weightSums[entry.key, default: 0].bitPattern]
      }
    }

    package mutating func noteGather(_ move: GatherMove?) {
      defer {
        aggregationCount = 0
        weightSums = [:]
      }
      guard let move, !weightSums.isEmpty, move.start != move.end else { return }
      // One at a time, so that a large model needs space for only one more.
      for (sender, sum) in weightSums where sum > 0 {
        let factor = Self.undoneShare * sum / Double(aggregationCount) / move.rate
        deviations[sender] = deviations[sender].map {
          deviation($0, adding: factor, timesMoveFrom: move.start, to: move.end)
        }
      }
    }

    /// Vectors for the next deviations of `senders`: the present ones, unless something else refers to them, such as a
    /// copy of this state.
    fileprivate mutating func storage(for senders: [Int], length: Int) -> [Vector] {
      let areDistinct = Set(senders).count == senders.count
      return senders.map { sender in
        let isReusable = areDistinct && isKnownUniquelyReferenced(&deviations[sender])
        return (isReusable ? deviations[sender] : nil) ?? Vector(uninitialized: length) { _ in }
      }
    }

    /// Counts an aggregation, which has given `senders` the deviations `updated`.
    fileprivate mutating func record(_ updated: [Vector], of senders: [Int], _ weights: Weights) {
      for (index, sender) in senders.enumerated() {
        deviations[sender] = updated[index]
        weightSums[sender, default: 0] += Double(weights.ofInputs[index])
      }
      senderWeights = weights.ofDeviations
      aggregationCount += 1
    }
  }

  /// `deviation` + `factor` (`end` - `start`), which is finite as every deviation is.
  ///
  /// - Precondition: all vectors are finite and equally long, and `factor` is not negative.
  static func deviation(_ deviation: Vector, adding factor: Double, timesMoveFrom start: Vector, to end: Vector)
    -> Vector
  {
    let vectors = [end, deviation, start]
    let weight = min(Float(factor), .greatestFiniteMagnitude)
    return Vector(uninitialized: commonLength(of: vectors)) { result in
      nonisolated(unsafe) let result = result
      CoordinateChunks.forEach(of: result.count, threads: 1) { _, chunk in
        withElements(of: vectors, in: chunk) { rows in
          let update = byz_deviation_update(
            row: rows[0], deviation: rows[1], aggregate: rows[2], weight: weight, decay: 1)
          byz_update_deviation(
            byz_best_instructions(), update, chunk.count, result.baseAddress.map { $0 + chunk.lowerBound })
        }
      }
    }
  }
}

extension RuleMemory {
  /// The lasting deviations of `senders`; nil unless this is a memory of guarded MDA that has all of them.
  package func lastingDeviations(of senders: some Collection<Int>) -> [Vector]? {
    guard let state = state as? GuardedMinimumDiameterAveraging.State else { return nil }
    let known = senders.compactMap { state.deviations[$0] }
    return known.count == senders.count ? known : nil
  }
}
