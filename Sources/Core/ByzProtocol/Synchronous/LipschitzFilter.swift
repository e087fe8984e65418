/// The Lipschitz filter rejects a pulled model if the gradient changes faster than usual between the worker's previous
/// model and this one.
///
/// Let g be the gradient at the model of step t, g_(t-1) that at the previous model theta_(t-1), and theta' =
/// theta_(t-1) - eta_(t-1) m_(t-1) the model that the worker expects. Then
///
///     k = |g - g_(t-1)| / |theta' - theta_(t-1)| = |g - g_(t-1)| / (eta_(t-1) |m_(t-1)|)
///
/// must not exceed the (n_ps - f_ps) / n_ps quantile of the recent k.
///
/// - Rejected models count, too. Otherwise the quantile would decrease until no model passes.
/// - A model that is rejected without a gradient counts as k = infinity.
/// - A model passes if there is no recent k, if the denominator is zero, or if f_ps = 0.
///
/// So about f_ps / n_ps of all models are rejected. These are honest models only if Byzantine servers do not send worse
/// ones.
///
/// Source: El-Mhamdi et al., PODC 2020 (arXiv 1905.03853), the synchronous algorithm. The window and the special cases
/// are this project's.
struct LipschitzFilter: Sendable {
  static let window = 50

  /// n_ps.
  let servers: Int
  /// f_ps.
  let byzantine: Int
  private(set) var recent: [Double] = []

  /// k = `gradientChange` / `modelChange`; nil if the denominator is zero or k is not finite.
  static func coefficient(gradientChange: Double, modelChange: Double) -> Double? {
    let coefficient = gradientChange / modelChange
    return modelChange > 0 && coefficient.isFinite ? coefficient : nil
  }

  /// The largest k that passes: the ceil(m (n_ps - f_ps) / n_ps)th smallest of m recent ones.
  var bound: Double {
    guard !recent.isEmpty, byzantine > 0 else { return .infinity }
    let rank = (recent.count * (servers - byzantine) + servers - 1) / servers
    return recent.sorted()[max(rank, 1) - 1]
  }

  /// Checks a coefficient k, and adds it to the recent ones; nil if the model passes.
  mutating func rejection(of coefficient: Double?) -> (value: Double, bound: Double)? {
    guard let coefficient else { return nil }
    let bound = bound
    note(coefficient)
    return coefficient > bound ? (coefficient, bound) : nil
  }

  mutating func note(_ coefficient: Double?) {
    guard let coefficient else { return }
    recent.append(coefficient)
    if recent.count > Self.window { recent.removeFirst() }
  }
}
