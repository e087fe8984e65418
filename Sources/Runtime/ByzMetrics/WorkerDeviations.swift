import ByzAggregation
import ByzNumerics
import ByzProtocol

/// How a worker's momentums compare with the coordinate-wise median of all momentums, over some steps.
///
/// A rule such as MDA leaves out f workers in every step, however alike all are. If the sites' data sets are small, it
/// is often the same ones. So how often a worker was left out does not show that it differs, and this does.
package struct Deviation: Codable, Equatable, Sendable {
  /// Its distance from the median, divided by the usual one: the median worker's, but at most the (n - 2f)-th smallest.
  package let distance: Double
  /// The cosine of its angle with the median, from -1 to 1. Steps count by the median's norm.
  package let cosine: Double

  package init(distance: Double, cosine: Double) {
    self.distance = distance
    self.cosine = cosine
  }

  /// The median of each number; nil without deviations.
  package init?(medianOf all: [Deviation]) {
    guard let distance = median(of: all.map(\.distance)), let cosine = median(of: all.map(\.cosine)) else { return nil }
    self.init(distance: distance, cosine: cosine)
  }

  /// Greater distances are recorded as this one. The usual distance can be 0.
  fileprivate static let maxDistance = 1e6

  package var isWithinBounds: Bool { 0...Self.maxDistance ~= distance && -1...1 ~= cosine }
}

/// Measures each worker's `Deviation` on a server's samples.
package struct WorkerDeviations {
  private struct Sums {
    var distance = 0.0
    var usualDistance = 0.0
    /// The median's component in the worker's direction.
    var projection = 0.0
    var medianNorm = 0.0
  }

  private var sums: [String: Sums] = [:]

  package init() {}

  /// - Parameter workers: the senders of the sample's inputs, ascending.
  package mutating func add(_ sample: AggregationSample, from workers: [NodeID]) {
    guard sample.tolerated > 0, sample.inputs.count == workers.count else { return }
    let all = norms(over: sample.inputs) { chunks in
      let median = coordinatewiseMedian(of: chunks)
      return [median.norm] + chunks.map { $0.distance(to: median) } + chunks.map(\.norm)
    }
    let medianNorm = all[0]
    let distances = Array(all[1...workers.count])
    let inputNorms = Array(all.suffix(workers.count))
    // The median distance may be that of f attackers, or of f honest workers whom these push out.
    let usualRank = max(0, min(distances.count / 2, distances.count - 2 * sample.tolerated - 1))
    let usualDistance = distances.sorted()[usualRank]
    for (index, worker) in workers.enumerated() {
      let norm = inputNorms[index]
      let distance = distances[index]
      // By the law of cosines. Its rounding errors can be large for an attacker's vector.
      let projection = (norm * norm + medianNorm * medianNorm - distance * distance) / (2 * norm)
      var own = sums["\(worker)"] ?? Sums()
      own.distance += distance
      own.usualDistance += usualDistance
      if projection.isFinite { own.projection += max(-medianNorm, min(projection, medianNorm)) }
      own.medianNorm += medianNorm
      sums["\(worker)"] = own
    }
  }

  /// By worker; empty without samples.
  package var means: [String: Deviation] {
    sums.mapValues { own in
      Deviation(
        distance: own.distance == 0 ? 0 : min(Deviation.maxDistance, own.distance / own.usualDistance),
        cosine: own.medianNorm == 0 ? 0 : own.projection / own.medianNorm)
    }.filter(\.value.isWithinBounds)
  }
}
