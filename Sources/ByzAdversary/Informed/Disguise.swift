import ByzAggregation
import ByzNumerics

/// An attack on the memory of `GuardedMinimumDiameterAveraging`.
///
/// That rule undoes the shift of a step in later ones. What remains is the weighted mean of the lasting deviations. So
/// the attackers steer their own deviations to the place that moves this mean furthest. Each pushes mostly in its own
/// share of the coordinates, so that they look like independent honest workers, and keep their weights.
struct Disguise {
  let attackers: Int
  /// The rule's f.
  let byzantine: Int
  let direction: Vector

  /// The share of the way to its goal that a deviation should go in one step.
  private static let pace: Float = 0.2
  /// The limit of a goal's shape in each coordinate, in standard deviations. The rule clamps what is further out.
  private static let reach: Float = 2
  /// The lengths that are tried, in root mean square distances of the honest vectors from their mean.
  private static let lengths = Array(sequence(first: 0.5) { $0 < 3 ? $0 * 1.1 : nil })

  /// A vector for each attacker; nil if the honest deviations are all equal, or too large to compute with.
  ///
  /// - Parameters:
  ///   - honest: the other inputs of the rule.
  ///   - mean: their mean.
  ///   - deviations: the lasting deviations of these, and then of the attackers.
  func forgeries(among honest: [Vector], mean: Vector, deviations: [Vector]) -> [Vector]? {
    let others = Array(deviations.prefix(honest.count))
    let (center, spread) = LittleIsEnough.moments(of: others)
    guard center.isFinite, spread.isFinite, spread.norm > 0 else { return nil }
    let shape = direction.resized(to: spread.norm).combined(with: spread) {
      max(-Self.reach * $1, min($0, Self.reach * $1))
    }
    let parts = split(shape, among: deviations.count)
    let length = strongestFactor(of: parts, beside: others, atMost: .infinity)
    let steps = zip(parts, deviations.suffix(attackers)).map { part, own in
      center.adding(length, times: part).adding(-1, times: own)
    }
    guard steps.allSatisfy(\.isFinite) else { return nil }
    let factor = strongestFactor(of: steps, beside: honest, atMost: Self.pace)
    return steps.map { mean.adding(factor, times: $0) }
  }

  /// A vector for each attacker. Their mean is `shape`, and they are orthogonal as seen from the mean of all `inputs`.
  private func split(_ shape: Vector, among inputs: Int) -> [Vector] {
    let shared = Float(attackers) / Float(inputs)
    let own = shared + (1 - shared) * Float(attackers)
    return (0..<attackers).map { attacker in
      Vector(uninitialized: shape.count) { part in
        shape.withUnsafeBufferPointer { shape in
          for index in shape.indices { part[index] = shared * shape[index] }
          for index in stride(from: attacker, to: shape.count, by: attackers) { part[index] = own * shape[index] }
        }
      }
    }
  }

  /// The x for which the vectors mean(`honest`) + x `offsets` move the rule's weighted mean furthest along them.
  private func strongestFactor(of offsets: [Vector], beside honest: [Vector], atMost limit: Float) -> Float {
    let short = Target.embedded(honest + offsets)
    let (honest, offsets) = (Array(short.prefix(honest.count)), Array(short.suffix(attackers)))
    let (mean, spread) = LittleIsEnough.moments(of: honest)
    let common = Forgery.mean(of: offsets)
    guard common.norm > 0, spread.isFinite else { return 0 }
    func shift(by factor: Float) -> Double {
      let all = honest + offsets.map { mean.adding(factor, times: $0) }
      guard all.allSatisfy(\.isFinite) else { return -.infinity }
      let weights = DistanceMatrix(squaredBetween: all).guardWeights(tolerating: byzantine)
      return zip(weights, all).reduce(0) { $0 + $1.0 * $1.1.dot(common) } / weights.reduce(0, +)
    }
    let factors = Self.lengths.map { min(limit, Float($0 * spread.norm / common.norm)) }
    return factors.map { ($0, shift(by: $0)) }.max { $0.1 < $1.1 }?.0 ?? 0
  }
}
