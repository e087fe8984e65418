import ByzProtocol
import Testing

@testable import ByzTopology

/// What follows from the field `protocol`.
@Suite struct ProtocolTests {
  private func topology(_ count: Int, _ byzantine: Int, _ set: String...) throws -> Topology {
    try Examples.read(
      "{model: {analytic: quadratic}, servers: {count: \(count), byzantine: \(byzantine)}, workers: {count: 3}}",
      set: set)
  }

  @Test(arguments: [(1, 0, false, false), (2, 0, true, false), (5, 1, true, true), (8, 2, true, true)])
  func theDefaultSignsAndVotesWhereThatHelps(count: Int, byzantine: Int, signs: Bool, votes: Bool) throws {
    let topology = try topology(count, byzantine)
    #expect(topology.areVectorsSigned == signs)
    #expect(topology.agreesOnInputs == votes)
    #expect(!topology.warnings.contains { $0.contains("q_ps") })
  }

  @Test(arguments: ["paper", "synchronous"]) func theOthersNeitherSignNorVote(name: String) throws {
    let topology = try topology(8, 2, "protocol=\(name)")
    #expect(!topology.areVectorsSigned)
    #expect(!topology.agreesOnInputs)
    #expect(topology.signatureProblem == nil)
  }

  @Test func aSingleServerWaitsForAllWorkers() throws {
    #expect(try topology(1, 0, "workers={count: 7, byzantine: 2}").quorums.workers.quorum == 7)
  }

  @Test(arguments: ["servers.byzantine=3", "quorum.servers=6"])
  func serversThatCannotAgreeNeedThePapersProtocol(field: String) throws {
    let error = #expect(throws: (any Error).self) { try topology(11, 2, field) }
    #expect(String(describing: error).contains("set protocol: paper"))
    _ = try topology(11, 2, field, "protocol=paper")
  }

  @Test(arguments: [8, 9]) func thePapersProtocolCanStallWithFewServers(count: Int) throws {
    #expect(try topology(count, 2, "protocol=paper").warnings.contains { $0.contains("can stall") } == (count == 8))
  }

  @Test(arguments: ProtocolKind.allCases) func nodesWithKeysAreWarnedUnlessTheySign(kind: ProtocolKind) throws {
    let keyed = try topology(5, 1, "protocol=\(kind)").placing([:], security: .curve)
    #expect(keyed.warnings.contains { $0.contains("signs nothing") } == (kind != .agreed))
  }

  @Test func nodesWithoutKeysLearnBothWaysOut() throws {
    let problem = try #require(topology(5, 1).signatureProblem)
    #expect(problem.contains("byzsgd keys"))
    #expect(problem.contains("protocol: paper"))
  }

  @Test func aRunsIDChangesItsDigestAndNothingElse() throws {
    let named = try topology(5, 1, "run_id=second-run")
    #expect(try named.digest != topology(5, 1).digest)
    #expect(try named.settings == topology(5, 1).settings)
    #expect(try Examples.read(named.yaml) == named)
  }
}
