import ByzCrypto
import ByzProtocol
import ByzRunStore
import ByzTopology
import ByzTransport
import Foundation
import TestSupport

@testable import CommandSupport

/// A run over TCP with honest nodes as real processes. The test plays the others.
final class Victims {
  /// The nodes that the test plays: no more than may be Byzantine.
  static let played: [NodeID] = [.server(0), .worker(5), .worker(6)]

  let topology: Topology
  private let ports: [Int]
  fileprivate let directory = TemporaryDirectory()
  fileprivate var processes: [NodeID: Process] = [:]
  /// The size of each node's metrics, and when it last changed.
  fileprivate var progress: [NodeID: (size: Int?, since: ContinuousClock.Instant)] = [:]
  /// The maximum of all nodes so far, in megabytes.
  fileprivate(set) var maxMemory = 0
  fileprivate(set) var maxFiles = 0
  /// Signalled when a process ends.
  let ended = DispatchSemaphore(value: 0)

  /// - Parameters:
  ///   - job: the model and training sections of the topology; nil for a small problem of this `dimension`.
  ///   - steps: how many steps to train.
  ///   - hasKeys: whether links are protected.
  ///   - fault: the fault of the other nodes, if the program runs them, too.
  init(
    _ job: String? = nil, dimension: Int = 10, steps: Int = 1_000_000_000, hasKeys: Bool = true, fault: String? = nil
  ) throws {
    ports = try freePorts(5)
    let servers = ports.enumerated().map { "{id: server-\($0.offset), address: 'tcp://127.0.0.1:\($0.element)'}" }
    let workers = (0..<7).map { "{id: worker-\($0)}" }
    let small = """
      model: {analytic: quadratic, dimension: \(dimension), noise: 1}
      training: {steps: \(steps), evaluate_every: \(min(steps, 1_000_000))}
      quorum: {start_grace_ms: 300, linger_ms: 300}
      protocol: paper
      """
    let faults = fault.map { fault in Self.played.map { "\($0): \(fault)" } } ?? []
    let path = try directory.write(
      """
      \(job ?? small)
      faults: {\(faults.joined(separator: ", "))}
      servers: {byzantine: 1, nodes: [\(servers.joined(separator: ", "))]}
      workers: {byzantine: 2, nodes: [\(workers.joined(separator: ", "))]}
      \(hasKeys ? "" : "security: none")
      """, to: "topology.yaml")
    if hasKeys, try Program.run("keys", path).status != 0 { throw POSIXError(.EINVAL) }
    topology = try TopologyFile(path: path).read()
    for node in topology.quorums.nodeIDs where fault != nil || !Self.played.contains(node) {
      // Attackers must not slow a measured job down. Other runs leave the processor to others.
      try start(node, niceness: job == nil || Self.played.contains(node) ? 19 : 0)
    }
  }

  deinit { for process in processes.values where process.isRunning { kill(process.processIdentifier, SIGKILL) } }

  private func start(_ node: NodeID, niceness: Int) throws {
    let process = Process()
    process.executableURL = URL(filePath: "/usr/bin/nice")
    process.arguments = [
      "-n", "\(niceness)", Program.path, "node", "\(node)", "\(directory.path)/topology.yaml", "--quiet",
      "--run-directory", "\(directory.path)/run", "--launched-by", "\(getpid())",
    ]
    // A backtrace would take seconds.
    process.environment = ProcessInfo.processInfo.environment.merging(["SWIFT_BACKTRACE": "enable=no"]) { $1 }
    let errors = try directory.write("", to: "\(node).errors")
    process.standardError = FileHandle(forWritingAtPath: errors)
    process.standardOutput = FileHandle.nullDevice
    process.terminationHandler = { [ended] _ in ended.signal() }
    try process.run()
    processes[node] = process
  }

  /// Waits until all honest nodes have ended, and returns their summaries.
  func finish() throws -> [NodeSummary] {
    for process in honest.values { process.waitUntilExit() }
    return try honest.keys.sorted().map { try RunFiles(path: "\(directory.path)/run").summary(of: "\($0)") }
  }

