import ByzProtocol
import ByzSystem
import ByzTopology
import Foundation
import TestSupport
import Testing

@testable import ByzHistory
@testable import ByzRunStore

/// Run directories with false or hostile files.
@Suite(.timeLimit(.minutes(10))) struct ForeignRunTests {
  private let temporary = TemporaryDirectory()
  private let directory: RunDirectory
  private let topology: Topology

  init() throws {
    topology = try shortRun()
    directory = RunDirectory(path: temporary["run"])
    try directory.makeDirectories(for: topology)
    try directory.write(topology)
  }

  /// The run writes the description of its program into the topology, which is long with many tensors.
  @Test func aTopologyOfManyTensorsIsRead() throws {
    let text = try String(contentsOfFile: directory.topology, encoding: .utf8)
    let long = "\(text)# \(String(repeating: "x", count: 2 << 20))\n"
    try long.write(toFile: directory.topology, atomically: true, encoding: .utf8)
    #expect(try directory.readTopology() == topology && TopologyFile(path: directory.topology).read() == topology)
  }

  /// A pipe without a writer, and a link to an endless file.
  private static let traps: [@Sendable (String) -> Int32] = [{ mkfifo($0, 0o644) }, { symlink("/dev/zero", $0) }]

  @Test(arguments: 0..<2) func readingAlwaysEnds(trap: Int) throws {
    func lay(_ path: String) throws {
      unlink(path)
      try #require(Self.traps[trap](path) == 0)
    }
    for node in topology.quorums.nodeIDs {
      for path in [
        directory.metrics(of: node), directory.log(of: node), directory.summary(of: node), directory.exitFile(of: node),
        directory.checkpoint(of: node, step: 3), directory.evidence(against: .worker(0), of: node),
        "\(directory.nodeDirectory(of: node))/lock",
      ] { try lay(path) }
    }
    for path in [directory.summary, directory.topology] { try lay(path) }
    #expect(throws: RunDirectoryFailure.self) { try directory.readTopology() }
    #expect(directory.readSummary() == nil)
    #expect(directory.convictions(in: topology).isEmpty)
    #expect(directory.readExit(of: .server(0)) == nil)
    #expect(directory.lastLines(ofLogOf: .server(0)).isEmpty)
    #expect(throws: RunDirectoryFailure.self) { try directory.medianModel(in: topology) }
    #expect(try directory.checkpoints(of: .server(0), in: topology).problems.count == 1)
    #expect(throws: (any Error).self) { try directory.claim(.server(0)) }
    #expect(throws: (any Error).self) { try NodeRecord(of: .server(0), in: topology, directory: directory) }
    var history = RunHistory(of: topology, in: directory)
    history.update()
    #expect(history.problems.count == 10)
    #expect(try directory.summarize(topology).outcome == .failed)
  }

  /// Files are never written or deleted outside of the run directory.
  @Test func linksOutOfTheRunAreRejected() throws {
    let node = directory.nodeDirectory(of: .worker(1))
    let elsewhere = temporary["elsewhere"]
    try FileManager.default.moveItem(atPath: node, toPath: elsewhere)
    for name in ["summary.json", "exit-status", "checkpoint-3.safetensors"] {
      try temporary.write("precious", to: "elsewhere/\(name)")
    }
    try #require(symlink(elsewhere, node) == 0)
    let failure = #expect(throws: RunDirectoryFailure.self) { try directory.reopen() }
    #expect(failure?.description.contains("nodes/worker-1 is a link, which leads elsewhere") == true)
    #expect(throws: RunDirectoryFailure.self) { try directory.claim(.worker(1)) }
    #expect(throws: RunDirectoryFailure.self) { try directory.makeDirectories(for: topology) }
    #expect(directory.names(of: .worker(1)).isEmpty)
    #expect(try FileManager.default.contentsOfDirectory(atPath: elsewhere).count == 3)
  }

  /// The run directory itself may be a link.
  @Test func aRunIsReachedThroughALink() throws {
    let link = temporary["link"]
    try #require(symlink("run", link) == 0)
    #expect(try RunDirectory(path: link).readTopology() == directory.readTopology())
    try RunDirectory(path: link).makeDirectory(of: .server(0))
    #expect(throws: RunDirectoryFailure.self) { try RunDirectory(path: link, beneath: temporary.path).readTopology() }
  }

  /// Counts that would overflow when summed are invalid.
  @Test func summariesWithImpossibleCountsAreIgnored() throws {
    var summary = try directory.summarize(topology)
    #expect(directory.readSummary() != nil)
    var rejections = NodeSummary.Rejections()
    rejections.models = .max
    summary.workers[0].rejected = ["server-0": ["lipschitz": rejections, "absent": rejections]]
    try JSON.write(summary, to: directory.summary)
    #expect(directory.readSummary() == nil)
  }
}
