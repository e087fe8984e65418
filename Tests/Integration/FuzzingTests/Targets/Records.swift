import ByzAdversary
import ByzMetrics
import ByzProtocol
import ByzReport
import ByzSystem
import ByzTopology
import Foundation

@testable import ByzHistory
@testable import ByzLaunch
@testable import ByzRunStore

extension FuzzTarget {
  /// A node's `metrics.jsonl`, read while it grows. Writing and reading an accepted line must give the same.
  static let metrics = FuzzTarget(name: "metrics", seeds: { [Array(SampleRun.metrics.utf8)] }) { input in
    for line in input.split(separator: UInt8(ascii: "\n")) {
      guard let read = MetricsLine(Data(line)) else { continue }
      var text = ""
      read.write(to: &text)
      try demand(MetricsLine(Data(text.utf8)) == read, "\(read) is written as \(text)")
    }
    let steps = SampleRun.topology.training.steps
    let file = ScratchFile(input)
    var whole = MetricsFollower(TailReader(path: file.path), steps: steps)
    whole.update()
    try demand(0...steps ~= whole.step, "the step \(whole.step) is not in the run")
    let growing = ScratchFile(input.prefix(input.count / 2))
    var second = MetricsFollower(TailReader(path: growing.path), steps: steps)
    second.update()
    growing.append(input.dropFirst(input.count / 2))
    second.update()
    try demand(
      (whole.step, whole.processes.starts) == (second.step, second.processes.starts),
      "reading the file in two pieces gives another result")
  }

  /// A node's `events.jsonl`, whose first line is also its `heartbeat.json`. Status and report can be made of any.
  static let events = FuzzTarget(
    name: "events",
    seeds: {
      let heartbeat = Heartbeat(time: 90, step: 2, state: .waiting, since: 3, peers: [.worker(0)], stepSeconds: 1)
      let events = StatusEvent.Kind.allCases.enumerated().map { index, kind in
        StatusEvent(
          kind, at: 7 * Double(index), peers: [.worker(0)], error: "full", exit: .returning(.exited(75)), isLate: true,
          failure: kind == .injected ? InjectedFailure(.partition, ["step": 2, "ms": 500]) : nil)
      }
      return [Array(try (JSON.line(of: heartbeat) + events.map(JSON.line).joined()).utf8)]
    }
  ) { input in
    let topology = SampleRun.topology
    let directory = RunDirectory(path: "\(Scratch.path)/events")
    try directory.makeDirectories(for: topology)
    for server in topology.quorums.serverIDs {
      for file in [NodeFile.events, .heartbeat] {
        try Data(input).write(to: URL(filePath: directory.path(of: file, server)))
      }
    }
    let run = RunHistory(of: topology, in: directory).updated()
    let status = RunStatus(of: run)
    _ = try JSON.text(of: status)
    try demand(!status.text.contains("\u{1B}"), "the status has a control character")
    try demand(!ReportPage([run]).page.contains("<script"), "the report has a script")
  }

  /// A node's `summary.json`. With an accepted one, the summary of the run can be written and shown.
  static let summary = FuzzTarget(
    name: "summary", seeds: { try SampleRun.summaries().map { try Array(JSON.text(of: $0)) } }
  ) { input in
    let topology = SampleRun.topology
    guard let summary = try? JSON.value(NodeSummary.self, in: Data(input)), let node = NodeID(summary.id),
      topology.quorums.contains(node), summary.objection(of: node, in: topology) == nil
    else { return }
    let directory = RunDirectory(path: "\(Scratch.path)/summary")
    try directory.makeDirectories(for: topology)
    let path = directory.summary(of: node)
    try Data(input).write(to: URL(filePath: path))
    defer { unlink(path) }
    let run = try directory.summarize(topology, launchedAt: summary.startedAt)
    try demand(!run.text(directory: directory).isEmpty, "the text is empty")
  }

  /// What a host sends to a launcher. Reading it in pieces must give the same.
  static let host = FuzzTarget(name: "host", seeds: { [try SampleRun.conversation()] }) { input in
    let whole = receive([input[...]])
    let middle = input.count / 2
    let parts = receive([input.prefix(middle), input.dropFirst(middle)])
    try demand(whole == parts, "reading it in two pieces gives\n\(parts)\ninstead of\n\(whole)")
  }

