import ByzNumerics

/// The ratio of vectors' standard deviation to the norm of their mean. The standard deviation is the root of the mean
/// squared distance from the mean. Vectors are added one at a time and not stored.
///
/// `Guarantee.varianceToNorm(of:arriving:)` is the bound for honest workers' momentums.
package struct VarianceToNorm: Sendable {
  private var count = 0
  private var sum: Vector?
  private var squares = 0.0

  package init() {}

  /// - Parameter vector: as long as the previous ones.
  package mutating func add(_ vector: Vector) {
    sum = sum?.adding(1, times: vector) ?? vector
    squares += vector.norm * vector.norm
    count += 1
  }

  /// Nil if there are no vectors, or their mean is zero.
  package var value: Double? {
    // For n vectors with the mean m, the variance is the mean of their squared norms minus |m|^2.
    guard let norm = sum?.norm, norm > 0, norm.isFinite else { return nil }
    return max(0, Double(count) * squares / (norm * norm) - 1).squareRoot()
  }

  /// Estimates the ratio for the honest vectors, without knowing which are honest, from the n - f inputs closest to
  /// `aggregate`. Attackers that send vectors close to honest ones make it too small.
  ///
  /// - Parameters:
  ///   - inputs: vectors of one length.
  ///   - f: how many of them can be Byzantine, fewer than there are.
  ///   - aggregate: the aggregate of `inputs`.
  package static func estimate(of inputs: [Vector], tolerating f: Int, around aggregate: Vector) -> Double? {
    let distances = inputs.map { $0.distance(to: aggregate) }
    let byDistance = inputs.indices.sorted { distances[$0] < distances[$1] }
    var estimate = Self()
    for index in byDistance.prefix(inputs.count - f) { estimate.add(inputs[index]) }
    return estimate.value
  }
}