  private var honest: [NodeID: Process] { processes.filter { !Self.played.contains($0.key) } }

  func port(of server: Int) -> Int { ports[server] }

  /// For the messages of server-0.
  var codec: Codec { Codec(node: .server(0), digest: topology.digest, configuration: topology.protocolConfiguration) }

  func secretKey(of node: NodeID) throws -> SecretKey {
    try KeyDirectory(path: "\(directory.path)/keys").secretKey(of: "\(node)")
  }
}

// MARK: - State

extension Victims {
  private static let timeout = Duration.seconds(60)
  private static let maxMegabytes = 300
  /// 256 connections may be open without a key.
  private static let maxOpenFiles = 600

  /// Waits until all nodes have ended. Returns those that have not completed the run, with their last output.
  func waitForAll(atMostSeconds seconds: Int) -> [String] {
    let deadline = DispatchTime.now() + .seconds(seconds)
    for _ in processes { _ = ended.wait(timeout: deadline) }
    return processes.filter { $0.value.isRunning || $0.value.terminationStatus != 0 }.map { node, process in
      "\(node) \(process.isRunning ? "runs" : "ended with status \(process.terminationStatus)"):\n"
        + "\(lastOutput(of: node))"
    }
  }

  /// Nodes that have ended, lost their link process, stalled, or use too much memory or too many files.
  func problems() -> [String] {
    honest.sorted { $0.key < $1.key }.compactMap { node, process in
      guard process.isRunning || process.terminationStatus == 0 else {
        return "\(node) has ended with status \(process.terminationStatus):\n\(lastOutput(of: node))"
      }
      if lastOutput(of: node).contains("all links were lost") { return "\(node):\n\(lastOutput(of: node))" }
      let size =
        (try? FileManager.default.attributesOfItem(atPath: "\(directory.path)/run/nodes/\(node)/metrics.jsonl"))
        .flatMap { $0[.size] as? Int }
      if size != progress[node]?.size { progress[node] = (size, .now) }
      let memory = megabytes(of: node)
      maxMemory = max(maxMemory, memory)
      if let since = progress[node]?.since, since + Self.timeout < .now { return "\(node) stalled" }
      let files = openFiles(of: node)
      maxFiles = max(maxFiles, files)
      if files > Self.maxOpenFiles { return "\(node) has \(files) open files" }
      return memory > Self.maxMegabytes ? "\(node) uses \(memory) MB" : nil
    }
  }

  /// The last output of a node and of libzmq.
  private func lastOutput(of node: NodeID) -> String {
    let errors = (try? String(contentsOfFile: "\(directory.path)/\(node).errors", encoding: .utf8)) ?? ""
    let log = RunFiles(path: "\(directory.path)/run").log(of: "\(node)").split(separator: "\n").suffix(8)
    return errors + log.joined(separator: "\n")
  }

  /// The memory of a node and its link process.
  func megabytes(of node: NodeID) -> Int {
    let pages = family(of: node).reduce(0) { $0 + (numbers(in: "/proc/\($1)/statm").dropFirst().first ?? 0) }
    return pages * Int(getpagesize()) / (1 << 20)
  }

  private func openFiles(of node: NodeID) -> Int {
    family(of: node).reduce(0) { count, process in
      count + ((try? FileManager.default.contentsOfDirectory(atPath: "/proc/\(process)/fd"))?.count ?? 0)
    }
  }

  /// A node's process and its children.
  private func family(of node: NodeID) -> [Int] {
    guard let process = processes[node]?.processIdentifier else { return [] }
    let threads = (try? FileManager.default.contentsOfDirectory(atPath: "/proc/\(process)/task")) ?? []
    return [Int(process)] + threads.flatMap { numbers(in: "/proc/\(process)/task/\($0)/children") }
  }

  private func numbers(in path: String) -> [Int] {
    let text = (try? String(contentsOfFile: path, encoding: .utf8)) ?? ""
    return text.split(whereSeparator: \.isWhitespace).compactMap { Int($0) }
  }
}
