import ByzNumerics
import ByzProtocol
import ByzSystem
import ByzTopology
import Foundation
import TestSupport
import Testing

@testable import ByzHistory
@testable import ByzRunStore

/// A partner forges and withholds files. Its site, `hostile`, has only server-4.
@Suite struct SiteCollectionTests {
  private let root = TemporaryDirectory()
  private let topology: Topology
  private let victims = (0..<4).map(NodeID.server)
  private var whole: RunDirectory { RunDirectory(path: root["whole"]) }

  init() throws {
    topology = try shortRun().with { topology in
      for node in topology.quorums.nodeIDs {
        topology.nodes[node] = NodePlacement(site: node == .server(4) ? "hostile" : "honest")
      }
    }
    try write([.server(4)], at: "hostile", value: 666)
    try write(topology.quorums.workerIDs, at: "honest")
  }

  /// Writes the files of nodes that end after `steps`. All parameters of their models are `value`.
  private func write(_ nodes: [NodeID], at site: String, in other: Topology? = nil, steps: Int = 3, value: Float = 1)
    throws
  {
    let model = Vector([value, value, value, value])
    for node in nodes {
      let record = try NodeRecord(of: node, in: other ?? topology, directory: RunDirectory(path: root[site]))
      for step in 0..<steps {
        record.note(
          node.role == .server
            ? .updated(step: step + 1, parameters: model, contributors: [.worker(0)], selected: [.worker(0)])
            : .estimated(step: step, loss: 1, contributors: [.server(0)]))
      }
      _ = try record.finish(
        steps == 3 ? .completed : .interrupted, reason: nil, traffic: TrafficCounters(),
        checkpoints: node.role == .server ? [Checkpoint(step: steps, model: model)] : [])
    }
  }

  private func collect(_ sites: [String] = ["honest", "hostile"]) throws -> (summary: RunSummary, messages: String) {
    let output = try OwnedDescriptor.appending(to: root["messages"])
    defer { withExtendedLifetime(output) {} }
    let display = Display(isQuiet: true, output: FileHandle(fileDescriptor: output.rawValue))
    let sources = sites.map { RunCollection.Source(path: root[$0], site: $0) }
    let summary = try RunCollection(topology, from: sources, into: whole, display: display).run()
    return (summary, try String(contentsOfFile: root["messages"], encoding: .utf8))
  }

  private func exported() throws -> [Float] { try whole.medianModel(in: topology).parameters.elements }

  private func warnings() throws -> String {
    whole.collectionWarnings(in: topology, lastModelAt: try whole.medianModel(in: topology).step).joined()
  }

  @Test func aWholeRunHasNoMessagesAndNoPrivateFiles() throws {
    try write(victims, at: "honest")
    _ = try root.write("a diagnosis", to: "honest/nodes/worker-0/log.txt")
    let (summary, messages) = try collect()
    #expect(summary.outcome == .completed)
    #expect(messages == "")
    #expect(try warnings() == "")
    #expect(!whole.names(of: .worker(0)).contains("log.txt"))
  }

  @Test(arguments: [["honest", "hostile"], ["hostile", "honest"]]) func forgeriesChangeNothing(sites: [String]) throws {
    try write(victims, at: "honest")
    try write(victims, at: "hostile", value: 666)
    let (summary, messages) = try collect(sites)
    #expect(summary.lost.isEmpty)
    #expect(try exported() == [1, 1, 1, 1])
    #expect(messages.contains("skipped server-0, server-1, server-2, server-3, since the site hostile has no such"))
  }

  @Test func forgeriesDoNotReplaceAMissingDirectory() throws {
    try write(victims, at: "hostile", value: 666)
    _ = try root.write("honest\n", to: "hostile/site")
    #expect(try collect(["hostile"]).summary.lost.contains("server-0"))
    #expect(throws: RunDirectoryFailure.self) { try exported() }
  }

  @Test func aSiteVotesOnTheTopologyOnlyForItsOwnNodes() throws {
    let other = topology.with { $0.seed += 1 }
    try write(topology.quorums.nodeIDs, at: "hostile", in: other)
    let sources = ["hostile", "honest"].map { RunCollection.Source(path: root[$0], site: $0) }
    #expect(RunCollection.haveRun(topology, in: sources))
    #expect(!RunCollection.haveRun(other, in: sources))
  }

  @Test func anEmptyArchiveIsSkipped() throws {
    try write(victims, at: "honest")
    try FileManager.default.removeItem(atPath: root["hostile/nodes"])
    let (summary, messages) = try collect()
    #expect(messages.contains("hostile is not a run directory"))
    #expect(summary.lost == ["server-4"])
    #expect(try warnings().hasPrefix("the collected run is incomplete: files of server-4 are"))
  }

  @Test func modelsOfAnotherRunAreSkipped() throws {
    try write(victims, at: "honest", in: topology.with { $0.runID = "first-run" })
    #expect(try collect().messages.contains("server-0: skipped, it is of a run of another topology"))
    #expect(throws: RunDirectoryFailure.self) { try exported() }
  }

  @Test func anOlderModelComesWithAWarning() throws {
    try write(victims, at: "honest", steps: 2)
    _ = try collect()
    #expect(try warnings().hasPrefix("this is the model of step 2 of 3"))
    #expect(try warnings().contains("incomplete: files of server-0, server-1, server-2, server-3 are"))
  }
}
