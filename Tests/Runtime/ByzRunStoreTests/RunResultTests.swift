import ByzProtocol
import ByzTopology
import Testing

@testable import ByzHistory
@testable import ByzRunStore

/// How a run of 5 servers and 4 workers ended, one of each of which may be Byzantine.
@Suite struct RunResultTests {
  struct Case: CustomTestStringConvertible {
    let testDescription: String
    /// The outcomes of nodes that did not simply complete the run.
    let nodeOutcomes: [NodeID: NodeOutcome.State]
    var faults = "{}"
    var violations: [String] = []
    var finalModel = FinalModel.missing
    let outcome: Outcome
    var reasons: [String] = []
    var lost: Set<NodeID> = []
    /// Whether the result is certain while other nodes run.
    var isEarly = false
  }

  private static let servers = "a step needs 4 of 5 servers"

  static let cases = [
    Case(testDescription: "all completed", nodeOutcomes: [:], finalModel: .complete, outcome: .completed),
    Case(
      testDescription: "one worker left", nodeOutcomes: [.worker(1): .left("left at step 2")], finalModel: .complete,
      outcome: .completed,
      reasons: ["worker-1: left at step 2"]),
    Case(
      testDescription: "one server says that workers left", nodeOutcomes: [.server(1): .stopped("x")],
      finalModel: .complete, outcome: .completed, lost: [.server(1)]),
    Case(
      testDescription: "too many workers left",
      nodeOutcomes: [
        .server(0): .stopped("y"), .server(1): .stopped("y"), .server(2): .stopped("y"), .server(3): .stopped("y"),
        .server(4): .stopped("y"), .worker(0): .left("x"), .worker(1): .left("x"), .worker(2): .stopped("z"),
      ],
      outcome: .stopped,
      reasons: [
        "worker-0, worker-1: x", "server-0, server-1, server-2, server-3, server-4: y",
        "too few workers remain; the run can be exported (byzsgd export) and resumed (byzsgd resume)",
      ]),
    Case(
      testDescription: "as many lost as are declared",
      nodeOutcomes: [.server(2): .lost(nil), .worker(0): .lost("no data")],
      finalModel: .complete, outcome: .completed, lost: [.server(2), .worker(0)]),
    Case(
      testDescription: "one says that it diverged", nodeOutcomes: [.server(1): .diverged("x")], finalModel: .complete,
      outcome: .completed,
      lost: [.server(1)]),
    Case(
      testDescription: "one was interrupted", nodeOutcomes: [.worker(1): .interrupted("x")], finalModel: .complete,
      outcome: .completed,
      lost: [.worker(1)]),
    Case(
      testDescription: "more lost than declared",
      nodeOutcomes: [.server(2): .lost("no \u{1B}[2Jdata"), .server(0): .lost(nil), .worker(3): .lost(nil)],
      outcome: .failed,
      reasons: ["lost server-0, server-2: \(servers)", "server-2: no \u{FFFD}[2Jdata"],
      lost: [.server(0), .server(2), .worker(3)], isEarly: true),
    Case(
      testDescription: "a faulty node that is gone counts like any other",
      nodeOutcomes: [.server(4): .lost(nil), .server(0): .lost(nil)], faults: "{server-4: silent}",
      outcome: .failed,
      reasons: ["lost server-0, server-4: \(servers)"], lost: [.server(0), .server(4)], isEarly: true),
    Case(
      testDescription: "one honest and one faulty server diverged",
      nodeOutcomes: [.server(3): .diverged("x"), .server(4): .diverged("y")], faults: "{server-4: nan}",
      outcome: .failed,
      reasons: ["lost server-3, server-4: \(servers)", "server-3: x", "server-4: y"], lost: [.server(3), .server(4)],
      isEarly: true),
    Case(
      testDescription: "more honest nodes diverged than may lie",
      nodeOutcomes: [.server(0): .diverged("at step 3"), .server(1): .diverged("at step 4"), .worker(0): .lost(nil)],
      outcome: .diverged, reasons: ["server-0: at step 3"], lost: [.worker(0)], isEarly: true),
    Case(
      testDescription: "who is stopped because the run has failed is not lost",
      nodeOutcomes: [
        .worker(0): .lost("no data"), .worker(1): .lost("no data"), .worker(2): .interrupted("x"),
        .server(0): .interrupted(nil),
      ],
      outcome: .failed,
      reasons: [
        "lost worker-0, worker-1: a step needs 3 of 4 workers",
        "worker-0, worker-1: no data",
      ], lost: [.worker(0), .worker(1)], isEarly: true),
    Case(
      testDescription: "interrupted",
      nodeOutcomes: [.worker(0): .interrupted("asked to stop"), .worker(1): .interrupted(nil), .server(0): .lost(nil)],
      outcome: .interrupted, reasons: ["worker-0: asked to stop"], lost: [.server(0)]),
    Case(
      testDescription: "the launcher does not wait for faulty nodes",
      nodeOutcomes: [.server(4): .running, .worker(3): .interrupted("x")],
      faults: "{server-4: zero, worker-3: zero}", finalModel: .complete, outcome: .completed),
    Case(
      testDescription: "what must never happen", nodeOutcomes: [.worker(0): .interrupted(nil)], violations: ["it did"],
      outcome: .failed, reasons: ["it did"], isEarly: true),
    Case(
      testDescription: "nothing that happens after the certificate counts",
      nodeOutcomes: [
        .server(0): .lost(nil), .server(1): .lost(nil), .worker(0): .interrupted("x"), .worker(1): .interrupted("x"),
      ], finalModel: .complete, outcome: .completed, lost: [.server(0), .server(1), .worker(0), .worker(1)]),
    Case(
      testDescription: "no certificate", nodeOutcomes: [.server(0): .lost(nil), .server(1): .lost(nil)],
      finalModel: .uncertified, outcome: .uncertified,
      reasons: [
        "too few servers have signed one final model, since some are down, withhold their signatures, or have other "
          + "models; resume the run with all honest servers, or export the model without a certificate"
      ],
      lost: [.server(0), .server(1)]),
    Case(
      testDescription: "nodes say that they completed, and have no model", nodeOutcomes: [:], outcome: .failed,
      reasons: ["too few servers have the final model"]),
  ]

