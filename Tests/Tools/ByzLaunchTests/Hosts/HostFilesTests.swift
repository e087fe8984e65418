import ByzNumerics
import ByzProtocol
import ByzRunStore
import ByzSystem
import ByzTopology
import Foundation
import TestSupport
import Testing

@testable import ByzLaunch

/// The files that a host sends, and those that it must not send.
@Suite struct HostFilesTests {
  private let temporary = TemporaryDirectory()
  private let topology: Topology
  private let directory: RunDirectory
  private let remote: RunDirectory
  private let nodes: [NodeID] = [.server(0), .worker(3)]

  init() throws {
    topology = try Topology(
      yaml: """
        model: {analytic: quadratic, dimension: 10}
        training: {steps: 5}
        servers: {count: 5, byzantine: 1}
        workers: {count: 4, byzantine: 1}
        """, file: "test.yaml")
    directory = RunDirectory(path: temporary["here"])
    remote = RunDirectory(path: temporary["there"])
    for node in topology.quorums.nodeIDs { try directory.makeDirectory(of: node) }
    for node in nodes { try remote.makeDirectory(of: node) }
  }

  private func write(_ bytes: [UInt8], to file: String, of node: NodeID = .server(0)) throws {
    try Data(bytes).write(to: URL(filePath: "\(remote.nodeDirectory(of: node))/\(file)"))
  }

  private func writeModel(_ value: Float, to file: String, in other: Topology? = nil) throws {
    let topology = other ?? topology
    try ExportedFile.write(
      Vector([Float](repeating: value, count: topology.model.dimension)), of: topology,
      to: "\(remote.nodeDirectory(of: .server(0)))/\(file)")
  }

  /// Returns whether everything was sent.
  @discardableResult private func pass(_ stream: inout DirectoryStream, to files: inout HostFiles) throws -> Bool {
    var copy = files
    let isAll = try stream.sendChanges { event, bytes in
      guard case .piece(let node, let file, let offset) = event else { return }
      try copy.write(bytes, node: node, file: file, offset: offset)
    }
    files = copy
    return isAll
  }

  private func contents(_ run: RunDirectory) throws -> [String: Data] {
    var found: [String: Data] = [:]
    for node in nodes {
      for file in try FileManager.default.contentsOfDirectory(atPath: run.nodeDirectory(of: node)) {
        found["\(node)/\(file)"] = FileManager.default.contents(atPath: "\(run.nodeDirectory(of: node))/\(file)")
      }
    }
    return found
  }

  /// Files grow at random, and sometimes a new follower continues from the lengths of the last one.
  @Test(arguments: 0..<30 as Range<UInt64>) func newContentIsCopied(seed: UInt64) throws {
    var generator = SeededGenerator(seed: seed)
    var files = HostFiles(of: nodes, in: directory, topology)
    var stream = DirectoryStream(of: nodes, in: remote, topology)
    var written: [String: [UInt8]] = [:]
    for _ in 0..<20 {
      let node = nodes[generator.index(below: 2)]
      let file = ["log.txt", "metrics.jsonl"][generator.index(below: 2)]
      let new = (0..<generator.index(below: 3_000)).map { _ in UInt8(truncatingIfNeeded: generator.next()) }
      written["\(node)/\(file)", default: []] += new
      try write(written["\(node)/\(file)"] ?? [], to: file, of: node)
      if generator.index(below: 2) == 0 { try pass(&stream, to: &files) }
      if generator.index(below: 5) == 0 {
        files = HostFiles(of: nodes, in: directory, topology)
        stream = DirectoryStream(of: nodes, in: remote, topology, lengths: files.lengths)
      }
    }
    try write(Array("{}".utf8), to: "summary.json")
    try writeModel(7, to: "checkpoint-5.safetensors")
    try write(Array("exit 0\n".utf8), to: "exit-status")
    // This file is not sent.
    try write([1], to: ".checkpoint-5.safetensors.part")
    try pass(&stream, to: &files)
    #expect(files.exits == [.server(0): .ended(.exited(0))])
    var expected = try contents(remote)
    expected["server-0/.checkpoint-5.safetensors.part"] = nil
    #expect(try contents(directory).filter { !$0.value.isEmpty } == expected.filter { !$0.value.isEmpty })
  }

