import ByzKeys
import ByzNumerics
import ByzProtocol
import ByzSystem
import ByzTopology
import Foundation
import Testing

@testable import ByzRecord

/// A partner forges, withholds and replays files. It has the key of server-4 alone.
@Suite struct SignedCollectionTests {
  private static let orders = [["honest", "hostile"], ["hostile", "honest"]]
  private let run = SignedRun()
  private let topology: Topology
  private let victims = (0..<4).map(NodeID.server)

  init() throws {
    topology = try run.topology()
    try leave(victims + topology.quorums.workerIDs, at: "honest", generation: 1)
    try leave([.server(4)], at: "hostile", value: 666, generation: 1)
  }

  private func leave(
    _ nodes: [NodeID], at site: String, in other: Topology? = nil, steps: Int = 3, value: Float = 1, generation: Int,
    time: Date = .now
  ) throws {
    for node in nodes {
      try run.write(node, at: site, in: other ?? topology, steps: steps, value: value)
      try run.signer(of: node, at: site, in: other ?? topology).sign(generation: generation, step: steps, at: time)
    }
  }

  private func exported() throws -> [Float] { try run["whole"].medianModel(in: topology).parameters.elements }

  private func warnings() throws -> String {
    let step = try run["whole"].medianModel(in: topology).step
    return run["whole"].collectionWarnings(in: topology, lastModelAt: step).joined(separator: "\n")
  }

  @Test func aWholeRunHasNoMessagesAndCanBeCollectedAgain() throws {
    #expect(try run.collect(["honest", "hostile"], in: topology, into: "first").messages == "")
    let (summary, messages) = try run.collect(["first", "honest"], in: topology)
    #expect(summary.outcome == .completed)
    #expect(messages == "")
    #expect(try warnings() == "")
    #expect(try exported() == [1, 1, 1, 1])
  }

  @Test func anEmptyDirectoryIsSkipped() throws {
    try FileManager.default.createDirectory(atPath: run["empty"].path, withIntermediateDirectories: true)
    #expect(try run.collect(["empty", "honest"], in: topology).messages.contains("empty is not a run directory"))
  }

  enum Forgery: CaseIterable {
    case withoutList, withGenuineList, withEditedList, signedWithOwnKey, ofEarlierRun
  }

  private func forge(_ node: NodeID, _ forgery: Forgery) throws {
    let hostile = run["hostile"]
    let genuine = try String(contentsOfFile: run["honest"].path(of: .list, node), encoding: .utf8)
    try run.write(node, at: "hostile", in: topology, value: 666)
    switch forgery {
    case .withoutList:
      break
    case .withGenuineList:
      try run.append(genuine, to: hostile.path(of: .list, node))
    case .withEditedList:
      let hashes = try [run["honest"], hostile].map { directory in
        let file = try directory.open(directory.checkpoint(of: node, step: 3))
        return try file.hash(ofFirst: file.size)
      }
      try run.append(genuine.replacing(hashes[0], with: hashes[1]), to: hostile.path(of: .list, node))
    case .signedWithOwnKey:
      try FileSigner(of: node, in: topology, directory: hostile, key: run.key(of: .server(4)))
        .sign(generation: 9, step: 3)
    case .ofEarlierRun:
      try leave([node], at: "hostile", in: run.topology(named: "first-run"), value: 666, generation: 9)
    }
  }

  @Test(arguments: Forgery.allCases, orders) func forgeriesChangeNothing(_ forgery: Forgery, sites: [String]) throws {
    for node in victims { try forge(node, forgery) }
    let (summary, messages) = try run.collect(sites, in: topology)
    #expect(summary.lost.isEmpty)
    #expect(try exported() == [1, 1, 1, 1])
    #expect(messages.contains("hostile/nodes/server-0/checkpoint-3.safetensors: skipped, it is not the file that"))
    #expect(!messages.contains("honest/"))
  }

  @Test(arguments: Forgery.allCases) func forgeriesDoNotReplaceAMissingDirectory(_ forgery: Forgery) throws {
    for node in victims { try forge(node, forgery) }
    #expect(try run.collect(["hostile"], in: topology).summary.lost.contains("server-0"))
    #expect(throws: RunDirectoryFailure.self) { try exported() }
  }

