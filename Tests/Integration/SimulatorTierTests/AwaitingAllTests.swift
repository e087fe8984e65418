import ByzNumerics
import ByzProtocol
import ByzTopology
import TestSupport
import Testing

@testable import ByzSimulation
@testable import ByzSwarm

/// Runs with `quorum.workers: all`. The invariants check that each step has the momentums of all workers.
@Suite(.slow) struct AwaitingAllTests {
  private static let steps = 12
  private static let text = """
    model: {analytic: quadratic, dimension: 20, noise: 1}
    training: {steps: \(steps), gather_every: 3, learning_rate: 0.1}
    servers: {count: 4, byzantine: 1}
    workers: {count: 4, byzantine: 1}
    quorum: {workers: all, start_grace_ms: 500}
    simulation: {gradient_ms: 1000, delay_ms: {from: 5, to: 20}}
    """
  /// With these, any model has workers that can leave, as scripts do.
  private static let scripts = "simulation.leaves={worker-0: \(steps)}"

  private struct Observed {
    var finalModel: Vector?
    var generation = 0
    var gradients: [NodeID: Int] = [:]
    var contributorCounts: Set<Int> = []
    /// By server: the nodes that it has last reported as lacking support.
    var unsupported: [NodeID: [NodeID]] = [:]
    var stalls: [Notice] = []
  }

  private func run(_ assignments: String..., faults: [String] = []) throws -> Observed {
    let topology = try Topology(yaml: Self.text, file: "run.yaml", overriding: assignments, faults: faults)
    var observed = Observed()
    let result = Swarm.run(topology) { event in
      guard topology.isHonest(event.node) else { return }
      switch event.what {
      case .notified(.finalModel(let model, _)): observed.finalModel = model
      case .notified(.stalled(let left)): observed.stalls.append(.stalled(left: left))
      case .entered(let generation, _): observed.generation = max(observed.generation, generation)
      case .event(.gradient): observed.gradients[event.node, default: 0] += 1
      case .reported(.updated(_, _, let contributors, _, _)): observed.contributorCounts.insert(contributors.count)
      case .reported(.inputs(_, .lacksSupport(let workers))): observed.unsupported[event.node] = workers
      default: break
      }
    }
    #expect(result.violations.filter { $0.invariant != .liveness } == [])
    return observed
  }

  /// An attacker that uses the honest momentums must wait for the delayed one, too. It sums them in the order of their
  /// arrival, which can change a last bit.
  @Test(arguments: ["worker-3=reversed", "worker-3=little-is-enough"]) func delaysChangeNoModel(fault: String) throws {
    let expected = try #require(try run(faults: [fault]).finalModel)
    let delayed = try #require(try run("simulation.slow_ms={worker-0: 30000}", faults: [fault]).finalModel)
    #expect(delayed.distance(to: expected) < 1e-5)
  }

  /// The same bits show that neither the rule's memory nor a worker's momentum has changed. A private worker pays for
  /// each of its gradients.
  @Test(arguments: [[], ["server-3=rollback"], ["server-3=rollback", "server-2=slow:ms=100"]])
  func aGenerationInEachStepChangesNoBit(servers: [String]) throws {
    let expected = try #require(try run(faults: ["worker-3=reversed"]).finalModel)
    let attacked = try run(faults: ["worker-3=reversed + hold-back + complain"] + servers)
    #expect(attacked.generation >= Self.steps)
    #expect(attacked.finalModel == expected)
    #expect(Set(attacked.gradients.values) == [Self.steps])
  }

  @Test(arguments: ["{count: 4, byzantine: 1}", "{count: 1, byzantine: 0}"])
  func aGenerationLeavesOutNoDelayedScript(servers: String) throws {
    let delay = "simulation.cuts=[{nodes: [worker-0], from_ms: 4500, to_ms: 200000}]"
    let attacked = try run("servers=\(servers)", Self.scripts, delay, faults: ["worker-3=complain"])
    #expect(attacked.generation > 0)
    #expect(attacked.contributorCounts == [4])
    #expect(attacked.finalModel != nil)
  }

  @Test func aSiteThatRebootsIsWaitedFor() throws {
    let reboot = "restart:step=5,after_ms=300000"
    let observed = try run(faults: ["server-0=\(reboot)", "worker-0=\(reboot)", "server-3=reversed"])
    #expect(observed.contributorCounts == [4])
    #expect(observed.finalModel != nil)
  }

  @Test func aWorkerThatLeavesStopsTheRun() throws {
    let observed = try run("simulation.leaves={worker-2: 5}")
    #expect(observed.finalModel == nil)
    #expect(Set(observed.stalls.map(\.description)) == ["stalled: workers left: worker-2 at step 5"])
  }

  /// After a start of 1,000 s, a grace period could last for more than 6,000 s.
  @Test func aRunWithACrashedWorkerWaitsForNoLongGrace() throws {
    let topology = try Topology(
      yaml: Self.text, file: "run.yaml", overriding: ["quorum.start_grace_ms=1000000"],
      faults: ["worker-3=crash:step=2"])
    let result = Swarm.run(topology)
    #expect(result.violations == [])
    #expect(result.excusedStall == .awaitedWorker)
    #expect(result.end.seconds < 4_000)
  }

  @Test func aSearchGivesUpAnExcusedStallBeforeALateRestart() throws {
    let restart = "simulation.restarts=[{node: server-0, at_ms: 10000000, after_ms: 1000, disk: true}]"
    let topology = try Topology(
      yaml: Self.text, file: "run.yaml", overriding: [restart, "quorum.retry_ms=1"], faults: ["worker-3=silent"])
    let result = Swarm.run(topology, endsAtViolation: true)
    #expect(result.violations == [])
    #expect(result.excusedStall == .awaitedWorker)
    #expect(result.end.seconds < 10_000)
  }

  /// A Byzantine server could claim the same of any worker.
  @Test func aWorkerThatOnlyOneServerMissesIsNotNamed() throws {
    let links = "simulation.slow_links=[{from: [worker-2], to: [server-1], delay_ms: 60000}]"
    let observed = try run(links, "training.steps=1", faults: ["server-3=crash:step=0"])
    #expect(observed.unsupported[.server(0)] == [.server(1), .server(3)])
    #expect(observed.unsupported[.server(1)] == [.worker(2)])
  }

  @Test func aServerNamesTheWorkerThatOnlyOthersMiss() throws {
    let links = "simulation.slow_links=[{from: [worker-2], to: [server-1, server-2, server-3], delay_ms: 60000}]"
    let observed = try run(links, "training.steps=4")
    #expect(observed.unsupported[.server(0)] == [.worker(2)])
    #expect(observed.finalModel != nil)
  }
}
