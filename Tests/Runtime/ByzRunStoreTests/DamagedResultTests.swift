import ByzNumerics
import ByzProtocol
import ByzTopology
import Foundation
import TestSupport
import Testing

@testable import ByzRunStore

/// A completed run of three steps, whose files are then damaged. The model of each step has the step in all elements.
@Suite struct DamagedResultTests {
  private let run = SignedRun()
  private let topology: Topology
  private let directory: RunDirectory

  private static func model(_ step: Int) -> Vector { Vector([Float](repeating: Float(step), count: 4)) }

  init() throws {
    topology = try run.topology()
    directory = run["run"]
    try directory.makeDirectories(for: topology)
    for server in topology.quorums.serverIDs {
      for step in 2...3 {
        try directory.write(Checkpoint(step: step, model: Self.model(step)), of: server, in: topology)
      }
    }
  }

  private func sign() throws {
    for server in topology.quorums.serverIDs {
      let statement = Statement(by: server, of: .finalModel, in: 0, topology.exportedHash(of: Self.model(3)))
      let signed = SignedStatement(statement, signature: run.key(of: server).sign(statement.text(run: topology.digest)))
      try directory.add([signed], toSignaturesOf: server, in: topology)
    }
  }

  private func file(_ server: Int) -> String { directory.checkpoint(of: .server(server), step: 3) }

  private func damage(_ servers: Range<Int>) { for server in servers { truncate(file(server), 20) } }

  @Test func oneCopyOfACertifiedModelIsEnough() throws {
    try sign()
    damage(0..<3)
    try directory.write(Checkpoint(step: 3, model: Self.model(9)), of: .server(3), in: topology)
    let model = try directory.lastModel(in: topology)
    #expect(model.parameters == Self.model(3))
    #expect(model.servers == [.server(4)])
    #expect((0..<3).allSatisfy { model.problems.joined().contains(file($0)) })
  }

  @Test func twoEqualCopiesNeedNoCertificate() throws {
    damage(0..<3)
    #expect(try directory.lastModel(in: topology).parameters == Self.model(3))
  }

  @Test(arguments: [true, false]) func anEarlierModelMustBeAskedFor(isDeleted: Bool) throws {
    if isDeleted {
      try sign()
      for server in 0..<5 { unlink(file(server)) }
    } else {
      damage(0..<3)
      try directory.write(Checkpoint(step: 3, model: Self.model(9)), of: .server(3), in: topology)
    }
    let failure = #expect(throws: RunDirectoryFailure.self) { try directory.lastModel(in: topology) }
    #expect(failure?.description.hasSuffix("--step 2") == true)
    #expect(try directory.model(ofStep: 2, in: topology).parameters == Self.model(2))
  }

  @Test func oneServerCannotClaimALaterStep() throws {
    for server in 0..<4 { unlink(file(server)) }
    #expect(try directory.lastModel(in: topology).step == 2)
  }

  @Test func theServersMetricsShowTheLastStep() throws {
    for server in topology.quorums.serverIDs {
      unlink(directory.checkpoint(of: server, step: 3))
      try run.append(#"{"seconds":1,"step":3}"# + "\n", to: directory.metrics(of: server))
    }
    try directory.write(finalModel: Self.model(3), of: .worker(1), in: topology)
    let failure = #expect(throws: RunDirectoryFailure.self) {
      try directory.namingOtherModels(in: topology) { try directory.lastModel(in: topology) }
    }
    #expect(failure?.description.contains("--step 2\n") == true)
    #expect(failure?.description.hasSuffix("--node worker-1") == true)
  }

  @Test func aPlantedFileDoesNotHideTheModelOfAStoppedRun() throws {
    let longer = topology.with { $0.training.steps = 9 }
    for server in 0..<2 { unlink(file(server)) }
    damage(2..<3)
    try directory.write(Checkpoint(step: 3, model: Self.model(4)), of: .server(3), in: topology)
    #expect(try directory.lastModel(in: longer).step == 2)
  }

  @Test func oneServerCannotInventAResult() throws {
    for server in 0..<4 { unlink(file(server)) }
    #expect(try directory.keepResult(of: topology) == nil)
  }

  @Test func oneNodeCannotChooseTheOmittedFields() throws {
    let other = topology.with { $0.seed += 1 }
    for node in topology.quorums.nodeIDs.dropFirst(2) { try directory.write(topology, of: node, isResumed: false) }
    try directory.write(other, of: .server(0), isResumed: false)
    try run.append("format: 99\n", to: directory.path(of: .topology, .server(1)))
    #expect(other.keptFields != topology.keptFields)
    #expect(RunDirectory.keptFieldsOfNodes(in: [directory]) == topology.keptFields)
  }

  @Test func aCopyThatCannotBeWrittenIsOnlyNamed() throws {
    try sign()
    for server in 0..<4 { unlink(file(server)) }
    mkdir(file(0), 0o700)
    let notes = try directory.repairResult(of: topology, isSimulated: false)
    #expect(notes.map { $0.contains("cannot be repaired") } == [true, false, false, false])
  }

  @Test func damagedCopiesAreWrittenAgain() throws {
    try sign()
    damage(0..<4)
    #expect(try directory.repairResult(of: topology, isSimulated: false).count == 4)
    #expect(try directory.lastModel(in: topology).servers.count == 5)
    #expect(try directory.repairResult(of: topology, isSimulated: false).isEmpty)
  }

  @Test func aLostCertificateNeedsTheLastStepsAgain() throws {
    try run.append("damaged\n", to: directory.path(of: .signatures, .server(1)))
    let failure = #expect(throws: RunDirectoryFailure.self) {
      try directory.repairResult(of: topology, isSimulated: false)
    }
    #expect(failure?.description.contains("server-1/model-signatures.txt is damaged") == true)
    #expect(directory.resumableStep(below: 3, in: topology).step == 2)
  }

  @Test func aKeptResultOutlastsTheNodesFiles() throws {
    try sign()
    let kept = RunDirectory(path: try #require(try directory.keepResult(of: topology)))
    #expect(try directory.keepResult(of: topology) == kept.path)
    for server in topology.quorums.serverIDs {
      try directory.write(Checkpoint(step: 3, model: Self.model(9)), of: server, in: topology)
    }
    #expect(try directory.keepResult(of: topology) == "\(kept.path)-2")
    let model = try kept.lastModel(in: topology)
    #expect(model.parameters == Self.model(3))
    #expect(kept.isCertified(model.parameters, in: topology))
  }
}