  /// The launcher is away for any number of trims. Connections break in the middle of a file.
  @Test(arguments: 0..<30 as Range<UInt64>) func trimmedFilesAreCopied(seed: UInt64) throws {
    var generator = SeededGenerator(seed: seed)
    var files = HostFiles(of: nodes, in: directory, topology)
    var stream = DirectoryStream(of: nodes, in: remote, topology)
    let there = remote.recent(of: .server(0))
    let here = directory.recent(of: .server(0))
    var number = 0
    for _ in 0..<40 {
      let log = LineFile(try OwnedDescriptor.appending(to: there))
      for _ in 0...generator.index(below: 40) {
        number += 1
        // Equal lengths and equal lines make different versions look alike.
        try log.append(seed.isMultiple(of: 2) ? "the same line\n" : "line \(1_000_000 + number)\n")
        trimFile(at: there, above: 600, firstLine: "trimmed \(10_000 + number)")
      }
      if generator.index(below: 3) == 0 {
        if generator.index(below: 2) == 0 { truncate(here, off_t((try? UntrustedFile(here).size) ?? 0) / 2) }
        files = HostFiles(of: nodes, in: directory, topology)
        stream = DirectoryStream(of: nodes, in: remote, topology, lengths: files.lengths)
      }
      guard generator.index(below: 2) == 0 else { continue }
      try pass(&stream, to: &files)
      #expect(FileManager.default.contentsEqual(atPath: here, andPath: there))
      var again = DirectoryStream(of: nodes, in: remote, topology, lengths: files.lengths)
      _ = again.sendChanges { event, _ in Issue.record("\(event) is sent again") }
    }
  }

  /// The hole in place of the previous host's lines is never sent.
  @Test func aContinuedFileIsTrimmed() throws {
    var files = HostFiles(of: nodes, in: directory, topology)
    try files.write(Array("former\n".utf8), node: "server-0", file: "log.txt", offset: 0)
    try HostDirectory(path: remote.path).extendFiles(of: nodes, to: files.lengths, in: topology)
    let log = LineFile(try OwnedDescriptor.appending(to: remote.log(of: .server(0))))
    for (line, expected) in [("a\n", "former\na\n"), ("b\n", "former\na\nb\n"), ("c\n", "x\nb\nc\n")] {
      try log.append(line)
      trimFile(at: remote.log(of: .server(0)), above: 11, firstLine: "x")
      var stream = DirectoryStream(of: nodes, in: remote, topology, lengths: files.lengths)
      try pass(&stream, to: &files)
      #expect(FileManager.default.contents(atPath: directory.log(of: .server(0))) == Data(expected.utf8))
    }
  }

