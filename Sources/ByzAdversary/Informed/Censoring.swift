import ByzAggregation
import ByzNumerics

/// An attack on the memory of `GuardedMinimumDiameterAveraging`, in each coordinate by itself.
///
/// The rule clamps each input near the middle values l and h before it remembers it. Attackers that send the honest
/// median make h - l zero, and so erase what the honest workers have sent. They do that whenever the honest values that
/// count point against their direction, and otherwise send a far value. Honest noise then no longer cancels out.
enum Censoring {
  /// How much a higher limit h of the aggregate is worth, relative to the same change of a lasting deviation.
  private static let worthOfLimit: Float = 0.3

  /// The vector that each of `copies` attackers sends to move the aggregate along `direction`.
  ///
  /// - Parameters:
  ///   - honest: the other inputs, at least one.
  ///   - deviations: their lasting deviations; nil for zeros.
  ///   - far: the far value of each coordinate.
  ///   - lead: the attackers' own lasting deviation, and by how much it should exceed the honest ones. Their value is
  ///     then only as far as that needs, so that they can soon lead on the other side. Nil for no limit.
  ///   - f: the rule's f.
  static func forgery(
    along direction: Vector, honest: [Vector], deviations: [Vector?], far: Vector,
    lead: (own: Vector?, wanted: Vector)? = nil,
    copies: Int, tolerating f: Int
  ) -> Vector {
    let (count, inputs) = (honest.count, honest.map { $0.withUnsafeBufferPointer(Array.init) })
    let lasting = deviations.map { $0?.withUnsafeBufferPointer(Array.init) }
    let margin = GuardedMinimumDiameterAveraging.margin
    var (values, leads) = ([Float](repeating: 0, count: count), [Float](repeating: 0, count: count))
    var (sorted, sortedLeads) = (values, leads)
    return Vector(
      (0..<direction.count).map { index in
        let sign: Float = direction[index] > 0 ? 1 : -1
        for row in 0..<count {
          (values[row], leads[row]) = (sign * inputs[row][index], sign * (lasting[row]?[index] ?? 0))
          insert(values[row], into: &sorted, after: row)
          insert(leads[row], into: &sortedLeads, after: row)
        }
        /// The value of this rank among all inputs, if the attackers send `forged`.
        func value(ofRank rank: Int, with forged: Float) -> Float {
          min(max(forged, rank >= copies ? sorted[rank - copies] : -.infinity), rank < count ? sorted[rank] : .infinity)
        }
        // The attackers' own deviations are the largest, so the trimmed mean drops the f smallest honest ones.
        let (threshold, median) = (sortedLeads[min(f, count - 1)], sorted[count / 2])
        func worth(of forged: Float) -> Float {
          let (low, high) = (value(ofRank: f, with: forged), value(ofRank: count + copies - 1 - f, with: forged))
          var sum = worthOfLimit * high
          for row in 0..<count where leads[row] >= threshold {
            sum += min(max(values[row], low - margin * (high - low)), high + margin * (high - low))
          }
          return sum
        }
        var farthest = sign * far[index]
        if let lead {
          let missing = lead.wanted[index] - (sign * (lead.own?[index] ?? 0) - sortedLeads[count - 1])
          farthest = min(farthest, sorted[count - 1] + max(0, missing))
        }
        var best = (forged: median, worth: worth(of: median))
        for candidate in 0..<3 {
          let above = sorted[candidate == 1 ? count - 1 : min(count / 2 + 1, count - 1)]
          let forged = candidate == 0 ? farthest : median + (above - median) / 4
          if case let worth = worth(of: forged), worth > best.worth { best = (forged, worth) }
        }
        return sign * best.forged
      })
  }

  /// Inserts `value` among the first `count` elements, which are sorted.
  private static func insert(_ value: Float, into sorted: inout [Float], after count: Int) {
    var index = count
    while index > 0, sorted[index - 1] > value {
      sorted[index] = sorted[index - 1]
      index -= 1
    }
    sorted[index] = value
  }
}
