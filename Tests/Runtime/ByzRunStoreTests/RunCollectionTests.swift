import ByzNumerics
import ByzProtocol
import ByzSystem
import ByzTopology
import Foundation
import TestSupport
import Testing

@testable import ByzHistory
@testable import ByzRunStore

/// Merged runs of untrusted hosts.
@Suite struct RunCollectionTests {
  private let temporary = TemporaryDirectory()
  private let topology: Topology
  private let result: RunDirectory
  private let display = Display(isQuiet: true)

  init() throws {
    topology = try shortRun()
    result = RunDirectory(path: temporary["whole"])
  }

  private func host(_ name: String) -> RunDirectory { RunDirectory(path: temporary[name]) }

  private var ids: [NodeID] { topology.quorums.nodeIDs }

  /// Writes the files of `id` on the host `name`.
  private func leave(_ id: NodeID, on name: String, outcome: Outcome = .completed, steps: Int = 3) throws {
    let record = try NodeRecord(of: id, in: topology, directory: host(name))
    for step in 0..<steps {
      record.note(
        id.role == .server
          ? .updated(
            step: step + 1, parameters: Vector([1, 2, 3, 4]), contributors: [.worker(0)], selected: [.worker(0)])
          : .estimated(step: step, loss: 1, contributors: [.server(0)]))
    }
    try Data("\(id) has started\n".utf8).write(to: URL(filePath: host(name).log(of: id)))
    let model = Checkpoint(step: steps, model: Vector([1, 2, 3, 4]))
    _ = try record.finish(
      outcome, reason: outcome == .completed ? nil : "so it was", traffic: TrafficCounters(),
      checkpoints: id.role == .server && steps > 0 ? [model] : [])
  }

  /// All nodes but `missing`: server k and worker k are on host k modulo 2.
  private func leaveAll(but missing: Set<NodeID> = []) throws {
    for id in ids where !missing.contains(id) { try leave(id, on: "host-\(id.index % 2)") }
  }

  private func collect(_ hosts: [String] = ["host-0", "host-1"]) throws -> RunSummary {
    try RunCollection(topology, from: hosts.map { .init(path: host($0).path) }, into: result, display: display).run()
  }

  private func exists(_ path: String) -> Bool { FileManager.default.fileExists(atPath: path) }

  @Test func aWholeRun() throws {
    try leaveAll()
    let summary = try collect()
    #expect(summary.outcome == .completed && summary.lost.isEmpty && summary.reasons.isEmpty && summary.steps == 3)
    #expect(summary.modelSpread == 0 && summary.servers.count == 5 && summary.secondsToFirstStep != nil)
    #expect(try TopologyFile(path: result.topology).read() == Topology(yaml: topology.yaml, file: "test.yaml"))
    for id in ids {
      for (ours, theirs) in [
        (result.metrics(of: id), host("host-\(id.index % 2)").metrics(of: id)),
        (result.log(of: id), host("host-\(id.index % 2)").log(of: id)),
        (result.summary(of: id), host("host-\(id.index % 2)").summary(of: id)),
      ] {
        #expect(FileManager.default.contentsEqual(atPath: ours, andPath: theirs))
      }
    }
    #expect(exists(result.checkpoint(of: .server(4), step: 3)) && exists(result.summary))
  }

  @Test func missingNodesAreLost() throws {
    try leaveAll(but: [.server(3), .worker(2)])
    let summary = try collect()
    #expect(summary.outcome == .completed && summary.lost == ["server-3", "worker-2"])
  }

  @Test func moreMissingNodesAreAFailure() throws {
    try leaveAll(but: [.server(3), .server(1), .server(4)])
    let summary = try collect()
    #expect(summary.outcome == .failed)
    #expect(summary.lost == ["server-1", "server-3", "server-4"])
    #expect(summary.reasons.first?.hasPrefix("lost server-1, server-3, server-4: a step needs 4 of 5 servers") == true)
  }

  @Test func unfinishedNodesAreLost() throws {
    try leaveAll(but: [.server(1)])
    try leave(.server(1), on: "host-1", outcome: .failed, steps: 2)
    let summary = try collect()
    #expect(summary.outcome == .completed && summary.lost == ["server-1"] && summary.servers[1].step == 2)
  }

