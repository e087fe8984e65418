import ByzAggregation
import ByzNumerics

/// An attack on the memory of `GuardedMinimumDiameterAveraging`.
///
/// That rule remembers a lasting deviation for each worker: a decaying sum of the differences between the worker's
/// momentums and the aggregates. It uses them to undo the shift of a step in later steps, so that only their weighted
/// mean remains. The attackers therefore steer their own deviations to the point that moves this mean furthest. Each
/// pushes mostly in its own share of the coordinates. They then look like independent honest workers, and the rule does
/// not lower their weights.
struct Disguise {
  /// The values of the parameter `disguise`.
  enum Kind: Double {
    /// Attackers search for the strongest single step.
    case off = 0
    /// They steer their lasting deviations.
    case steering = 1
    /// They steer, and also keep each coordinate at or beyond the honest median in the direction of the attack.
    case ratchet = 2
    /// Like `ratchet`, along the rule's allowance: they also push where honest workers hardly differ, and match the
    /// largest usual distance of an honest worker, which makes the allowance as wide as they can.
    case allowance = 3
    /// Like `allowance`, but they send the honest mean in most steps, and spend the saved distance in one large step.
    case saving = 4

    var ratchets: Bool { rawValue >= Self.ratchet.rawValue }
    var usesAllowance: Bool { rawValue >= Self.allowance.rawValue }

    /// Whether attackers send the honest mean in `step`. A large step acts through the corrections that follow it, so
    /// the last one comes half a period before the end.
    func isQuiet(at step: Int, of steps: Int) -> Bool {
      let period = max(1, min(Disguise.savingPeriod, steps / 2))
      return self == .saving && (steps - 1 - step) % period != period / 2
    }
  }

  let kind: Kind
  let attackers: Int
  /// The rule's f.
  let byzantine: Int
  let direction: Vector
  let distanceCache: DistanceCache
  /// The target distance between the attackers' mean lasting deviation and the honest one, in standard deviations; nil
  /// to search for the best distance.
  ///
  /// A goal is for attacks that change the forgeries afterwards: the predicted memory lacks that change, so the search
  /// would overshoot. With a goal, coordinates in which `direction` is 0 are not steered, and are free for such
  /// changes.
  var goal: Double?

  /// The share of the way to its goal that a deviation should go in one step.
  private static let pace: Float = 0.2
  /// The limit of a goal's shape in each coordinate, in standard deviations, unless attackers use the allowance.
  private static let reach: Float = 2
  /// With `Kind.saving`, the number of steps from one push to the next, unless the run is short.
  private static let savingPeriod = 20
  /// With a `goal`, the longest step, in standard deviations of the honest momentums.
  private static let maxStep = 1.5
  /// The lengths that are tried, in root mean square distances of the honest vectors from their mean.
  private static let lengths = Array(sequence(first: 0.5) { $0 < 3 ? $0 * 1.1 : nil })

  /// A vector for each attacker; nil if the honest deviations are all equal, or too large to compute with.
  ///
  /// - Parameters:
  ///   - honest: the other inputs of the rule.
  ///   - moments: their mean and standard deviation.
  ///   - histories: those of the honest senders, and then of the attackers.
  func forgeries(among honest: [Vector], moments: Moments, histories: [SenderHistory]) -> [Vector]? {
    let deviations = histories.map(\.deviation)
    let others = Array(deviations.prefix(honest.count))
    let (center, spread) = LittleIsEnough.moments(of: others)
    guard center.isFinite, spread.norm > 0, spread.isFinite else { return nil }
    let scale = spread.norm / direction.norm
    let isLimited = !kind.usesAllowance
    let shape = Vector.elementwise(direction, spread) { direction, spread in
      let wanted = Float(Double(direction) * scale)
      return isLimited ? max(-Self.reach * spread, min(wanted, Self.reach * spread)) : wanted
    }
    let parts = split(shape, among: deviations.count)
    let length =
      goal.map { Float($0 * spread.norm / shape.norm) } ?? strongestFactor(of: parts, beside: others, atMost: .infinity)
    let steps = zip(parts, deviations.suffix(attackers)).map { part, own in
      let step = Vector.elementwise(center, part, own) { center, part, own in center + length * part - own }
      return goal == nil ? step : Vector.elementwise(step, direction) { $1 == 0 ? 0 : $0 }
    }
    guard steps.allSatisfy(\.norm.isFinite) else { return nil }
    if kind.usesAllowance {
      let widest = histories.prefix(honest.count).map(\.usualSquare).max() ?? 0
      return zip(steps, histories.suffix(attackers)).map { step, own in
        let factor = Float(own.distance(raisingUsualSquareTo: widest) / step.norm)
        return moments.mean.adding(Float.minimum(kind == .saving ? 1 : Self.pace, factor), times: step)
      }
    }
    let factor =
      goal == nil
      ? strongestFactor(of: steps, beside: honest, atMost: Self.pace)
      : Float.minimum(Self.pace, Float(Self.maxStep * moments.deviation.norm / steps[0].norm))
    return steps.map { moments.mean.adding(factor, times: $0) }
  }

  /// A vector for each attacker. Their mean is `shape`, and they are orthogonal as seen from the mean of all `inputs`.
  private func split(_ shape: Vector, among inputs: Int) -> [Vector] {
    let shared = Float(attackers) / Float(inputs)
    let own = shared + (1 - shared) * Float(attackers)
    return (0..<attackers).map { attacker in
      shape.scaled(repeating: (0..<attackers).map { $0 == attacker ? own : shared })
    }
  }

  /// The x for which the vectors mean(`honest`) + x `offsets` move the rule's weighted mean furthest along them.
  private func strongestFactor(of offsets: [Vector], beside honest: [Vector], atMost limit: Float) -> Float {
    let short = AttackedAggregation.embedded(honest + offsets, distanceCache)
    let honest = Array(short.prefix(honest.count))
    let offsets = Array(short.suffix(attackers))
    let (mean, spread) = LittleIsEnough.moments(of: honest)
    let common = Forgery.mean(of: offsets)
    guard common.norm > 0, spread.isFinite else { return 0 }
    func shift(by factor: Float) -> Double {
      let all = honest + offsets.map { mean.adding(factor, times: $0) }
      guard all.allSatisfy(\.isFinite) else { return -.infinity }
      let weights = DistanceMatrix(squaredBetween: all).guardWeights(tolerating: byzantine)
      return zip(weights, all).reduce(0) { $0 + $1.0 * $1.1.dot(common) } / weights.reduce(0, +)
    }
    let all = Self.lengths.map { Float($0 * spread.norm / common.norm) }
    let factors = all.filter { $0 < limit } + (all.allSatisfy { $0 < limit } ? [] : [limit])
    return factors.map { ($0, shift(by: $0)) }.max { $0.1 < $1.1 }?.0 ?? 0
  }
}
