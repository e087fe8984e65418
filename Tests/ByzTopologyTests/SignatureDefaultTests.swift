import ByzKeys
import ByzProtocol
import Testing

@testable import ByzTopology

/// Nodes sign by default if they have keys, and where only that prevents a stall.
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

  @Test(arguments: ["null", "false", "true"]) func aWrittenTopologyKeepsItsMeaning(signatures: String) throws {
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

  private let keys = (0..<9).map { _ in SecretKey().publicKey }

  private func keyed(_ count: Int, _ byzantine: Int, at host: String = "alpha", _ set: String...) throws -> Topology {
    let servers = (0..<count).map { "{id: server-\($0), address: 'tcp://\(host):700\($0)', public_key: '\(keys[$0])'}" }
    return try Examples.read(
      """
      model: {analytic: quadratic}
      servers: {byzantine: \(byzantine), nodes: [\(servers.joined(separator: ", "))]}
      workers: {nodes: [{id: worker-0, public_key: '\(keys[8])'}]}
      """, set: set)
  }

  @Test(arguments: ["alpha", "127.0.0.1"]) func severalServersWithKeysSign(host: String) throws {
    #expect(try keyed(5, 1, at: host).digest == keyed(5, 1, "quorum.signatures=true").digest)
    #expect(try keyed(5, 1, at: host).training.gatherEvery == 10)
    #expect(try keyed(2, 0, at: host).settings.areVectorsSigned)
  }

  @Test func otherRunsWithKeysNeitherSignNorWarn() throws {
    for topology in try [keyed(1, 0), keyed(5, 1, "training.mode=synchronous"), keyed(5, 1, "security=none")] {
      #expect(!topology.settings.areVectorsSigned)
      #expect(topology.signatureWarnings.isEmpty)
    }
  }

  @Test func turningThemOffCausesAWarning() throws {
    #expect(try keyed(5, 1, "quorum.signatures=false").warnings.contains { $0.hasPrefix("signatures are turned off") })
  }

  @Test func keysThatComeLaterCount() throws {
    let text = "{model: {analytic: quadratic}, servers: {count: 5, byzantine: 1}, workers: {count: 3}}"
    let draft = try TopologyDraft(yaml: text, file: "/t.yaml", overriding: ["quorum.agreement=false"]).topology
    #expect(draft.settings.areVectorsSigned)
    #expect(draft.training.gatherEvery == 10)
  }

  @Test(arguments: ["off", "no", "False", "0", "second-run"]) func noOtherWordTurnsThemOn(word: String) {
    let error = #expect(throws: (any Error).self) { try topology(5, 1, "quorum.signatures=\(word)") }
    #expect(String(describing: error).contains("false"))
  }

  @Test func aRunsIDChangesItsDigestAndNothingElse() throws {
    let named = try topology(5, 1, "run_id=second-run")
    #expect(try named.digest != topology(5, 1).digest)
    #expect(try named.settings == topology(5, 1).settings)
    #expect(try Examples.read(named.yaml) == named)
  }
}
