import ByzProtocol
import ByzTopology
import TestSupport
import Testing

@testable import ByzSimulation
@testable import ByzSimulationTests

/// Slow workers and new members.
@Suite(.slow) struct SiteTests {
  private struct Run {
    var seconds = 0.0
    /// In how many of the last 100 steps server-0 had the momentum of worker-7, and used it.
    var arrived = 0
    var selected = 0
    var resumedSteps: Set<Int> = []
    var firstStepSeconds = 0.0
    var firstContributors: [NodeID] = []

    init(_ fields: String...) throws {
      let text = """
        model: {analytic: quadratic, dimension: 20, noise: 10}
        training: {steps: 120, learning_rate: 0.05}
        servers: {count: 5, byzantine: 1}
        workers: {count: 8, byzantine: 2}
        quorum: {start_grace_ms: 0}
        simulation: {gradient_ms: 100}
        """
      let topology = try Topology(yaml: text, file: "/t.yaml", overriding: fields)
      let (result, events) = watch(topology)
      #expect(result.violations.isEmpty, "\(result.violations)")
      seconds = result.end.seconds
      for event in events where topology.faults[event.node] == nil {
        switch event.what {
        case .reported(.updated(21..., _, let contributors, let used, _)) where event.node == .server(0):
          arrived += contributors.count { $0 == .worker(7) }
          selected += used.workers.count { $0 == .worker(7) }
        case .reported(.updated(1, _, let contributors, _, _)) where event.node == .server(0):
          firstStepSeconds = event.time.seconds
          firstContributors = contributors
        case .reported(.resumed(let step, _)): resumedSteps.insert(step)
        default: break
        }
      }
    }
  }

  @Test(arguments: ["worker-7", "worker-7, server-4"]) func anAbsentSiteCostsOneGracePeriod(nodes: String) throws {
    let run = try Run(
      "training.steps=2", "quorum.start_grace_ms=20000", "simulation.cuts=[{nodes: [\(nodes)], to_ms: 60000}]")
    #expect(20..<25 ~= run.firstStepSeconds)
  }

  @Test func anAbsentSiteKeepsNoSlowWorkerOutOfTheFirstStep() throws {
    let run = try Run(
      "training.steps=2", "quorum.start_grace_ms=20000", "simulation.worker_gradient_ms={worker-6: 5000}",
      "simulation.cuts=[{nodes: [worker-7, server-4], to_ms: 60000}]")
    #expect(run.firstContributors.contains(.worker(6)))
  }

  @Test(arguments: [130, 300, 480]) func aSlowWorkerCounts(milliseconds: Int) throws {
    let run = try Run("simulation.worker_gradient_ms={worker-7: \(milliseconds)}")
    #expect(run.arrived == 100)
    #expect(run.selected >= 38)
  }

  @Test(arguments: ["quorum.grace_share=0.25", "protocol=paper"]) func aShortWaitLeavesItOut(field: String) throws {
    #expect(try Run("simulation.worker_gradient_ms={worker-7: 130}", field).arrived == 0)
  }

  @Test func aWorkerCanDeclareLessWork() throws {
    let run = try Run(
      "workers={byzantine: 0, nodes: [{id: worker-0}, {id: worker-1, work: 0.125}]}",
      "simulation.worker_gradient_ms={worker-1: 800}")
    #expect(run.seconds < 13)
  }

  /// The new servers alone have enough checkpoints of step 0.
  @Test(arguments: [0, 1], 1...4) func manyNewServersDoNotRestartASignedRun(byzantine: Int, seed: Int) throws {
    let joining = (3 * byzantine + 1..<8).map(NodeID.server)
    let run = try Run(
      "seed=\(seed)", "training.steps=20", "servers={count: 8, byzantine: \(byzantine)}",
      "simulation.outages=[{at_ms: 1520, after_ms: 2000, orderly: true, joining: \(joining)}]")
    #expect(run.resumedSteps.min() ?? 0 >= 12, "\(run)")
  }

  /// All servers have the initial model, but only five of seven the model of step 14, which is less than a quorum.
  @Test(arguments: ["agreed", "paper"], ["none", "silent"]) func newServersDoNotRestartTheRun(
    kind: String, fault: String
  )
    throws
  {
    let run = try Run(
      "servers.count=7", "protocol=\(kind)", "faults.server-4=\(fault)",
      "simulation.outages=[{at_ms: 1520, after_ms: 5, orderly: true, joining: [server-5, server-6, worker-7]}]")
    #expect(run.resumedSteps.min() ?? 0 >= 12 && run.selected >= 38, "\(run)")
  }
}
