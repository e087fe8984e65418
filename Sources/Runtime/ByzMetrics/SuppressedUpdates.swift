import ByzNumerics
import ByzProtocol

/// Measures how much of the workers' momentums a rule discards because at most f workers ever change a coordinate, as
/// in an embedding in which each site has rows of its own.
///
/// An element of a momentum is suppressed if at most f inputs, its own included, have a tenth of its magnitude there,
/// and the aggregate has less than a hundredth of what the element adds to an average. The default rule lets more
/// through if other workers have lately changed that coordinate.
///
/// A worker's share is that of these elements in its squared norm. A tensor's share is the (f + 1)-th largest of the
/// workers', so an honest worker has at least this share: attackers cannot cause a warning by changing a few
/// coordinates themselves.
package struct SuppressedUpdates {
  /// A larger share of a tensor counts as a loss.
  private static let tolerableShare = 0.4
  /// Of a larger tensor, each sample has about so many evenly spaced coordinates.
  private static let maxCoordinates = 4096

  private let tensors: [ParameterShape]
  private var samples = 0
  /// By tensor: the number and the sum of the shares above `tolerableShare`.
  private var losses: [String: (count: Int, sum: Double)] = [:]

  package init(in tensors: [ParameterShape]) { self.tensors = tensors }

  package mutating func add(_ sample: AggregationSample) {
    guard sample.tolerated > 0 else { return }
    samples += 1
    var start = 0
    for tensor in tensors where start < sample.aggregate.count {
      let end = min(start + tensor.count, sample.aggregate.count)
      // An odd distance visits all columns of the usual widths.
      let distance = tensor.count / Self.maxCoordinates | 1
      let share = Self.share(of: Array(stride(from: start + samples % distance, to: end, by: distance)), in: sample)
      if share > Self.tolerableShare {
        let (count, sum) = losses[tensor.name] ?? (0, 0)
        losses[tensor.name] = (count + 1, sum + share)
      }
      start = end
    }
  }

  /// The tensors with a loss in most samples, by name, with the mean share in these samples.
  package var shares: [String: Double] {
    losses.filter { 2 * $0.value.count > samples }.mapValues { min(1, $0.sum / Double($0.count)) }
  }

  private static func share(of coordinates: [Int], in sample: AggregationSample) -> Double {
    func magnitudes(_ vector: Vector) -> [Float] { coordinates.map { abs(vector[$0]) } }
    let rows = sample.inputs.map(magnitudes)
    let aggregate = magnitudes(sample.aggregate)
    let f = sample.tolerated
    let shares = rows.map { row in
      var suppressed = 0.0
      var total = 0.0
      for (index, value) in row.enumerated() {
        let square = Double(value) * Double(value)
        total += square
        if aggregate[index] < value / Float(100 * rows.count), rows.count(where: { $0[index] >= value / 10 }) <= f {
          suppressed += square
        }
      }
      return total > 0 ? suppressed / total : 0
    }
    return shares.sorted(by: >).dropFirst(f).first ?? 0
  }
}
