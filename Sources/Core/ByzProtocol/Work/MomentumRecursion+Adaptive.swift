import ByzNumerics

/// Adam and Yogi, which divide each element of the momentum by the square root of its second moment.
extension MomentumRecursion {
  /// Updates the second moment, and returns the direction of the update of `step`.
  ///
  /// - Parameters:
  ///   - first: the momentum m, which already includes `gradient`.
  ///   - momentum: has an adaptive form.
  mutating func adapt(_ first: Vector, to gradient: Vector, at step: Int, by momentum: Momentum) -> Vector {
    let kept = Float(momentum.beta2)
    let added = Float(1 - momentum.beta2)
    let previous = secondMoment ?? Vector(repeating: 0, count: gradient.count)
    let updated =
      momentum.form == .adam
      ? Vector.elementwise(previous, gradient) { kept * $0 + added * ($1 * $1) }
      : Vector.elementwise(previous, gradient) { v, g in v + (v < g * g ? added : v > g * g ? -added : 0) * (g * g) }
    // The median of a gather can pair one server's m with the small v of a server that has just restarted. That would
    // give steps of any length, so v is raised to what m implies.
    let inverse = Float(1 / momentum.maxRatio)
    let second = Vector.elementwise(updated, first) { v, m in max(v, (inverse * m) * (inverse * m)) }
    secondMoment = second
    let tau = Float(momentum.tau)
    let correction = Float(momentum.biasCorrection(at: step))
    return Vector.elementwise(first, second) { m, v in correction * m / (v.squareRoot() + tau) }
  }
}

extension Momentum {
  /// A bound B on |m| / sqrt(v) that no sequence of gradients exceeds. It is 2.35 with the default coefficients.
  ///
  /// 1. For Adam, `ofSums` follows from the Cauchy-Schwarz inequality. So it does for Yogi while v grows.
  /// 2. Where Yogi's v does not grow, g^2 <= v, and the next v is at least beta_2 v. The next ratio is then at most
  ///    (beta B + 1 - beta) / sqrt(beta_2), and that is at most B if B >= `ofDecay`.
  var maxRatio: Double {
    let ofSums = (1 - coefficient) / ((1 - beta2) * (1 - coefficient * coefficient / beta2)).squareRoot()
    let ofDecay = (1 - coefficient) / (beta2.squareRoot() - coefficient)
    return max(ofSums, ofDecay)
  }

  /// The factor that makes up for both moments' start at zero. In its first round, Flower uses the exponent 2.
  fileprivate func biasCorrection(at step: Int) -> Double {
    form == .adam ? (1 - beta2.power(step + 2)).squareRoot() / (1 - coefficient.power(step + 2)) : 1
  }
}

extension Double {
  /// Not `pow`, whose last bit depends on the platform.
  fileprivate func power(_ exponent: Int) -> Double {
    exponent == 0 ? 1 : (self * self).power(exponent / 2) * (exponent.isMultiple(of: 2) ? 1 : self)
  }
}