  @Test func twoThatHaveTheSameNode() throws {
    try leaveAll()
    try leave(.worker(2), on: "host-1")
    let failure = #expect(throws: Failure.self) { try collect() }
    #expect(
      failure?.description
        == "worker-2 is in \(host("host-0").path) and in \(host("host-1").path); pass only the one of this run"
    )
    #expect(throws: Failure.self) { try collect(["host-0", "host-0"]) }
    #expect(!exists(result.path))
  }

  @Test func otherDirectoriesAreRejected() throws {
    try leaveAll()
    for name in ["nowhere", "host-0/nodes/server-0"] {
      let failure = #expect(throws: Failure.self) { try collect([name]) }
      #expect(failure?.description.contains("\(temporary.path)/\(name) is not a run directory") == true)
    }
    try FileManager.default.createDirectory(atPath: host("evil").path, withIntermediateDirectories: true)
    try FileManager.default.createSymbolicLink(
      atPath: "\(host("evil").path)/nodes", withDestinationPath: "\(host("host-0").path)/nodes")
    #expect(throws: Failure.self) { try collect(["evil"]) }
  }

  /// Links in a host's directory do not copy other files into the run.
  @Test func linksAreNotFollowed() throws {
    try leaveAll(but: [.server(1)])
    let secret = try temporary.write("precious", to: "secret")
    for path in [host("host-0").log(of: .server(0)), host("host-0").summary(of: .server(2))] {
      try FileManager.default.removeItem(atPath: path)
      try FileManager.default.createSymbolicLink(atPath: path, withDestinationPath: secret)
    }
    // A directory in place of a node's, a pipe without a writer, and a directory in place of a file.
    try leave(.server(1), on: "elsewhere")
    try FileManager.default.createSymbolicLink(
      atPath: host("host-1").nodeDirectory(of: .server(1)),
      withDestinationPath: host("elsewhere").nodeDirectory(of: .server(1)))
    try FileManager.default.removeItem(atPath: host("host-1").log(of: .worker(1)))
    #expect(mkfifo(host("host-1").log(of: .worker(1)), 0o644) == 0)
    try FileManager.default.removeItem(atPath: host("host-1").summary(of: .worker(1)))
    #expect(mkdir(host("host-1").summary(of: .worker(1)), 0o755) == 0)
    let summary = try collect()
    #expect(summary.lost == ["server-1", "server-2", "worker-1"])
    for path in [
      result.log(of: .server(0)), result.summary(of: .server(2)), result.summary(of: .server(1)),
      result.metrics(of: .server(1)), result.log(of: .worker(1)), result.summary(of: .worker(1)),
    ] {
      #expect(!exists(path), "\(path)")
    }
    #expect(exists(result.metrics(of: .worker(1))))
  }

  @Test func onlyFilesOfTheTableAreTaken() throws {
    try leaveAll()
    let server = host("host-0").nodeDirectory(of: .server(0))
    let names = [
      "checkpoint-2.safetensors", "checkpoint-03.safetensors", "checkpoint-4.safetensors", "checkpoint--1.safetensors",
      "id_rsa", ".bashrc", "summary.json.bak", "\u{1B}[2J",
      // The user's program would read it.
      "program-state",
    ]
    for name in names { try Data("x".utf8).write(to: URL(filePath: "\(server)/\(name)")) }
    for name in ["worker-4", "server-07", "x"] {
      try FileManager.default.createDirectory(
        atPath: "\(host("host-0").path)/nodes/\(name)", withIntermediateDirectories: true)
    }
    #expect(try collect().outcome == .completed)
    #expect(
      try FileManager.default.contentsOfDirectory(atPath: result.nodeDirectory(of: .server(0))).sorted() == [
        "checkpoint-2.safetensors", "checkpoint-3.safetensors", "log.txt", "metrics.jsonl", "summary.json",
      ])
    #expect(try FileManager.default.contentsOfDirectory(atPath: "\(result.path)/nodes").count == 9)
  }

  @Test func oversizedFilesAreSkipped() throws {
    try leaveAll()
    for (path, name) in [
      (host("host-0").metrics(of: .server(0)), "metrics.jsonl"), (host("host-0").log(of: .server(0)), "log.txt"),
      (host("host-0").checkpoint(of: .server(0), step: 3), "checkpoint-3.safetensors"),
      (host("host-0").summary(of: .server(0)), "summary.json"),
    ] {
      let limit = try #require(NodeFile.called(name, in: topology)).file.limit(in: topology)
      // A file with a hole has any size at no cost.
      #expect(truncate(path, off_t(limit) + 1) == 0)
    }
    let summary = try collect()
    #expect(summary.outcome == .completed && summary.lost == ["server-0"])
    #expect(try FileManager.default.contentsOfDirectory(atPath: result.nodeDirectory(of: .server(0))).isEmpty)
  }

  @Test func theTableOfFiles() throws {
    func limit(_ name: String) -> Int? { NodeFile.called(name, in: topology)?.file.limit(in: topology) }
    #expect(limit("summary.json") == 1 << 20 && limit("log.txt") == 64 << 20)
    #expect(limit("metrics.jsonl") == (1 << 20) + 3 * (4096 + 256 * 9))
    #expect(limit("checkpoint-3.safetensors") == 4 * (16 + 512) + 4 * (128 + 16 * 4) + 64 * 1024)
    #expect(limit("checkpoint-0.safetensors") != nil)
    for name in [
      "", "checkpoint-4.safetensors", "checkpoint-.safetensors", "../summary.json", "hosts.json", "Log.txt",
    ] {
      #expect(limit(name) == nil, "\(name)")
    }
  }

  /// False summaries do not crash the program, and are not summed.
  @Test(arguments: [
    ("\"step\" : 3", "\"step\" : 9223372036854775807"), ("\"step\" : 3", "\"step\" : -1"),
    ("\"step\" : 3", "\"step\" : 2"),
    ("\"id\" : \"server-0\"", "\"id\" : \"server-1\""),
    ("\"seed\" : 1", "\"seed\" : 2"),
    ("\"dropped\" : {", "\"dropped\" : {\"worker-0\": {\"late\": -5}"),
    ("\"dropped\" : {", "\"dropped\" : {\"x\": {\"late\": 5}"),
    (
      "\"usage\" : [",
      "\"usage\" : [{\"step\": 3, \"resident_bytes\": 9223372036854775807, \"proportional_bytes\": 1, "
        + "\"cpu\": {\"machine\": 0, \"links\": 0, \"network\": 0, \"work\": 0, \"records\": 0}}"
    ),
    ("\"outcome\" : \"completed\"", "\"outcome\" : \"won\""), ("\"outcome\" : \"completed\"", "\"outcome\" : 1"),
    ("\"started_at\" : ", "\"last_step_at\" : 1e308, \"started_at\" : -1e308, \"x\" : "),
    ("{", "["), ("{", "{\"loss\": 1e301,"),
    ("{", "{\"accuracy\": 1.5,"), ("{", String(repeating: "[", count: 500_000)), ("{", "\u{0}"),
  ])
  func impossibleSummaries(old: String, new: String) throws {
    try leaveAll()
    let path = host("host-0").summary(of: .server(0))
    let text = try String(contentsOfFile: path, encoding: .utf8)
    let range = try #require(text.range(of: old), "\(old) is not in \(text)")
    try text.replacingCharacters(in: range, with: new).write(toFile: path, atomically: true, encoding: .utf8)
    let summary = try collect()
    #expect(summary.outcome == .completed && summary.lost == ["server-0"])
    #expect(!exists(result.summary(of: .server(0))))
    #expect(summary.servers[0].step == 3, "its metrics say so")
  }

  @Test func metricsAndModelsAreChecked() throws {
    try leaveAll()
    try FileManager.default.removeItem(atPath: host("host-0").summary(of: .worker(0)))
    try Data("{\"step\":9223372036854775807}\n[\n\u{0}\n".utf8).write(
      to: URL(filePath: host("host-0").metrics(of: .worker(0))))
    let model = Vector([.infinity, 1, .nan, 2])
    try Safetensors.write(
      [.init(vector: model, tensors: topology.model.tensors)], to: host("host-0").checkpoint(of: .server(0), step: 3))
    let summary = try collect()
    #expect(summary.outcome == .completed && summary.lost == ["worker-0"] && summary.workers[0].step == 0)
    #expect(summary.modelSpread == nil)
  }

  @Test func logsAreSanitizedOnATerminal() throws {
    let path = temporary["log.txt"]
    let lines = (0..<9).map { "line \($0) \u{1B}[31m\u{9B}\u{202E}\r\u{2028}é" }.joined(separator: "\n")
    try Data((lines + "\n" + String(repeating: "x", count: 1000)).utf8 + [0xFF]).write(to: URL(filePath: path))
    let text = lastLines(ofLog: path)
    #expect(
      text.split(separator: "\n").count == 5
        && text.contains("\n    line 8 \u{FFFD}[31m\u{FFFD}\u{FFFD}\u{FFFD}\u{FFFD}é\n"))
    #expect(text.hasSuffix("xxx...") && text.unicodeScalars.count < 700)
    #expect(lastLines(ofLog: "/nowhere").isEmpty)
  }
}
