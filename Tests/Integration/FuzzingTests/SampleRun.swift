import ByzMetrics
import ByzProtocol
import ByzSystem
import ByzTopology
import Foundation

@testable import ByzLaunch
@testable import ByzRunStore

/// A run with a faulty node of each role, and valid files of its nodes.
enum SampleRun {
  static let topology = read(
    """
    servers: {count: 5, byzantine: 1}
    workers: {count: 4, byzantine: 1}
    faults: {server-4: reversed, worker-3: little-is-enough}
    """)

  /// A smaller run, whose directories are created faster.
  static let small = read("servers: {count: 1}\nworkers: {count: 1}")

  private static func read(_ nodes: String) -> Topology {
    let text = "model: {analytic: quadratic, dimension: 4}\ntraining: {steps: 3}\n\(nodes)"
    do { return try Topology(yaml: text, file: "hosted.yaml") } catch { fatalError("\(error)") }
  }

  private static var momentums: MomentumCounts {
    var counts = MomentumCounts()
    counts.steps = 3
    counts.early = 1
    counts.late = 2
    counts.used = 1
    return counts
  }

  /// A line for each event.
  static var metrics: String {
    let events: [MetricsEvent] = [
      .started(at: 1.7e9), .updated(step: 1, workers: [.worker(0), .worker(2)], selected: [.worker(0)]),
      .adopted(step: 2, servers: [.server(1)]),
      .estimated(step: 3, loss: 0.25, servers: [.server(0)], source: .confirmed),
      .rejected(step: 3, server: .server(2), reason: "late", value: 2, bound: 1),
      .nonFinite(step: 2), .ready, .spent(step: 1, epsilon: 0.5), .forged(step: 1, samples: 4, areOverheard: true),
      .counted(step: 3, [.worker(0): momentums]),
      .omitted(step: 2, Tally(steps: 2, arrived: [2, 1], used: [1, 1]), bestAccuracy: 0.5),
      .evaluated(step: 3, accuracy: 0.5, loss: nil, metrics: ["top-5": 0.75]),
    ]
    return events.reduce(into: "") { MetricsLine(seconds: 1.5, event: $1).write(to: &$0) }
  }

  /// The summaries of a server and a worker, with almost all fields.
  static func summaries(in topology: Topology = topology) -> [NodeSummary] {
    var time = CPUTime()
    time.machine = 0.5
    time.work = 0.25
    return [NodeID.server(0), .worker(0)].map { node in
      NodeSummary(
        id: "\(node)", outcome: .completed, reason: "a reason", step: 3, restarts: 1, startedAt: 1.7e9, firstStep: 1,
        firstStepAt: 1.7e9 + 1, lastStepAt: 1.7e9 + 2, accuracy: 0.5, loss: 0.25, metrics: ["top-5": 0.75],
        evaluatedStep: 3,
        momentums: momentums, forged: .init(overheard: 1, estimated: 2), pulled: ["median": 3],
        dropped: ["worker-0": ["late": 2], "unknown": ["magic": 1], "10.0.0.1": ["unknownKey": 1]], missingLines: 1,
        usage: [1, 3].map { ResourceUsage(step: $0, residentBytes: 4096, proportionalBytes: 2048, cpu: time) },
        seed: topology.seed, topologyDigest: topology.digestText, version: Version.current)
    }
  }

  /// Everything that a host sends to a launcher.
  static func conversation() throws -> [UInt8] {
    func piece(_ file: String, _ offset: Int, _ text: String) throws -> [UInt8] {
      try HostFrame.encode(HostEvent.piece(node: "server-0", file: file, offset: offset), Array(text.utf8))
    }
    let frames = [
      try piece("log.txt", 0, "one\n"), try piece("log.txt", 4, "two\n"),
      try HostFrame.encode(HostEvent.status(HostStatus(phase: .running))),
      try piece("checkpoint-3.safetensors", 0, "model"), try piece("exit-status", 0, "exit 0\n"),
      try HostFrame.encode(HostEvent.refused("no")), try HostFrame.encode(HostEvent.status(HostStatus(phase: .ended))),
    ]
    return Array("Welcome!\(HostFrame.greeting)".utf8) + frames.joined()
  }

  /// The files of two nodes, in the format of `FuzzTarget.collection`.
  static func subdirectory() throws -> [UInt8] {
    try summaries(in: small).reduce(into: Array("=strange\n".utf8)) { files, summary in
      files += Array("=\(summary.id)/metrics.jsonl\n\(metrics)=\(summary.id)/log.txt\nsaid\n".utf8)
      files += Array("=\(summary.id)/exit-status\nexit 0\n=\(summary.id)/summary.json\n".utf8)
      files += try JSON.text(of: summary)
    }
  }
}
