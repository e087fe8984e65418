/// The outliers filter rejects a pulled model that is further from the expected one than honest servers can have moved
/// since the last gather.
///
/// A model theta of step t passes if
///
///     |theta' - theta| < eta_s |g_s| ( (3 T + 2) (n_w - f_w) / (4 f_w) + 2 ((t - 1) mod T) )
///
/// where theta' = theta_(t-1) - eta_(t-1) m_(t-1), s is the step right after the last gather, and g_s is the worker's
/// gradient at step s. If f_w = 0, the first term uses f_w = 1.
///
/// Source: El-Mhamdi et al., PODC 2020 (arXiv 1905.03853), the synchronous algorithm. The bound is loose: with T = 10,
/// n_w = 7 and f_w = 2 a model may be 20 to 38 steps off.
package struct OutliersFilter: Sendable {
  /// n_w.
  let workers: Int
  /// f_w.
  let byzantine: Int
  /// T.
  let gatherEvery: Int
  /// eta_s |g_s| for the last step s right after a gather; nil before the first such step.
  var reference: Double?

  /// The distance from the expected model at which the filter rejects a model of `step`; infinity without a reference.
  func bound(at step: Int) -> Double { reference.map { $0 * steps(at: step) } ?? .infinity }

  /// The bound, divided by the length of the update right after the last gather.
  package func steps(at step: Int) -> Double {
    let f = Double(max(byzantine, 1))
    let spread = Double(3 * gatherEvery + 2) * (Double(workers) - f) / (4 * f)
    return spread + 2 * Double(max(step - 1, 0) % gatherEvery)
  }

  /// Checks a model at `distance` from the expected one; nil if it passes.
  func rejection(distance: Double, at step: Int) -> (value: Double, bound: Double)? {
    let bound = bound(at: step)
    return distance < bound ? nil : (distance, bound)
  }
}

extension OutliersFilter {
  /// The filter of a worker that has no reference yet.
  package init(_ configuration: ProtocolConfiguration) {
    let workers = configuration.quorums.workers
    self.init(workers: workers.count, byzantine: workers.byzantine, gatherEvery: configuration.training.gatherEvery)
  }
}
