import ByzNumerics
import Dispatch

/// Repeated measurements of a duration, in seconds.
struct Timing: Codable, Sendable {
  let median: Double
  let lowest: Double
  let highest: Double
  /// The number of measurements.
  let count: Int

  /// - Parameter samples: at least one.
  init(_ samples: [Double]) {
    let sorted = samples.sorted()
    median = ByzNumerics.median(of: sorted) ?? .nan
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
  static func compare(
    for seconds: Double, unless isInterrupted: () -> Bool, _ bodies: [() throws -> Void]
  ) throws -> [Timing] {
    for body in bodies { try body() }  // Warms up caches and memory.
    var samples = Array(repeating: [Double](), count: bodies.count)
    let end = now + seconds
    while samples[0].count < 3 || now < end {
      if isInterrupted() { throw Interrupted() }
      for (index, body) in bodies.enumerated() { samples[index].append(try Self.seconds(of: body)) }
    }
    return samples.map(Timing.init)
  }

  static func seconds(of body: () throws -> Void) rethrows -> Double {
    let start = now
    try body()
    return now - start
  }

  static var now: Double { Double(DispatchTime.now().uptimeNanoseconds) * 1e-9 }
}

/// The user interrupted a benchmark.
struct Interrupted: Error {
  init() {}
}

/// The result of a benchmark, as JSON or text.
protocol BenchmarkReport: Codable, Sendable {
  /// Tables.
  var text: String { get }
  /// Whether a proven guarantee is violated.
  var isBroken: Bool { get }
}

extension BenchmarkReport {
  var isBroken: Bool { false }
}

/// Prevents the compiler from removing the computation of `value`.
@inline(never)
func keep(_ value: some Any) { withExtendedLifetime(value) {} }
