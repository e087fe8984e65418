import ByzNumerics

/// How many of a worker's momentums arrived in time at a server, and how much they counted,
/// since the server's process started.
///
/// `early + grace + late <= steps` and `used <= early + grace`. In the remaining steps, no momentum arrived.
package struct MomentumCounts: Hashable, Codable, Sendable {
  /// The steps that the server aggregated.
  package var steps = 0
  /// Steps in which the momentum was part of the quorum.
  package var early = 0
  /// Steps in which the momentum arrived within the grace period.
  package var grace = 0
  /// Steps in which the momentum arrived after the aggregation.
  package var late = 0
  /// The sum of the momentum's weights in the aggregation rule, each from 0 to 1.
  package var used = 0.0
  /// The median of `used` over all workers.
  package var medianUsed = 0.0
  /// The time from sending a model to receiving its momentum, even a late one: the median of the last few; 0 if
  /// unknown.
  package var neededMicroseconds = 0
  /// The lower median of `neededMicroseconds` over the workers for which it is known.
  package var medianNeededMicroseconds = 0

  /// The minimum number of steps for representative times. The median then excludes the slow first step, in which
  /// programs load their data.
  package static let minSteps = 3

  package init() {}

  /// All integers, with their names in files.
  package static var fields: [(name: String, path: WritableKeyPath<Self, Int>)] {
    [
      ("steps", \.steps), ("early", \.early), ("grace", \.grace), ("late", \.late),
      ("needed_microseconds", \.neededMicroseconds), ("median_needed_microseconds", \.medianNeededMicroseconds),
    ]
  }

  /// The sums of weights, with their names in files.
  package static var sums: [(name: String, path: WritableKeyPath<Self, Double>)] {
    [("used", \.used), ("median_used", \.medianUsed)]
  }

  /// Steps in which the momentum arrived in time to be aggregated.
  package var inTime: Int { early + grace }

  /// 25 days, more than any step takes.
  static let maxMicroseconds = 1 << 41

  /// Whether an honest server can have these counts in a run of `steps` steps.
  package func isPossible(in steps: Int) -> Bool {
    let counts = [self.steps, early, grace, late]
    let times = [neededMicroseconds, medianNeededMicroseconds]
    return counts.allSatisfy { 0...steps ~= $0 } && times.allSatisfy { 0...Self.maxMicroseconds ~= $0 }
      && early + grace + late <= self.steps && 0...Double(inTime) ~= used
      && 0...Double(self.steps) ~= medianUsed
  }
}

extension MomentumCounts {
  /// The length of the encoded counts in bytes.
  package static var length: Int { 8 * (fields.count + sums.count) }

  /// All `fields` as unsigned integers, and then all `sums` as doubles, each in 64 little-endian bits.
  package var bytes: [UInt8] {
    let words = Self.fields.map { UInt64(self[keyPath: $0.path]) } + Self.sums.map { self[keyPath: $0.path].bitPattern }
    return words.flatMap { withUnsafeBytes(of: $0.littleEndian, Array.init) }
  }

  /// Decodes counts; nil if no honest server sends them.
  ///
  /// - Parameters:
  ///   - bytes: `length` bytes from a peer.
  ///   - steps: the length of the run.
  package init?(_ bytes: UnsafeRawBufferPointer, steps: Int) {
    guard bytes.count == Self.length else { return nil }
    func word(_ index: Int) -> UInt64 {
      UInt64(littleEndian: bytes.loadUnaligned(fromByteOffset: 8 * index, as: UInt64.self))
    }
    for (index, field) in Self.fields.enumerated() { self[keyPath: field.path] = Int(clamping: word(index)) }
    for (index, sum) in Self.sums.enumerated() {
      self[keyPath: sum.path] = Double(bitPattern: word(Self.fields.count + index))
    }
    guard isPossible(in: steps) else { return nil }
  }

  /// The median of several servers' counts. If most of them are honest, each count is a share of `steps` that lies
  /// between the shares of honest servers, apart from rounding.
  ///
  /// Medians of the counts themselves would not ensure that. If two honest servers have reported 10 of 10 steps, and
  /// two 20 of 20, a fifth could make that 10 of 20 by reporting 0 of 20.
  init(medianOf servers: some Collection<MomentumCounts>) {
    let medianSteps = servers.map(\.steps).upperMedian ?? 0
    func scaledSum(_ sum: (MomentumCounts) -> Double) -> Double {
      let shares = servers.map { sum($0) / Double(max(1, $0.steps)) }
      return min(1, shares.upperMedian ?? 0) * Double(medianSteps)
    }
    func scaledMedian(_ count: (MomentumCounts) -> Int) -> Int { Int(scaledSum { Double(count($0)) }.rounded()) }
    steps = medianSteps
    early = scaledMedian { $0.early }
    // A momentum can be early at some servers and in the grace period at others. It is then in time at all of them.
    grace = scaledMedian { $0.inTime } - early
    // The medians of `late` and `inTime` can come from different servers.
    late = min(scaledMedian { $0.late }, steps - inTime)
    used = min(Selection.rounded(scaledSum(\.used)), Double(inTime))
    medianUsed = Selection.rounded(scaledSum(\.medianUsed))
    neededMicroseconds = servers.map(\.neededMicroseconds).upperMedian ?? 0
    medianNeededMicroseconds = servers.map(\.medianNeededMicroseconds).upperMedian ?? 0
  }
}