  /// The replayed lists even have later times, as after a clock was set back.
  @Test(arguments: orders) func anEarlierGenerationLoses(sites: [String]) throws {
    try leave(victims, at: "hostile", value: 2, generation: 0)
    #expect(try run.collect(sites, in: topology).messages.contains("skipped, it is of step 3 in generation 0"))
    #expect(try exported() == [1, 1, 1, 1])
  }

  @Test(arguments: orders) func anEarlierListOfTheSameStepLoses(sites: [String]) throws {
    try leave(victims, at: "hostile", value: 2, generation: 1, time: .now - 60)
    _ = try run.collect(sites, in: topology)
    #expect(try exported() == [1, 1, 1, 1])
  }

  @Test func anOlderModelComesWithAWarning() throws {
    try leave(victims, at: "hostile", steps: 2, generation: 1)
    _ = try run.collect(["hostile"], in: topology)
    #expect(try warnings().hasPrefix("this is the model of step 2 of 3"))
    #expect(try warnings().contains("incomplete: files of server-0, server-1, server-2, server-3, worker-0"))
  }

  @Test func aModelOfAnEarlierGenerationComesWithAWarning() throws {
    try leave(victims, at: "hostile", generation: 0)
    _ = try run.collect(["hostile"], in: topology)
    #expect(try warnings().contains("are of generations 0 to 1"))
  }

  @Test func aRunWithoutANameComesWithAWarning() throws {
    let unnamed = try run.topology(named: "null").with { $0.settings.areVectorsSigned = false }
    try leave(victims, at: "unnamed", in: unnamed, generation: 0)
    #expect(try run.collect(["unnamed"], in: unnamed).summary.warnings.contains { $0.contains("of an earlier run") })
  }

  @Test func withheldFilesAreNamed() throws {
    unlink(run["hostile"].checkpoint(of: .server(4), step: 3))
    truncate(run["hostile"].metrics(of: .server(4)), 10)
    let (summary, messages) = try run.collect(["honest", "hostile"], in: topology)
    #expect(messages.contains("server-4: no directory has metrics.jsonl, checkpoint-3.safetensors as it has signed"))
    #expect(summary.warnings.contains { $0.hasPrefix("the collected run is incomplete: files of server-4 are") })
  }

  @Test func aKilledNodeKeepsWhatItHasSigned() throws {
    let node = NodeID.server(0)
    try leave([node], at: "killed", steps: 2, generation: 0)
    let signed = FileManager.default.contents(atPath: run["killed"].metrics(of: node))
    try run.write(node, at: "killed", in: topology)
    let messages = try run.collect(["killed"], in: topology).messages
    #expect(run["whole"].names(of: node) == ["checkpoint-2.safetensors", "metrics.jsonl", "signed-files.txt"])
    #expect(FileManager.default.contents(atPath: run["whole"].metrics(of: node)) == signed)
    #expect(messages.contains("skipped checkpoint-3.safetensors, which the newest list of server-0 does not name"))
    #expect(messages.contains("metrics.jsonl: skipped the last "))
    try run.signer(of: node, at: "killed", in: topology).signCompletedRun()
    #expect(try !run.collect(["killed"], in: topology, into: "again").summary.lost.contains("server-0"))
  }

  @Test(arguments: [("../server-0/log.txt", 0), ("program-state", 0), ("log.txt", -1), ("log.txt", Int.max)])
  func aSignatureAllowsNoOtherNamesOrLengths(name: String, length: Int) throws {
    let node = NodeID.server(4)
    let hostile = run["hostile"]
    try hostile.makeDirectory(of: .server(0))
    try run.append("", to: "\(hostile.nodeDirectory(of: node))/\(name)")
    let entry = FileList.Entry(
      name: name, length: length, hash: try hostile.open(hostile.metrics(of: node)).hash(ofFirst: 0))
    let list = FileList(
      run: topology.digestText, node: "\(node)", generation: .max, step: .min, signedAt: 0, files: [entry, entry])
    try replaceFile(
      at: hostile.path(of: .list, node), with: FileList.sign(JSON.text(of: list), with: run.key(of: node)))
    _ = try run.collect(["hostile"], in: topology)
    #expect(topology.quorums.nodeIDs.flatMap(run["whole"].names) == ["signed-files.txt"])
  }
}
