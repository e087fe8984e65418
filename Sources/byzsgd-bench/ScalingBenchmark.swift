import ByzAggregation
import ByzProtocol
import ByzRecord
import ByzTopology
import ByzWorkload

/// Measures how a step's cost grows with the numbers of workers, servers and parameters, on a problem with almost free
/// gradients.
enum ScalingBenchmark {
  /// The size of a run.
  struct Size: Codable, Sendable, Equatable {
    let servers: Int
    let workers: Int
    /// d
    let dimension: Int
  }

  /// The cost of a step, in seconds.
  struct Row: Codable, Sendable {
    let size: Size
    let step: Double
    /// Processor time of the costliest server.
    let server: Double
    /// The part of `server` for checks and aggregation.
    let serverMachine: Double
    /// `server` divided by n_w d.
    let serverPerElement: Double
    /// Processor time of the costliest worker.
    let worker: Double
    /// `worker` divided by n_ps d.
    let workerPerElement: Double

    init(_ size: Size, _ summary: RunSummary) {
      self.size = size
      let times = summary.processorSecondsPerStep
      step = (summary.seconds ?? 0) / Double(summary.steps - 1)
      server = times["server"]?.total ?? 0
      serverMachine = times["server"]?.machine ?? 0
      serverPerElement = server / Double(size.workers * size.dimension)
      worker = times["worker"]?.total ?? 0
      workerPerElement = worker / Double(size.servers * size.dimension)
    }
  }

  struct Results: BenchmarkReport {
    let rows: [Row]

    /// A table.
    var text: String {
      func nanoseconds(_ seconds: Double) -> String { fixed(1e9 * seconds) }
      let rows = rows.map { row in
        [
          "\(row.size.servers)", "\(row.size.workers)", "\(row.size.dimension)", milliseconds(row.step),
          milliseconds(row.server), milliseconds(row.serverMachine), nanoseconds(row.serverPerElement),
          milliseconds(row.worker), nanoseconds(row.workerPerElement),
        ]
      }
      let head = [
        "n_ps", "n_w", "d", "step, ms", "server, ms", "of it MDA etc.", "ns / (n_w d)", "worker, ms", "ns / (n_ps d)",
      ]
      return "processor time per step of the costliest server and worker\n" + table([head] + rows)
    }
  }

  /// Increasing numbers of workers, then servers, then parameters.
  static let sizes =
    [7, 10, 20, 40].map { Size(servers: 5, workers: $0, dimension: 100_000) }
    + [8, 11, 20].map { Size(servers: $0, workers: 7, dimension: 100_000) }
    + [10_000, 1_000_000, 10_000_000].map { Size(servers: 5, workers: 7, dimension: $0) }

  /// Measures all sizes.
  ///
  /// - Parameters:
  ///   - sizes: the sizes to measure.
  ///   - executable: the program `byzsgd`.
  ///   - progress: shows the progress.
  /// - Throws: `Interrupted`, `Failure`, or errors of disk and sockets.
  static func run(
    _ sizes: [Size] = Self.sizes, executable: String, showing progress: ProgressBar
  ) throws -> Results {
    func name(_ size: Size) -> String { "\(size.servers) servers, \(size.workers) workers, d = \(size.dimension)" }
    return Results(rows: try progress.rows(sizes, name: name) { Row($0, try measure(topology($0), executable)) })
  }

  /// A run with the highest possible bounds. Long timeouts prevent retries and missing nodes even on a slow host.
  private static func topology(_ size: Size) -> Topology {
    let elements = 2 * size.servers * size.workers * size.dimension
    return Topology(
      name: "scaling", seed: 1, model: AnalyticProblem.quadratic(dimension: size.dimension, noise: 0),
      training: TrainingParameters(
        steps: min(max(3_000_000_000 / elements, 20), 500), gatherEvery: 10, learningRate: LearningRate(initial: 0.1),
        momentum: Momentum(coefficient: 0.9, form: .dampened), batch: 1, evaluateEvery: 1_000_000),
      quorums: Quorums(
        servers: (size.servers, (size.servers - 2) / 3), workers: (size.workers, (size.workers - 1) / 3)),
      settings: ProtocolSettings(graceMilliseconds: 60_000, startGraceMilliseconds: 60_000, retryMilliseconds: 60_000),
      rule: MinimumDiameterAveraging())
  }
}