  /// Receives the `pieces` of a host's data like a launcher. Returns the events, the error, and the sizes of the files,
  /// as text.
  private static func receive(_ pieces: [Slice<UnsafeRawBufferPointer>]) -> String {
    let topology = SampleRun.topology
    let nodes: [NodeID] = [.server(0), .worker(0)]
    let directory = RunDirectory(path: "\(Scratch.path)/received")
    for node in nodes { try? directory.makeDirectory(of: node) }
    var files = HostFiles(of: nodes, in: directory, topology)
    var reader = HostFrameReader<HostEvent>(awaitsGreeting: true)
    var result = ""
    do {
      for piece in pieces {
        reader.append(piece)
        while let (event, bytes) = try reader.next() {
          result += "\(event)\n"
          if case .piece(let node, let file, let offset) = event {
            try files.write(bytes, node: node, file: file, offset: offset)
          }
        }
      }
    } catch {
      result += "\(error)\n"
    }
    for (name, length) in files.lengths.sorted(by: { $0.key < $1.key }) {
      let path = "\(directory.path)/nodes/\(name)"
      result += "\(name) \(length) \(FileManager.default.contents(atPath: path)?.count ?? -1)\n"
      unlink(path)
    }
    return result
  }

  /// The record of a launch on other hosts, in a run directory that may be from another user.
  static let launch = FuzzTarget(
    name: "launch",
    seeds: {
      let record = LaunchRecord(name: "spread", shell: .ssh, hosts: try spread.hosts())
      return [try Array(JSON.text(of: record))]
    }
  ) { input in
    guard let record = try? JSON.value(LaunchRecord.self, in: Data(input)) else { return }
    let topology = spread
    guard record.problem(in: topology) == nil else { return }
    let parts = record.directory.split(separator: "/", omittingEmptySubsequences: false)
    try demand(parts.count == 2 && !parts.contains("..") && !parts.contains(""), "the directory is \(record.directory)")
    try demand(
      record.hosts.flatMap(\.nodes).sorted() == topology.quorums.nodeIDs, "its nodes are not those of the topology")
  }

  private static let spread: Topology = {
    let text = """
      model: {analytic: quadratic, dimension: 4}
      security: none
      servers: {nodes: [{id: server-0, address: "tcp://alpha:7000"}]}
      workers: {nodes: [{id: worker-0, host: alpha}, {id: worker-1, host: ada@beta}, {id: worker-2, host: beta}]}
      """
    do { return try Topology(yaml: text, file: "spread.yaml") } catch { fatalError("\(error)") }
  }()

  /// The files of a host after a run. Before each file is a line with its path, such as `=server-0/log.txt`.
  static let collection = FuzzTarget(name: "collection", seeds: { [try SampleRun.subdirectory()] }) { input in
    let host = "\(Scratch.path)/host"
    let result = RunDirectory(path: "\(Scratch.path)/collected")
    for path in [host, result.path] { try? FileManager.default.removeItem(atPath: path) }
    try FileManager.default.createDirectory(atPath: "\(host)/nodes", withIntermediateDirectories: true)
    writeFiles(in: input, to: "\(host)/nodes")
    let display = Display(isQuiet: true, output: .nullDevice)
    let summary = try RunCollection(SampleRun.small, from: [.init(path: host)], into: result, display: display).run()
    try demand(!summary.text(directory: result).isEmpty, "the text is empty")
    _ = try? result.medianModel(in: SampleRun.small)
    _ = try? result.bestModel(in: SampleRun.small)
  }

  private static func writeFiles(in input: UnsafeRawBufferPointer, to rootPath: String) {
    var files: [String: [UInt8]] = [:]
    var name: String?
    for line in input.split(separator: UInt8(ascii: "\n"), omittingEmptySubsequences: false) {
      if line.first == UInt8(ascii: "=") {
        let path = String(decoding: line.dropFirst(), as: UTF8.self)
        let parts = path.split(separator: "/", omittingEmptySubsequences: false)
        let isSafe = parts.count <= 2 && parts.allSatisfy { !["", ".", ".."].contains($0) && !$0.utf8.contains(0) }
        name = isSafe ? path : nil
      } else if let name {
        files[name, default: []] += line + [UInt8(ascii: "\n")]
      }
    }
    for (name, bytes) in files {
      if let slash = name.firstIndex(of: "/") { mkdir("\(rootPath)/\(name[..<slash])", 0o755) }
      // Fails if the name is too long, or that of a directory.
      let descriptor = open("\(rootPath)/\(name)", O_WRONLY | O_CREAT | O_TRUNC, 0o644)
      _ = write(descriptor, bytes, bytes.count)
      if descriptor >= 0 { close(descriptor) }
    }
  }
}
