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
  package var value: Double? { sum.flatMap { Self.ratio(count: count, squares: squares, normOfSum: $0.norm) } }

  private static func ratio(count: Int, squares: Double, normOfSum norm: Double) -> Double? {
    // For n vectors with the mean m, the variance is the mean of their squared norms minus |m|^2.
    guard norm > 0, norm.isFinite else { return nil }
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
    let distances = norms(over: [aggregate] + inputs) { chunks in chunks[1...].map { $0.distance(to: chunks[0]) } }
    let byDistance = inputs.indices.sorted { distances[$0] < distances[$1] }
    let closest = byDistance.prefix(inputs.count - f).map { inputs[$0] }
    guard !closest.isEmpty else { return nil }
    let all = norms(over: closest) { chunks in
      let sum = chunks[1...].reduce(chunks[0]) { $0.adding(1, times: $1) }
      return [sum.norm] + chunks.map(\.norm)
    }
    return ratio(count: closest.count, squares: all[1...].reduce(0) { $0 + $1 * $1 }, normOfSum: all[0])
  }
}
