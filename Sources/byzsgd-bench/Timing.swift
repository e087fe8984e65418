import ByzRecord
import Dispatch

/// Repeated measurements of a duration, in seconds.
public struct Timing: Codable, Sendable {
  public let median: Double
  public let lowest: Double
  public let highest: Double
  /// The number of measurements.
  public let count: Int

  /// - Parameter samples: at least one.
  public init(_ samples: [Double]) {
    let sorted = samples.sorted()
    median = ByzRecord.median(of: sorted) ?? .nan
    lowest = sorted[0]
    highest = sorted[sorted.count - 1]
    count = sorted.count
  }

  /// Measures all `bodies` in turn, so that other load affects them alike.
  ///
  /// - Parameters:
  ///   - seconds: the total duration; each body runs at least three times.
  ///   - isInterrupted: is checked between measurements.
  /// - Returns: a timing for each body.
  /// - Throws: `Interrupted`, or errors of a body.
  package static func compare(
    for seconds: Double, unless isInterrupted: () -> Bool, _ bodies: [() throws -> Void]
  ) throws -> [Timing] {
    for body in bodies { try body() }  // Warms up caches and memory.
    return try sample(for: seconds, unless: isInterrupted, bodies.map { body in { try Self.seconds(of: body) } })
  }

  /// Like `compare`, without a warm-up, for `bodies` that return their own measurement.
  package static func sample(
    for seconds: Double, unless isInterrupted: () -> Bool, _ bodies: [() throws -> Double]
  ) throws -> [Timing] {
    var samples = Array(repeating: [Double](), count: bodies.count)
    let end = now + seconds
    while samples[0].count < 3 || now < end {
      if isInterrupted() { throw Interrupted() }
      for (index, body) in bodies.enumerated() { samples[index].append(try body()) }
    }
    return samples.map(Timing.init)
  }

  package static func seconds(of body: () throws -> Void) rethrows -> Double {
    let start = now
    try body()
    return now - start
  }

  package static var now: Double { Double(DispatchTime.now().uptimeNanoseconds) * 1e-9 }
}

/// The user interrupted a benchmark.
public struct Interrupted: Error {
  package init() {}
}

/// The result of a benchmark, as JSON or text.
public protocol BenchmarkReport: Codable, Sendable {
  /// Tables.
  var text: String { get }
  /// Whether a proven guarantee is violated.
  var isBroken: Bool { get }
}

extension BenchmarkReport {
  public var isBroken: Bool { false }
}

/// A measurement, compared with a reference.
public struct Comparison: Codable, Sendable {
  /// For example `median of 5 models`.
  public let name: String
  public let seconds: Timing
  /// The size of the input or the message.
  public let bytes: Int
  /// For example `copying them`; nil if there is none.
  public let reference: String?
  public let referenceSeconds: Timing?
  /// The ratio of the medians.
  public let ratio: Double?

  package init(
    _ name: String, bytes: Int, _ seconds: Timing, beside reference: String? = nil, _ referenceSeconds: Timing? = nil
  ) {
    self.name = name
    self.bytes = bytes
    self.seconds = seconds
    self.reference = reference
    self.referenceSeconds = referenceSeconds
    ratio = referenceSeconds.map { seconds.median / $0.median }
  }
}
