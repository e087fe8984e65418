import ByzNumerics
import CKernels

/// A fixed sequence of comparators that moves the values of some ranks to their positions. The kernels apply it to
/// every coordinate.
///
/// It is Batcher's odd-even merge sort ("Sorting networks and their applications", AFIPS 1968), without the comparators
/// that do not affect these ranks: O(n log^2 n) for n values.
struct SelectionNetwork: Sendable {
  /// The kernels sort groups of four values when they load them.
  static let presorted = 4

  private let count: Int
  /// In the order of their application. Each has flags for which of its two values are read later, by another
  /// comparator or the caller. At least one is.
  let comparators: [byz_comparator]
  /// The number of comparators before the first one with an unread value.
  private let fullyReadPrefixCount: Int

  /// The network after which every position in `ranks` holds the value of that rank, from 0.
  ///
  /// - Parameters:
  ///   - count: the number of values.
  ///   - ranks: if nil, there are no comparators, only scratch memory for `count` vectors.
  ///   - presorted: a power of two. Groups of this size must be sorted already: for 4, the values 0 to 3, 4 to 7
  ///     and so on.
  ///   - repeated: how many of the last values are equal, see `arranged(_:)`. If there are any, the number of values
  ///     before them must be a multiple of `presorted`.
  init(count: Int, ranks: ClosedRange<Int>?, presorted: Int = Self.presorted, repeated: Int = 0) {
    self.count = count
    var kept: [byz_comparator] = []
    if let ranks {
      var isRead = (0..<count).map { ranks.contains($0) }
      let sorting =
        Self.sorting(count: count - repeated, presorted: presorted) + Self.merging(repeated: repeated, count: count)
      // Backwards, because whether a comparator is needed depends on the later ones.
      for (low, high) in sorting.reversed() where isRead[low] || isRead[high] {
        kept.append(
          byz_comparator(low: Int32(low), high: Int32(high), is_low_read: isRead[low], is_high_read: isRead[high]))
        isRead[low] = true
        isRead[high] = true
      }
      kept.reverse()
    }
    comparators = kept
    fullyReadPrefixCount = kept.firstIndex { !$0.is_low_read || !$0.is_high_read } ?? kept.count
  }

  /// Calls `body` with the network and scratch memory for a block of each vector.
  func withNetwork(_ body: (byz_network, UnsafeMutableRawPointer?) -> Void) {
    comparators.withUnsafeBufferPointer { comparators in
      let network = byz_network(
        comparators: comparators.baseAddress, whole: fullyReadPrefixCount, count: comparators.count)
      let blocks = (count + 3) / 4 * 4
      withUnsafeTemporaryAllocation(byteCount: blocks * byz_network_block, alignment: 64) {
        body(network, $0.baseAddress)
      }
    }
  }

  /// Batcher's network for any `count`, after Knuth's algorithm 5.2.2M.
  private static func sorting(count: Int, presorted: Int) -> [(low: Int, high: Int)] {
    var comparators: [(low: Int, high: Int)] = []
    var sorted = presorted  // The length of the sorted runs.
    while sorted < count {
      var distance = sorted
      while distance >= 1 {
        for start in stride(from: distance % sorted, to: count - distance, by: 2 * distance) {
          for low in start..<min(start + distance, count - distance)
          // Both positions must belong to the same pair of runs.
          where low / (2 * sorted) == (low + distance) / (2 * sorted) {
            comparators.append((low: low, high: low + distance))
          }
        }
        distance /= 2
      }
      sorted *= 2
    }
    return comparators
  }

  /// Merges sorted values with `repeated` equal ones after them.
  ///
  /// If x is repeated m times, the value of rank r is the median of x and the other values of ranks r - m and r.
  private static func merging(repeated: Int, count: Int) -> [(low: Int, high: Int)] {
    repeated == 0 ? [] : (repeated..<count).reversed().map { (low: $0 - repeated, high: $0) }
  }
}

extension SelectionNetwork {
  /// Reorders `inputs` so that a network needs fewer comparators: the last `repeated` are the same object. In a
  /// simulation, colluding attackers all send one object.
  static func arranged(_ inputs: [Vector]) -> (inputs: [Vector], repeated: Int) {
    var copies: [ObjectIdentifier: Int] = [:]
    for input in inputs { copies[ObjectIdentifier(input), default: 0] += 1 }
    guard let (commonest, count) = copies.max(by: { $0.value < $1.value }) else { return (inputs, 0) }
    let others = inputs.filter { ObjectIdentifier($0) != commonest }
    // Some copies complete the last group of the others.
    let repeated = inputs.count - (others.count + presorted - 1) / presorted * presorted
    // For fewer copies, merging needs more comparators than it saves.
    guard count > 1, repeated > 0, repeated * 8 >= inputs.count else { return (inputs, 0) }
    return (others + inputs.filter { ObjectIdentifier($0) == commonest }, repeated)
  }
}
