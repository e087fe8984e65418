import ByzTopology
import Foundation

/// Measures the parts of a step, one after the other.
public enum PartsBenchmark {
  public struct Results: BenchmarkReport {
    public let topology: String
    /// d
    public let dimension: Int
    /// Available processors.
    public let cores: Int
    public let parts: [Comparison]

    /// A table.
    public var text: String {
      let head = "\(topology): d = \(dimension), \(cores) cores; medians\n"
      let rows = parts.map { part in
        var cells = [part.name, milliseconds(part.seconds.median), rate(part.bytes, part.seconds)]
        if let reference = part.reference, let seconds = part.referenceSeconds, let ratio = part.ratio {
          cells += [reference, milliseconds(seconds.median), rate(part.bytes, seconds), fixed(ratio)]
        }
        return cells
      }
      return head + table([["", "ms", "GB/s", "beside", "ms", "GB/s", "ratio"]] + rows)
    }

    private func rate(_ bytes: Int, _ timing: Timing) -> String {
      fixed(Double(bytes) / timing.median / 1e9, digits: 1)
    }
  }

  /// Measures all parts.
  ///
  /// - Parameters:
  ///   - topology: gives the model, the batch, the rule and the numbers of nodes.
  ///   - seconds: the duration of each measurement.
  ///   - progress: shows the progress.
  /// - Throws: `Interrupted`, or errors of sockets or data.
  public static func run(_ topology: Topology, seconds: Double, showing progress: ProgressBar) throws -> Results {
    var parts = PartBenchmark.kernels(of: topology) + [.codec(of: topology)]
    parts += TransportBenchmark.Medium.allCases.map { TransportBenchmark(topology: topology, medium: $0).part }
    parts.append(.gradient(of: topology))
    let comparisons = try progress.rows(parts, name: \.name) { try $0.run(seconds, progress.isInterrupted) }
    return Results(
      topology: topology.name, dimension: topology.model.dimension, cores: ProcessInfo.processInfo.activeProcessorCount,
      parts: comparisons)
  }
}
