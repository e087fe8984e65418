import ByzAggregation
import ByzProtocol
import ByzTopology

/// Measures a step in real processes without faults. Compares it with the same workers under one trusted server that
/// averages.
enum StepBenchmark {
  /// Measures everything.
  ///
  /// - Parameters:
  ///   - topology: the run; its faults are ignored.
  ///   - rounds: the number of measurements.
  ///   - executable: the program `byzsgd`.
  ///   - progress: shows the progress.
  /// - Throws: `Interrupted`, `Failure`, or errors of disk, sockets or data.
  static func run(
    _ topology: Topology, runs rounds: Int, executable: String, showing progress: ProgressBar
  ) throws -> StepReport {
    let topology = topology.varied(name: topology.name)
    var runs: [LinkKind: StepReport.Runs] = [:]
    var parts: [(name: String, measure: () throws -> Void)] = []
    func add(_ name: String, _ measure: @escaping () throws -> Void) { parts.append((name, measure)) }
    for links in [LinkKind.local, .tcp] {
      add("\(topology.name), \(links.rawValue)") {
        runs[links, default: .init()].defended.append(try measure(topology, over: links, executable))
      }
      add("undefended, \(links.rawValue)") {
        runs[links, default: .init()].undefended.append(try measure(topology.undefended, over: links, executable))
      }
    }
    try progress.repeating(rounds, parts, name: { $0.name }) { try $0.measure() }
    return StepReport(topology, local: runs[.local] ?? .init(), tcp: runs[.tcp] ?? .init())
  }
}

extension Topology {
  /// The same workers under one trusted server that averages: the run without any defence.
  fileprivate var undefended: Topology {
    let trusting = Quorums(servers: (1, 0), workers: (quorums.workers.count, 0))
      .numbered(servers: [quorums.servers.index(at: 0)], workers: quorums.workers.indices)
    return varied(name: "undefended") { topology in
      topology.quorums = trusting
      topology.nodes = topology.nodes.filter { trusting.contains($0.key) }
      topology.settings.kind = .paper
      topology.training.precision = .float32
      topology.rule = Average()
    }
  }

  /// This run on one host, without faults, after `change`.
  func varied(name: String, _ change: (inout Topology) -> Void = { _ in }) -> Topology {
    onOneHost.with {
      $0.name = name
      $0.faults = [:]
      $0.security = .none
      change(&$0)
    }
  }
}
