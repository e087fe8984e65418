import ByzNumerics
import CKernels

/// Guarded MDA: the result of ``MinimumDiameterAveraging``, corrected by what each sender has sent over time, and
/// clamped between honest values.
///
///     m    = MDA(x_1, ..., x_n)
///     l, h = the (f + 1)-th smallest and largest x_i, in each coordinate
///     z_i  = x_i, clamped between l - 3 (h - l) and h + 3 (h - l)
///     t    = TrimmedMean(z_1 + w e_1, ..., z_n + w e_n)
///     a    = m + gamma (t - m), clamped between l and h
///     e_i <- z_i + rho e_i - a
///
/// MDA bounds the attackers' shift in one step, but they can repeat it in every step. The lasting deviation e_i sums up
/// how sender i differs from the aggregates. Honest noise cancels in that sum, and a repeated shift does not: it
/// appears in the deviations of all honest senders, so that t points against it. Whatever attackers do to their own
/// deviations, the trimmed mean stays between honest ones. With x_i in place of z_i, they could move it from one end of
/// that range to the other in every step. The clamp of a stops attacks on few coordinates.
///
/// - x_i, e_i: vectors of d elements, like the result a. A deviation is zero at first (``Round/deviations``).
/// - gamma, w, rho: the parameters `gain`, `weight` and `decay`.
/// - Condition: that of MDA. Then every coordinate of a is between honest values, whatever the deviations are.
/// - Special cases: the average for f = 0, and the median for n = 2f + 1.
/// - Rounding: m and t as in their rules; all other operations are f32. Sums that overflow are the largest float.
/// - Complexity: that of MDA and of two trimmed means. The deviations take n vectors.
/// - Example: 0, 1, 2, 9 with f = 1, gamma = 0.5 and no deviations give m = 1, t = 1.5 and a = 1.25.
/// - References: Allen-Zhu et al., "Byzantine-Resilient Non-Convex Stochastic Gradient Descent", ICLR 2021, also
///   compare the workers' sums over time, to exclude workers.
public struct GuardedMinimumDiameterAveraging: AggregationRule {
  /// The rule's name in a topology.
  public static let name = "guarded-mda"
  public static let defaultGain = 0.5
  public static let defaultWeight = 0.2
  public static let defaultDecay = 0.998

  /// How far z_i may be outside of l and h, in multiples of their distance.
  package static let margin: Float = 3

  private let mda = MinimumDiameterAveraging()
  private let gain, weight, decay: Double

  /// The rule with gamma = `gain` above 0, w = `weight` and rho = `decay`, all from 0 to 1.
  public init(gain: Double = defaultGain, weight: Double = defaultWeight, decay: Double = defaultDecay) {
    precondition(gain > 0 && [gain, weight, decay].allSatisfy { 0...1 ~= $0 }, "parameters must be from 0 to 1")
    (self.gain, self.weight, self.decay) = (gain, weight, decay)
  }

  public var specification: AggregationSpecification {
    var parameters: [String: Double] = [:]
    if gain != Self.defaultGain { parameters["gain"] = gain }
    if weight != Self.defaultWeight { parameters["weight"] = weight }
    if decay != Self.defaultDecay { parameters["decay"] = decay }
    return AggregationSpecification(Self.name, parameters)
  }

  public var hasMemory: Bool { true }

  public var isotropicPart: (any AggregationRule)? { mda }

  public func violation(inputs count: Int, tolerating f: Int) -> String? {
    mda.violation(inputs: count, tolerating: f).map { Self.name + $0.dropFirst(mda.name.count) }
  }

  public func guarantee(inputs count: Int, tolerating f: Int, dimension: Int) -> Guarantee {
    if f == 0 { return .ofPlainAverage }
    // The result is within the range of any n - f inputs, and none of h numbers is more than sqrt(h - 1) standard
    // deviations from their mean.
    return .derived(
      inputs: count, tolerating: f, kappa: Double(count - f - 1),
      remark: "every coordinate is between honest values, whatever a server remembers")
  }

  public func aggregate(_ inputs: [Vector], tolerating f: Int, in round: Round) -> Aggregate {
    let center = mda.aggregate(inputs, tolerating: f, in: round)
    if f == 0 { return center }
    let deviations = round.deviations.isEmpty ? inputs.map { _ in nil } : round.deviations
    precondition(deviations.count == inputs.count, "\(inputs.count) inputs need as many deviations")
    let length = commonLength(of: inputs + deviations.compactMap(\.self))
    func newVector() -> Vector { Vector(uninitialized: length) { _ in } }
    let result = newVector()
    let updated = round.isTrial ? [] : deviations.map { (round.ownsDeviations ? $0 : nil) ?? newVector() }
    let network = SelectionNetwork(for: .middle, dropping: f, of: inputs.count)
    let vectors = inputs + zip(inputs, deviations).map { $1 ?? $0 } + [center.vector]
    Vector.overwrite([result] + updated) { outputs in
      // Threads write to disjoint chunks.
      nonisolated(unsafe) let outputs = outputs
      CoordinateChunks.forEach(of: length, threads: round.threads) { _, chunk in
        withElements(of: vectors, in: chunk) { rows in
          var rows = rows
          for index in deviations.indices where deviations[index] == nil { rows[inputs.count + index] = nil }
          correct(rows, length: chunk.count, dropping: f, by: network, to: outputs.map { $0 + chunk.lowerBound })
        }
      }
    }
    return Aggregate(vector: result, selected: center.selected, deviations: updated)
  }

  /// Computes some coordinates of a and of the new e_i, while their inputs are in the cache.
  ///
  /// - Parameters:
  ///   - rows: the x_i, then the e_i or nil, then m.
  ///   - outputs: a, then any new e_i, which may replace the old ones.
  private func correct(
    _ rows: [UnsafePointer<Float>?], length: Int, dropping f: Int, by network: SelectionNetwork,
    to outputs: [UnsafeMutablePointer<Float>]
  ) {
    let count = rows.count / 2
    let limits = UnsafeMutablePointer<Float>.allocate(capacity: 2 * length)
    defer { limits.deallocate() }
    rows.withUnsafeBufferPointer { rows in
      network.withNetwork(extraBlocks: count) { network, scratch in
        let arguments = byz_guard(
          rows: rows.baseAddress, deviations: rows.baseAddress.map { $0 + count }, center: rows[2 * count],
          count: count, dropped: f, weight: Float(weight), gain: Float(gain), margin: Self.margin, network: network)
        let guarded = byz_guarded(result: outputs[0], floor: limits, ceiling: limits + length)
        byz_guard_center(byz_best_instructions(), arguments, length, scratch, guarded)
      }
    }
    for (index, output) in outputs.dropFirst().enumerated() {
      let update = byz_deviation_update(
        row: rows[index], deviation: rows[count + index], aggregate: outputs[0], floor: limits,
        ceiling: limits + length, decay: Float(decay))
      byz_update_deviation(byz_best_instructions(), update, length, output)
    }
  }
}
