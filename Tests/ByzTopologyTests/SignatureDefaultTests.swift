import ByzProtocol
import Testing

@testable import ByzTopology

/// Nodes sign by default where only that prevents a stall.
@Suite struct SignatureDefaultTests {
  private func topology(_ count: Int, _ byzantine: Int, _ set: String...) throws -> Topology {
    try Examples.read(
      "{model: {analytic: quadratic}, servers: {count: \(count), byzantine: \(byzantine)}, workers: {count: 3}}",
      set: set)
  }

  @Test(arguments: [(1, 0, false), (5, 1, false), (8, 2, true), (9, 2, false), (12, 3, true), (13, 3, false)])
  func fewServersSign(count: Int, byzantine: Int, isSigned: Bool) throws {
    let topology = try topology(count, byzantine)
    #expect(topology.settings.areVectorsSigned == isSigned)
    #expect(!topology.warnings.contains { $0.contains("q_ps") })
  }

  @Test func theQuorumAndTheModeDecide() throws {
    #expect(try topology(9, 2, "quorum.servers=6").settings.areVectorsSigned)
    #expect(try !topology(8, 2, "training.mode=synchronous").settings.areVectorsSigned)
  }

  @Test func theDefaultIsTheSameRunAsTrue() throws {
    #expect(try topology(8, 2) == topology(8, 2, "quorum.signatures=true"))
    #expect(try topology(8, 2).digest != topology(8, 2, "quorum.signatures=false").digest)
  }

  @Test(arguments: ["null", "false", "a-run"]) func aWrittenTopologyKeepsItsMeaning(signatures: String) throws {
    let topology = try topology(8, 2, "quorum.signatures=\(signatures)")
    #expect(try Examples.read(topology.yaml) == topology)
  }

  @Test func anUnsignedRunGetsAWarning() throws {
    let topology = try topology(8, 2, "quorum.signatures=false")
    #expect(topology.signatureProblem == nil)
    #expect(topology.warnings.contains { $0.hasSuffix("quorum.signatures: true prevents that") })
  }

  @Test func nodesWithoutKeysLearnBothWaysOut() throws {
    let problem = try #require(topology(8, 2).signatureProblem)
    #expect(problem.contains("byzsgd keys") && problem.contains("{signatures: false}"))
  }
}