  /// Only trimmed files may start again: the others have the history of the run.
  @Test func metricsAreNotReplaced() throws {
    var files = HostFiles(of: nodes, in: directory, topology)
    try files.write([1], node: "server-0", file: "metrics.jsonl", offset: 0)
    #expect(throws: Failure.self) {
      try files.write([2], node: "server-0", file: "metrics.jsonl", offset: 0)
    }
  }

  @Test func exitsAreSentLast() throws {
    for file in ["exit-status", "summary.json", "log.txt", "checkpoint-3.safetensors", "metrics.jsonl"] {
      try write(Array("signal 9\n".utf8), to: file)
    }
    var told: [String] = []
    var stream = DirectoryStream(of: nodes, in: remote, topology)
    let isAll = stream.sendChanges { event, _ in
      if case .piece(_, let file, _) = event { told.append(file) }
    }
    #expect(isAll && told == ["metrics.jsonl", "log.txt", "checkpoint-3.safetensors", "summary.json", "exit-status"])
  }

  /// Over a slow connection a checkpoint takes minutes. Nodes whose exit is delayed for so long would count as lost.
  @Test func checkpointsDelayNothingElse() throws {
    let topology = try Topology(
      yaml: """
        model: {analytic: quadratic, dimension: 250000}
        training: {steps: 5}
        servers: {count: 5, byzantine: 1}
        workers: {count: 4, byzantine: 1}
        """, file: "test.yaml")
    for node in nodes {
      for file in ["summary.json", "exit-status"] { try write(Array("exit 0\n".utf8), to: file, of: node) }
    }
    // Four pieces.
    try writeModel(7, to: "checkpoint-5.safetensors", in: topology)
    var files = HostFiles(of: nodes, in: directory, topology)
    var stream = DirectoryStream(of: nodes, in: remote, topology)
    let isAllAtOnce = try pass(&stream, to: &files)
    #expect(!isAllAtOnce && files.exits == [.worker(3): .ended(.exited(0))])
    let isAll = try (0..<3).contains { _ in try pass(&stream, to: &files) }
    #expect(isAll && files.exits[.server(0)] == .ended(.exited(0)))
    #expect(try contents(directory) == contents(remote))
  }

  /// The node ends while its files are read. Without its summary it would count as lost.
  @Test func theSummaryPrecedesTheExitStatus() throws {
    try write(Array("x".utf8), to: "log.txt")
    try write(Array("again\n".utf8), to: "exit-status")
    var told: [String] = []
    var stream = DirectoryStream(of: nodes, in: remote, topology)
    for _ in 1...2 {
      _ = try stream.sendChanges { event, bytes in
        guard case .piece(_, let file, _) = event else { return }
        told.append("\(file): \(String(decoding: bytes, as: UTF8.self))")
        guard file == "log.txt" else { return }
        try write(Array("{}".utf8), to: "summary.json")
        try Data("exit 0\n".utf8).write(to: URL(filePath: remote.exitFile(of: .server(0))), options: .atomic)
      }
    }
    #expect(told == ["log.txt: x", "exit-status: again\n", "summary.json: {}", "exit-status: exit 0\n"])
  }

  @Test(arguments: [
    ("server-1", "log.txt", 0), ("worker-0", "log.txt", 0), ("server-9", "log.txt", 0), ("../server-0", "log.txt", 0),
    ("", "log.txt", 0), ("server-0", "../server-1/log.txt", 0), ("server-0", "/etc/passwd", 0),
    ("worker-3", "program-state", 0), ("server-0", "summary.json.part", 0), ("server-0", "", 0), ("server-0", ".", 0),
    ("server-0", "checkpoint-6.safetensors", 0), ("server-0", "checkpoint--1.safetensors", 0),
    ("server-0", "checkpoint-05.safetensors", 0), ("server-0", "checkpoint-/../x.safetensors", 0),
    ("server-0", "log.txt", 1), ("server-0", "log.txt", -1), ("server-0", "log.txt", Int.max),
    ("server-0", "log.txt", Int.min), ("server-0", "exit-status", 0), ("server-0", "log.txt\u{0}", 0),
    ("worker-3", "checkpoint-5.safetensors", 0), ("server-0", "checkpoint-5.safetensors.part.part", 0),
    ("server-0", "checkpoint-5.safetensors", 1), ("server-0", "checkpoint-5.safetensors.sending", 0),
  ]) func violationsAreRejected(node: String, file: String, offset: Int) throws {
    var files = HostFiles(of: nodes, in: directory, topology)
    let before = try FileManager.default.subpathsOfDirectory(atPath: temporary.path)
    #expect(throws: Failure.self) { try files.write([1], node: node, file: file, offset: offset) }
    #expect(try FileManager.default.subpathsOfDirectory(atPath: temporary.path) == before)
    #expect(files.lengths.isEmpty && files.exits.isEmpty)
  }

  @Test func filesAreBounded() throws {
    for name in ["metrics.jsonl", "recent.jsonl", "log.txt", "summary.json", "exit-status", "checkpoint-0.safetensors"]
    {
      let kind = try #require(NodeFile.called(name, in: topology)).file
      let file = name + (kind.isLarge ? FileTransfer.partSuffix : "")
      let limit = kind.limit(in: topology)
      var files = HostFiles(of: nodes, in: directory, topology)
      #expect(throws: Failure.self) {
        try files.write([UInt8](repeating: 1, count: limit + 1), node: "server-0", file: file, offset: 0)
      }
      guard file != "exit-status" else { continue }
      try files.write([UInt8](repeating: 1, count: limit), node: "server-0", file: file, offset: 0)
      #expect(throws: Failure.self) { try files.write([1], node: "server-0", file: file, offset: limit) }
    }
  }

  /// Until the disk has room, bytes are buffered.
  /// Otherwise the file would look as if it could not be written here.
  @Test func aCheckpointIsNotContinuedAfterTheExit() throws {
    var files = HostFiles(of: nodes, in: directory, topology)
    let part = "checkpoint-5.safetensors.part"
    try files.write([1, 2], node: "server-0", file: part, offset: 0)
    try files.write(Array("exit 0\n".utf8), node: "server-0", file: "exit-status", offset: 0)
    #expect(throws: Failure.self) { try files.write([3], node: "server-0", file: part, offset: 2) }
    #expect(files.areComplete && files.lengths["server-0/\(part)"] == nil)
  }

  @Test func aFullDiskDelaysWriting() throws {
    var files = HostFiles(of: nodes, in: directory, topology)
    let nodeDirectory = directory.nodeDirectory(of: .server(0))
    try files.write([1, 2], node: "server-0", file: "log.txt", offset: 0)
    try FileManager.default.moveItem(atPath: nodeDirectory, toPath: "\(nodeDirectory)-away")
    for offset in 2...3 { try files.write([UInt8(offset + 1)], node: "server-0", file: "log.txt", offset: offset) }
    try FileManager.default.moveItem(atPath: "\(nodeDirectory)-away", toPath: nodeDirectory)
    try files.write([5], node: "server-0", file: "log.txt", offset: 4)
    #expect(FileManager.default.contents(atPath: directory.log(of: .server(0))) == Data([1, 2, 3, 4, 5]))
  }

  /// The old directory was removed, or the run continues on another host.
  @Test func contentOfANewDirectoryIsAppended() throws {
    var files = HostFiles(of: nodes, in: directory, topology)
    try files.write(Array("former\n".utf8), node: "server-0", file: "log.txt", offset: 0)
    try HostDirectory(path: remote.path).extendFiles(of: nodes, to: files.lengths, in: topology)
    var stream = DirectoryStream(of: nodes, in: remote, topology, lengths: files.lengths)
    // As a node does.
    let log = try #require(FileHandle(forWritingAtPath: remote.log(of: .server(0))))
    try log.seekToEnd()
    try log.write(contentsOf: Data("new\n".utf8))
    try pass(&stream, to: &files)
    #expect(FileManager.default.contents(atPath: directory.log(of: .server(0))) == Data("former\nnew\n".utf8))
  }

  /// Even if the disk stays full, nodes continue. The next follower gets the rest.
  @Test func theBufferIsBounded() throws {
    var files = HostFiles(of: nodes, in: directory, topology)
    let nodeDirectory = directory.nodeDirectory(of: .server(0))
    try FileManager.default.moveItem(atPath: nodeDirectory, toPath: "\(nodeDirectory)-away")
    try files.write([UInt8](repeating: 1, count: 64 << 20), node: "server-0", file: "log.txt", offset: 0)
    try files.write([1], node: "server-0", file: "metrics.jsonl", offset: 0)
    #expect(!files.areComplete)
    try FileManager.default.moveItem(atPath: "\(nodeDirectory)-away", toPath: nodeDirectory)
    // Writing now would leave a hole.
    try files.write([2], node: "server-0", file: "metrics.jsonl", offset: 1)
    #expect(!FileManager.default.fileExists(atPath: directory.metrics(of: .server(0))))
  }

  /// A user may have emptied a log to make room, which must not end nodes.
  @Test func aFileChangedHereIsAbandoned() throws {
    var files = HostFiles(of: nodes, in: directory, topology)
    try files.write([1, 2], node: "server-0", file: "log.txt", offset: 0)
    let log = directory.log(of: .server(0))
    #expect(truncate(log, 0) == 0)
    for offset in 2...3 { try files.write([9], node: "server-0", file: "log.txt", offset: offset) }
    #expect(FileManager.default.contents(atPath: log) == Data())
  }

  /// The second execution writes a model of the same step and size, keeps another, and deletes the third.
  @Test(arguments: [false, true]) func bestModelsAreThoseOfTheLastEnd(reconnects: Bool) throws {
    var files = HostFiles(of: nodes, in: directory, topology)
    var stream = DirectoryStream(of: nodes, in: remote, topology)
    for step in 2...4 { try writeModel(1, to: "best-\(step).safetensors") }
    try write([1], to: "metrics.jsonl")
    try pass(&stream, to: &files)
    #expect(try contents(directory).count == 1)
    try write([1], to: "summary.json")
    #expect(try (0..<3).contains { _ in try pass(&stream, to: &files) })
    #expect(try contents(directory) == contents(remote))

    try write([1, 2], to: "metrics.jsonl")
    for step in [1, 3] { try writeModel(2, to: "best-\(step).safetensors") }
    unlink("\(remote.nodeDirectory(of: .server(0)))/best-4.safetensors")
    if reconnects {
      files = HostFiles(of: nodes, in: directory, topology)
      stream = DirectoryStream(of: nodes, in: remote, topology, lengths: files.lengths)
    }
    #expect(try (0..<3).contains { _ in try pass(&stream, to: &files) })
    #expect(try contents(directory) == contents(remote))
  }

  @Test func aHostCannotFillTheDiskWithBestModels() throws {
    var files = HostFiles(of: nodes, in: directory, topology)
    try writeModel(1, to: "model")
    let model = Array(try #require(try contents(remote)["server-0/model"]))
    for step in 0...5 { try files.write(model, node: "server-0", file: "best-\(step).safetensors", offset: 0) }
    #expect(try contents(directory).count == topology.settings.keptBestModels)
  }

  /// A restarted node ends again, and its new files replace the old ones.
  @Test func replacedFilesAreReplacedHere() throws {
    var files = HostFiles(of: nodes, in: directory, topology)
    var stream = DirectoryStream(of: nodes, in: remote, topology)
    for (nodeExit, summary) in [("signal 9\n", "{}"), ("again\n", "{\"step\": 1}"), ("exit 0\n", "{}")] {
      // As nodes do: the whole file is replaced.
      for (file, text) in [("summary.json", summary), ("exit-status", nodeExit)] {
        try Data(text.utf8).write(
          to: URL(filePath: "\(remote.nodeDirectory(of: .server(0)))/\(file)"), options: .atomic)
      }
      try pass(&stream, to: &files)
      #expect(try contents(directory) == contents(remote) && files.exits[.server(0)] == NodeExit(nodeExit))
    }
  }

  @Test func linksAreNotFollowed() throws {
    let victim = try temporary.write("", to: "victim")
    var files = HostFiles(of: nodes, in: directory, topology)
    try FileManager.default.createSymbolicLink(
      atPath: "\(directory.nodeDirectory(of: .server(0)))/log.txt", withDestinationPath: victim)
    try files.write([1], node: "server-0", file: "log.txt", offset: 0)
    #expect(FileManager.default.contents(atPath: victim)?.isEmpty == true)
  }

  @Test func exitsAreSpelledOneWay() {
    for nodeExit in [
      NodeExit.ended(.exited(0)), .ended(.exited(255)), .ended(.signalled(9)), .stopped, .late, .restarted, .unseen,
      .returning(.exited(75)), .returning(.signalled(9)),
    ] {
      #expect(nodeExit.text.flatMap { NodeExit($0) } == nodeExit)
    }
    for text in [
      "", "\n", "exit\n", "exit 0", "exit 0 \n", "exit -1\n", "exit 256\n", "signal 9\n\n", "gone 1\n", "late",
      "late \n",
    ] {
      #expect(NodeExit(text) == nil, "\(text)")
    }
  }
}
