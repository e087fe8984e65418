import ByzProtocol
import ByzRunStore
import Testing

/// How a run ends for a site with one server and one worker.
@Suite struct SiteOutcomeTests {
  private func outcome(server: NodeOutcome.State, worker: NodeOutcome.State, _ model: FinalModel = .missing) -> Outcome?
  {
    let nodes: [NodeID: NodeOutcome] = [.server(3): NodeOutcome(server), .worker(2): NodeOutcome(worker)]
    return RunResult.isFinal(ofSite: nodes) ? RunResult(ofSite: nodes, finalModel: model).outcome : nil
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

  @Test func divergedServersEndTheRun() {
    #expect(outcome(server: .diverged(nil), worker: .running) == .diverged)
  }
}
