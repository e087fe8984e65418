import ByzHistory
import ByzRunStore
import ByzTopology

/// Measures how a step's cost grows with the numbers of workers, servers and parameters, on a problem with cheap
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
    /// CPU time of the busiest server.
    let server: Double
    /// The part of `server` for checks and aggregation.
    let serverMachine: Double
    /// `server` divided by n_w d.
    let serverPerElement: Double
    /// CPU time of the busiest worker.
    let worker: Double
    /// `worker` divided by n_ps d.
    let workerPerElement: Double

    init(_ size: Size, _ summary: RunSummary) {
      self.size = size
      let times = summary.cpuSecondsPerStep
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
      return "CPU time per step of the busiest server and worker\n" + table([head] + rows)
    }
  }

  /// Increasing numbers of workers, then servers, then parameters. More than ten servers would not agree on inputs.
  static let sizes =
    [7, 20, 50, 100, 200].map { Size(servers: 5, workers: $0, dimension: 100_000) }
    + [Size(servers: 9, workers: 7, dimension: 100_000)]
    + [300_000, 1_000_000, 3_000_000, 10_000_000].map { Size(servers: 5, workers: 7, dimension: $0) }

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

  /// A run of the default protocol that tolerates as many Byzantine nodes as the default rule permits.
  ///
  /// Without noise, all momentums would be equal, and the rule would have nothing to search. Long timeouts prevent
  /// retries and missing nodes even on a slow host.
  private static func topology(_ size: Size) throws -> Topology {
    let elements = 2 * size.servers * size.workers * size.dimension
    let text = """
      model: {analytic: quadratic, dimension: \(size.dimension), noise: 1}
      training: {steps: \(min(max(1_500_000_000 / elements, 20), 500)), batch: 1, evaluate_every: 1000000}
      servers: {count: \(size.servers), byzantine: \((size.servers - 2) / 3)}
      workers: {count: \(size.workers), byzantine: \(min((size.workers - 1) / 3, 64))}
      quorum: {grace_share: 10, start_grace_ms: 60000, retry_ms: 60000, delta_ms: 60000}
      """
    return try Topology(yaml: text, file: "scaling.yaml")
  }
}
