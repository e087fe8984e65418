import ByzHistory
import ByzProtocol
import ByzRunStore
import ByzTopology
import Testing

/// How a run ends for a site with one server and one worker.
@Suite struct SiteOutcomeTests {
  /// It can spare one node of each role.
  private let topology: Topology

  init() throws {
    let text = "model: {analytic: quadratic}\nservers: {count: 4, byzantine: 1}\nworkers: {count: 4, byzantine: 1}"
    topology = try Topology(yaml: text, file: "test.yaml")
  }

  private func outcome(server: NodeOutcome.State, worker: NodeOutcome.State, _ model: FinalModel = .missing) -> Outcome?
  {
    let nodes: [NodeID: NodeOutcome] = [.server(3): NodeOutcome(server), .worker(2): NodeOutcome(worker)]
    guard RunResult.isFinal(ofSite: nodes, in: topology) else { return nil }
    return RunResult(ofSite: nodes, finalModel: model, in: topology).outcome
  }

  @Test func theFinalModelDecides() {
    #expect(outcome(server: .lost(nil), worker: .completed, .complete) == .completed)
    #expect(outcome(server: .completed, worker: .lost(nil), .complete) == .completed)
    #expect(outcome(server: .completed, worker: .interrupted(nil), .complete) == .completed)
    #expect(outcome(server: .completed, worker: .completed, .uncertified) == .uncertified)
  }

  @Test func withoutItTheNodesSayWhy() {
    #expect(outcome(server: .lost(nil), worker: .lost(nil)) == .failed)
    #expect(outcome(server: .lost(nil), worker: .interrupted(nil)) == .interrupted)
    #expect(outcome(server: .stopped(nil), worker: .left(nil)) == .stopped)
  }

  @Test func aNodeKeepsServingTheOtherSites() {
    #expect(outcome(server: .running, worker: .lost(nil)) == nil)
    #expect(outcome(server: .running, worker: .left(nil)) == nil)
    #expect(outcome(server: .lost(nil), worker: .running) == nil)
  }

  @Test(arguments: [Role.server, .worker]) func aSiteThatLosesNeededNodesFails(role: Role) {
    let lost: [NodeID] = role == .server ? [.server(0), .server(1)] : [.worker(0), .worker(1)]
    var nodes = Dictionary(uniqueKeysWithValues: lost.map { ($0, NodeOutcome(.lost(nil))) })
    nodes[.worker(2)] = NodeOutcome(.running)
    #expect(RunResult.isFinal(ofSite: nodes, in: topology))
    let result = RunResult(ofSite: nodes, in: topology)
    #expect(result.outcome == .failed)
    #expect(result.reasons == ["lost \(lost[0]), \(lost[1]): a step needs 3 of 4 \(role.rawValue)s"])
    // The remaining node may still get the final model.
    nodes[lost[0]]?.hasMadeAllSteps = true
    #expect(!RunResult.isFinal(ofSite: nodes, in: topology))
  }

  @Test func divergedServersEndTheRun() {
    #expect(outcome(server: .diverged(nil), worker: .running) == .diverged)
  }
}
