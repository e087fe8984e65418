// Documentation/concepts/guarantees.md has the proofs of these formulas and of those in the rules.
extension Guarantee {
  /// Derives each coefficient from the other one, for n = `count` inputs with up to `f` Byzantine ones, and takes the
  /// smaller values.
  ///
  /// With h = n - f, D the diameter of a set of h vectors and V the mean of their squared distances from their mean:
  /// - V <= D^2 (h - 1) / (2 h), with equality for a regular simplex, so kappa gives lambda = sqrt(kappa (h - 1) / (2
  ///   h));
  /// - D^2 <= 2 h V, so lambda gives kappa = 2 h lambda^2.
  static func derived(
    inputs count: Int, tolerating f: Int, lambda: Double? = nil, kappa: Double? = nil, remark: String
  ) -> Guarantee {
    let h = Double(count - f)
    let fromKappa = kappa.map { ($0 * (h - 1) / (2 * h)).squareRoot() }
    let fromLambda = lambda.map { 2 * h * $0 * $0 }
    return Guarantee(
      lambda: [lambda, fromKappa].compactMap(\.self).min(), kappa: [kappa, fromLambda].compactMap(\.self).min(),
      remark: remark)
  }

  /// The guarantee of a rule that averages all inputs for f = 0.
  static let ofPlainAverage = Guarantee(lambda: 0, kappa: 0, remark: "with f = 0, it is the average of all inputs")

  /// The guarantee of averaging each coordinate's n - f values nearest to a centre. The centre is between honest values
  /// and has the coefficient `centreKappa` itself.
  static func ofNearest(inputs count: Int, tolerating f: Int, dimension: Int, centreKappa: Double) -> Guarantee {
    let h = Double(count - f)
    let byzantine = Double(f)
    let root = 1 + (byzantine * centreKappa / h).squareRoot()
    let factor = dimensionFactor(inputs: count, tolerating: f, dimension: dimension)
    return .derived(
      inputs: count, tolerating: f, lambda: 2 * byzantine / h * factor,
      kappa: 4 * byzantine / h * min(root * root, 1 + centreKappa),
      remark: "it averages n - f values of every coordinate")
  }

  /// The factor by which the coefficient lambda for one coordinate grows for d = `dimension` coordinates: min(sqrt(d),
  /// sqrt(n - f - 1)).
  ///
  /// The diameter D_k in coordinate k is at most D. D_k^2 is at most twice the sum of the squared deviations in
  /// coordinate k. Over all coordinates, these sums add up to h V <= D^2 (h - 1) / 2.
  static func dimensionFactor(inputs count: Int, tolerating f: Int, dimension: Int) -> Double {
    Double(min(dimension, max(1, count - f - 1))).squareRoot()
  }
}
