import ByzAggregation
import ByzNode
import ByzProtocol
import ByzRecord
import ByzTopology
import ByzWorkload

/// Measures a step in real processes without faults. Compares it with its unavoidable cost, which is the transfer of
/// its bytes by libzmq and its gradients, and with the same workers under one trusted server that averages.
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
    var bare: [Double] = []
    var gradients: [Double] = []
    var evaluations: [Double] = []
    var runs: [LinkKind: StepReport.Runs] = [:]
    var parts: [(name: String, measure: () throws -> Void)] = []
    func add(_ name: String, _ measure: @escaping () throws -> Void) { parts.append((name, measure)) }
    add("a bare libzmq loop") { bare.append(try secondsPerByte(of: topology, unless: progress.isInterrupted)) }
    add("a gradient and an evaluation") {
      gradients.append(try secondsOfGradient(of: topology, unless: progress.isInterrupted))
      evaluations.append(try secondsOfEvaluation(of: topology, unless: progress.isInterrupted))
    }
    for links in [LinkKind.local, .tcp] {
      add("\(topology.name), \(links.rawValue)") {
        runs[links, default: .init()].defended.append(try measure(topology, over: links, executable))
      }
      add("undefended, \(links.rawValue)") {
        runs[links, default: .init()].undefended.append(try measure(topology.undefended, over: links, executable))
      }
    }
    try progress.repeating(rounds, parts, name: { $0.name }) { try $0.measure() }
    return StepReport(
      topology, secondsPerByte: Timing(bare), gradient: Timing(gradients), evaluation: Timing(evaluations),
      local: runs[.local] ?? .init(), tcp: runs[.tcp] ?? .init())
  }

  private static func secondsOfGradient(of topology: Topology, unless isInterrupted: () -> Bool) throws -> Double {
    let source = try GradientPlan.source(of: topology.quorums.workerIDs[0], in: topology)
    let parameters = try topology.model.initialParameters(seed: topology.seed)
    var step = 0
    func compute() throws {
      keep(try source.gradient(at: parameters, step: step, draw: 0))
      step += 1
    }
    return try Timing.compare(for: 1, unless: isInterrupted, [compute])[0].median
  }

  private static func secondsOfEvaluation(of topology: Topology, unless isInterrupted: () -> Bool) throws -> Double {
    let server = topology.quorums.serverIDs[0]
    let evaluator = try topology.model(of: server).evaluator(in: WorkloadRun(of: server, in: topology))
    let parameters = try topology.model.initialParameters(seed: topology.seed)
    return try Timing.compare(for: 0, unless: isInterrupted, [{ keep(try evaluator.evaluate(parameters)) }])[0].median
  }

  /// The time that libzmq needs per byte for vectors of this size over ipc.
  private static func secondsPerByte(of topology: Topology, unless isInterrupted: () -> Bool) throws -> Double {
    let addresses = try LocalAddresses()
    defer { addresses.remove() }
    let frame = 4 * topology.model.dimension
    let count = BareLoop.count(ofFrames: frame)
    let timings = try (0..<5).map { _ in
      if isInterrupted() { throw Interrupted() }
      return try BareLoop(address: try addresses.next(.ipc), frame: frame).secondsPerFrame(count)
    }
    return Timing(timings).median / Double(frame)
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