  private static func topology(faults: String) throws -> Topology {
    try Topology(
      yaml: """
        model: {analytic: quadratic}
        servers: {count: 5, byzantine: 1}
        workers: {count: 4, byzantine: 1}
        faults: \(faults)
        """, file: "test.yaml")
  }

  @Test(arguments: cases) func table(_ example: Case) throws {
    let topology = try Self.topology(faults: example.faults)
    var nodeOutcomes = Dictionary(
      uniqueKeysWithValues: topology.quorums.nodeIDs.map { ($0, NodeOutcome(.completed, restarts: 2)) })
    for (id, state) in example.nodeOutcomes { nodeOutcomes[id] = NodeOutcome(state) }
    let result = RunResult(nodeOutcomes, finalModel: example.finalModel, violations: example.violations, in: topology)
    #expect(result.outcome == example.outcome)
    #expect(result.reasons == example.reasons)
    #expect(result.lost == example.lost)
    #expect(result.nodeOutcomes == nodeOutcomes)
    guard example.violations.isEmpty else { return }
    #expect(result.isFinal(in: topology))
    // While one more honest node runs, certain results stay, and others wait for it.
    guard
      let other = topology.quorums.nodeIDs.first(where: {
        example.nodeOutcomes[$0] == nil && topology.faults[$0] == nil
      })
    else {
      return
    }
    nodeOutcomes[other] = NodeOutcome(.running)
    let early = RunResult(nodeOutcomes, finalModel: example.finalModel, in: topology)
    #expect(early.isFinal(in: topology) == example.isEarly)
  }

  /// Without the attack, the run would not test the rule.
  @Test(arguments: ["{worker-3: 'python:own.py:away + slow:ms=5'}", "{worker-3: zero}"])
  func aFailedCustomAttackFailsTheRun(faults: String) throws {
    let topology = try Self.topology(faults: faults)
    let isOwn = faults.contains("python")
    var nodeOutcomes = Dictionary(uniqueKeysWithValues: topology.quorums.nodeIDs.map { ($0, NodeOutcome(.running)) })
    nodeOutcomes[.worker(3)] = NodeOutcome(.lost("own.py: line 2"), hasFailed: true)
    #expect(RunResult(nodeOutcomes, in: topology).isFinal(in: topology) == isOwn)
    for id in topology.quorums.nodeIDs where id != .worker(3) { nodeOutcomes[id] = NodeOutcome(.completed) }
    let result = RunResult(nodeOutcomes, finalModel: .complete, in: topology)
    #expect(result.outcome == (isOwn ? .failed : .completed))
    #expect(result.reasons == (isOwn ? ["worker-3: own.py: line 2"] : []))
    #expect(result.lost == [.worker(3)])
    // A killed process is a lost node.
    nodeOutcomes[.worker(3)] = NodeOutcome(.lost("it was ended by signal 9"))
    #expect(RunResult(nodeOutcomes, finalModel: .complete, in: topology).outcome == .completed)
  }

  /// A Byzantine server cannot make a run fail by this claim.
  @Test(arguments: [(1, Outcome.completed), (2, .failed)]) func anUnmovedModel(servers: Int, outcome: Outcome) throws {
    let topology = try Self.topology(faults: "{}")
    var nodeOutcomes = Dictionary(uniqueKeysWithValues: topology.quorums.nodeIDs.map { ($0, NodeOutcome(.completed)) })
    for index in 0..<servers { nodeOutcomes[.server(index)]?.isUnmoved = true }
    let result = RunResult(nodeOutcomes, finalModel: .complete, in: topology)
    #expect(result.outcome == outcome)
    #expect(result.lost.isEmpty)
    #expect(result.reasons.contains { $0.hasPrefix("the model never moved") } == (outcome == .failed))
  }

  @Test func nodesWithoutFilesAreLost() throws {
    let topology = try Self.topology(faults: "{}")
    let result = RunResult([:], in: topology)
    #expect(result.outcome == .failed)
    #expect(result.lost == Set(topology.quorums.nodeIDs))
  }
}
