/// A seeded random number generator: xoshiro256** 1.0 (Blackman and Vigna, "Scrambled Linear Pseudorandom Number
/// Generators", ACM Transactions on Mathematical Software 47(4), 2021), initialized by SplitMix64.
///
/// Generators are never shared. Each use derives its own from the run's seed and a *path* that names the use, so no
/// number depends on earlier events: worker 3's batch of step 17 is the same after a restart.
package struct SeededGenerator: RandomNumberGenerator, Sendable {
  private var state: (UInt64, UInt64, UInt64, UInt64)

  /// Makes the generator for `seed` and `path`. Different seeds or paths give independent streams.
  package init(seed: UInt64, path: [UInt64] = []) {
    var mixer = SplitMix64(state: seed)
    for part in path {
      // Mixing instead of adding distinguishes [1, 2] from [2, 1] and [3].
      mixer = SplitMix64(state: mixer.next() ^ (part &* 0xD134_2543_DE82_EF95 &+ 1))
    }
    state = (mixer.next(), mixer.next(), mixer.next(), mixer.next())
  }

  package mutating func next() -> UInt64 {
    func rotate(_ value: UInt64, _ by: UInt64) -> UInt64 { (value << by) | (value >> (64 - by)) }
    let result = rotate(state.1 &* 5, 7) &* 9
    let shifted = state.1 << 17
    state.2 ^= state.0
    state.3 ^= state.1
    state.1 ^= state.2
    state.0 ^= state.3
    state.2 ^= shifted
    state.3 = rotate(state.3, 45)
    return result
  }

  /// A uniform multiple of 2^-24 from 0 ..< 1, which a `Float` represents exactly.
  package mutating func uniform() -> Float { Float(next() >> 40) * 0x1p-24 }

  /// A uniform integer from 0 ..< `bound`. Unlike `Int.random(in:using:)`, it does not depend on the version of the
  /// standard library.
  package mutating func index(below bound: Int) -> Int {
    precondition(bound > 0, "there is no index below \(bound)")
    let bound = UInt64(bound)
    // Rejects the few values that would cause a bias (Lemire, "Fast Random Integer Generation in an Interval", ACM
    // Transactions on Modeling and Computer Simulation 29(1), 2019).
    var product = next().multipliedFullWidth(by: bound)
    if product.low < bound {
      let threshold = (0 &- bound) % bound
      while product.low < threshold { product = next().multipliedFullWidth(by: bound) }
    }
    return Int(product.high)
  }

  /// An approximately normal number with mean 0 and variance 1: the sum of twelve uniform numbers minus six
  /// (Irwin-Hall).
  ///
  /// It never exceeds 6 in magnitude, which a normal number does once in 500 million draws. The usual exact methods
  /// need logarithms, whose last bit differs between platforms.
  package mutating func normal() -> Float {
    var sum: Float = 0
    for _ in 0..<12 { sum += uniform() }
    return sum - 6
  }

  /// A uniform permutation of 0 ..< `count` (Fisher-Yates).
  package mutating func permutation(of count: Int) -> [Int] {
    var order = Array(0..<count)
    for last in stride(from: count - 1, to: 0, by: -1) { order.swapAt(last, index(below: last + 1)) }
    return order
  }
}

/// SplitMix64 (Steele, Lea and Flood, OOPSLA 2014).
private struct SplitMix64 {
  var state: UInt64

  mutating func next() -> UInt64 {
    state &+= 0x9E37_79B9_7F4A_7C15
    var mixed = state
    mixed = (mixed ^ (mixed >> 30)) &* 0xBF58_476D_1CE4_E5B9
    mixed = (mixed ^ (mixed >> 27)) &* 0x94D0_49BB_1331_11EB
    return mixed ^ (mixed >> 31)
  }
}
