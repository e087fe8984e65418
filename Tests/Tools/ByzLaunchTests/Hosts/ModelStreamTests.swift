import ByzNumerics
import ByzProtocol
import ByzRunStore
import ByzSystem
import ByzTopology
import Foundation
import TestSupport
import Testing

@testable import ByzLaunch

/// How the run's model gets from hosts with one server each to the launcher.
@Suite final class ModelStreamTests {
  private let temporary = TemporaryDirectory()
  private let directory: RunDirectory
  private let remote: RunDirectory
  private var topology: Topology
  private var connections: [Int: (stream: ModelStream, files: HostFiles)] = [:]
  private var bytesSent = 0
  private var now = MonotonicTime(milliseconds: 0)

  init() throws {
    topology = try Self.topology(dimension: 1)
    directory = RunDirectory(path: temporary["here"])
    remote = RunDirectory(path: temporary["there"])
    for run in [directory, remote] { try run.makeDirectories(for: topology) }
  }

  private static func topology(dimension: Int) throws -> Topology {
    try Topology(
      yaml: """
        model: {analytic: quadratic, dimension: \(dimension)}
        training: {steps: 100000}
        checkpoint: {every: 10}
        servers: {count: 5, byzantine: 1}
        workers: {count: 4, byzantine: 1}
        """, file: "test.yaml")
  }

  /// Makes a checkpoint take three pieces.
  private func enlarge() throws { topology = try Self.topology(dimension: 150_000) }

  private func save(_ step: Int, on server: Int, value: Float = 1) throws {
    let model = Vector([Float](repeating: value, count: topology.model.dimension))
    try remote.write(Checkpoint(step: step, model: model), of: .server(server), in: topology)
  }

  private func contents(_ run: RunDirectory, _ step: Int, of server: Int = 0) -> Data? {
    FileManager.default.contents(atPath: run.checkpoint(of: .server(server), step: step))
  }

  /// Lets a host send up to `pieces`, over a new connection if it has none.
  private func pass(_ server: Int, pieces: Int = 100, isRunning: Bool) throws {
    let node = NodeID.server(server)
    var files = connections[server]?.files ?? HostFiles(of: [node], in: directory, topology)
    var stream =
      connections[server]?.stream ?? ModelStream(of: node, in: remote, topology, lengths: files.lengths, serverCount: 1)
    for sent in 0...pieces {
      guard stream.plan(among: remote.names(of: node), isRunning: isRunning, now: now), sent < pieces else { break }
      try stream.sendPiece(now: now) { event, bytes in
        guard case .piece(let node, let file, let offset) = event else { return }
        try files.write(bytes, node: node, file: file, offset: offset)
        bytesSent += bytes.count
      }
    }
    connections[server] = (stream, files)
  }

  /// The servers have stopped far apart, or were killed, and have no summary.
  @Test(arguments: [[[27, 28, 29], [31, 32, 33], [35, 36, 37]], [[], [30], [30, 40]]])
  func stoppedServersLeaveTheirNewestCommonStep(last: [[Int]]) throws {
    for (server, steps) in last.enumerated() {
      for step in [10, 20] + steps { try save(step, on: server) }
      var files = HostFiles(of: [.server(server)], in: directory, topology)
      var stream = DirectoryStream(of: [.server(server)], in: remote, topology, lengths: files.lengths)
      let isAll = try (0..<10).contains { _ in
        try stream.sendChanges { event, bytes in
          guard case .piece(let node, let file, let offset) = event else { return }
          try files.write(bytes, node: node, file: file, offset: offset)
        }
      }
      #expect(isAll && files.areComplete)
    }
    #expect(try directory.newestModelStep(in: topology) == 20 && directory.medianModel(in: topology).step == 20)
  }

  @Test func nothingOlderThanTheModelIsSent() throws {
    for server in 0..<4 {
      for step in [10, 20, 30] { try save(step, on: server) }
      bytesSent = 0
      try pass(server, isRunning: false)
    }
    #expect(bytesSent == contents(remote, 30, of: 3)?.count)
  }

