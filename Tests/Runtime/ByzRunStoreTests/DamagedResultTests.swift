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
    for server in topology.quorums.serverIDs {
      try directory.write(Checkpoint(step: 3, model: Self.model(9)), of: server, in: topology)
    }
    #expect(try directory.keepResult(of: topology) == kept.path)
    let model = try kept.lastModel(in: topology)
    #expect(model.parameters == Self.model(3))
    #expect(kept.isCertified(model.parameters, in: topology))
  }
}
