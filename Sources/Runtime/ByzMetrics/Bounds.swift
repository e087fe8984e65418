import ByzModels
import ByzProtocol

/// Checks of numbers and names from an untrusted host. What passes may be false, but it can be summed and shown.
package enum Bounds {
  /// Larger than any count in a run, and small enough to sum over all nodes.
  package static let maxCount = 1 << 52

  /// Whether `number` is a possible loss or metric. JSON has no infinity or NaN, and means must be finite, too.
  package static func isMetric(_ number: Double) -> Bool { abs(number) < 1e300 }

  /// Whether `number` is a possible time in seconds. The difference of two times is finite.
  package static func isTime(_ number: Double) -> Bool { abs(number) < 1e12 }

  package static func isCount(_ number: Int) -> Bool { (0...maxCount).contains(number) }

  package static func areCounts(_ sent: [String: TrafficCounters.Sent]) -> Bool {
    areNames(sent.keys) && sent.values.allSatisfy { isCount($0.messages) && isCount($0.bytes) }
  }

  package static func areNames(_ names: some Collection<String>) -> Bool {
    names.count <= Evaluation.maxMetrics && names.allSatisfy(Evaluation.isMetricName)
  }
}