  /// Each connection breaks after one piece, and meanwhile the server deletes the file.
  @Test func aTransferContinuesFromTheLastByte() throws {
    try enlarge()
    try save(10, on: 0)
    let expected = try #require(contents(remote, 10))
    for round in 1...3 {
      #expect(contents(directory, 10) == nil)
      connections = [:]
      try pass(0, pieces: 1, isRunning: true)
      for step in 1...9 { try save(100 * round + 10 * step, on: 0) }
    }
    #expect(contents(remote, 10) == nil && contents(directory, 10) == expected && bytesSent == expected.count)
    #expect(remote.names(of: .server(0)).count { $0.hasSuffix(".sending") } <= 2)
    try pass(0, isRunning: false)
    #expect(!remote.names(of: .server(0)).contains { $0.hasSuffix(".sending") })
  }

  /// The run has gone back, and the step has another file of the same size.
  @Test(arguments: [1, 3], [false, true]) func aReplacedFileIsSentAgain(pieces: Int, reconnects: Bool) throws {
    try enlarge()
    try save(10, on: 0)
    try pass(0, pieces: pieces, isRunning: true)
    try save(10, on: 0, value: 2)
    if reconnects { connections = [:] }
    try pass(0, isRunning: false)
    #expect(contents(directory, 10) == contents(remote, 10))
    connections = [:]
    bytesSent = 0
    try pass(0, isRunning: false)
    #expect(bytesSent == 0)
  }

  /// A checkpoint appears each second. The hosts can send every 5th, 12th and 40th, and the last loses its connection
  /// after each piece.
  @Test func hostsOfDifferentSpeedsMeetAtOneStep() throws {
    var steps = Set<Int>()
    var maxFiles = 0
    for second in 1...200 {
      now = MonotonicTime(milliseconds: 1_000 * second)
      for (server, period) in [1, 12, 40].enumerated() {
        // As `save`, but without waiting for the disk.
        if second == 1 { try save(10, on: server) }
        let path = { self.remote.checkpoint(of: .server(server), step: 10 * $0) }
        link(path(second - 1), path(second))
        unlink(path(second - 4))
        try pass(server, pieces: second % period == 0 ? 1 : 0, isRunning: true)
        if server == 2 && second % period == 0 { connections[server] = nil }
        maxFiles = max(maxFiles, directory.names(of: .server(server)).count)
      }
      if let step = directory.newestCommonStep(in: topology) { steps.insert(step) }
    }
    #expect(steps.count >= 3 && directory.newestModelStep(in: topology) ?? 0 >= 1_280, "\(steps)")
    #expect(maxFiles <= Checkpoint.maxCount + 8)
  }

  @Test func aRunningServerPausesBetweenTransfers() throws {
    try enlarge()
    try save(10, on: 0)
    try pass(0, pieces: 1, isRunning: true)
    try save(20, on: 0)
    for (seconds, isSent) in [(10, false), (39, false), (40, true)] {
      now = MonotonicTime(milliseconds: 1_000 * seconds)
      try pass(0, isRunning: true)
      #expect(contents(directory, 10) != nil && (contents(directory, 20) != nil) == isSent)
    }
  }

  /// The model needs the liar's file. It sends later steps, unfinished files, and garbage under the model's name.
  @Test func aLiarNeitherTakesTheModelAwayNorFillsTheDisk() throws {
    for server in 0..<3 {
      try save(30, on: server)
      try pass(server, isRunning: false)
    }
    let valid = Array(try #require(contents(remote, 30)))
    var files = HostFiles(of: [.server(0)], in: directory, topology)
    for step in stride(from: 0, to: 1_000, by: 5) {
      try files.write(valid, node: "server-0", file: "checkpoint-\(step).safetensors", offset: 0)
      try files.write(valid.dropLast(), node: "server-0", file: "checkpoint-30.safetensors", offset: 0)
      try files.write(valid, node: "server-0", file: "checkpoint-\(step).safetensors.part", offset: 0)
    }
    #expect(directory.newestModelStep(in: topology) == 30)
    #expect(directory.names(of: .server(0)).count <= Checkpoint.maxCount + 10)
  }

  @Test func unusableFilesDoNotCountAndAreExplained() throws {
    for server in 0..<3 {
      try save(30, on: server, value: server == 2 ? .nan : 1)
      try pass(server, isRunning: false)
    }
    #expect(remote.newestModelStep(in: topology) == nil && directory.newestCommonStep(in: topology) == nil)
    let failure = #expect(throws: RunDirectoryFailure.self) { try self.directory.medianModel(in: self.topology) }
    #expect(failure?.description.contains("a file of server-2 was rejected") == true)
  }
}
