import ByzAggregation
import ByzProtocol
import ByzTopology
import Testing

@testable import ByzSimulation
@testable import ByzSimulationTests
@testable import ByzSwarm

/// Shares of work settle where they should, and recover.
@Suite struct WorkShareTests {
  /// A worker whose time hardly depends on its batch: the simulator sees nine tenths of the work that it leaves out.
  private struct Accelerated: Machine {
    var machine: any Machine
    var id: NodeID { machine.id }
    var checkpoints: [Checkpoint] { machine.checkpoints }
    var keptVectors: [Message] { machine.keptVectors }
    func checkInvariants() -> String? { machine.checkInvariants() }
    func holds(_ kind: VectorKind, of step: Int, by author: NodeID) -> Bool {
      machine.holds(kind, of: step, by: author)
    }

    mutating func handle(_ event: Event, at time: Duration) -> [Action] {
      machine.handle(event, at: time).map { action in
        guard case .computeGradient(let step, let draw, let poison, let work?, let model) = action else {
          return action
        }
        let timed = WorkSize(batch: 32 - (32 - work.batch) / 10)
        return .computeGradient(step: step, draw: draw, poison: poison, work: timed, at: model)
      }
    }
  }

  /// Each change of the share of each worker, in a run of 240 steps.
  private func changes(_ fields: [String], accelerating accelerated: NodeID? = nil) throws
    -> [NodeID: [(step: Int, share: Double)]]
  {
    let text = """
      model: {analytic: quadratic, dimension: 2}
      training: {steps: 240, batch: 32, learning_rate: 0.05, aggregation: median}
      servers: {count: 5, byzantine: 1}
      workers: {count: 7, byzantine: 2}
      simulation: {gradient_ms: 100}
      """
    var hooks = Simulation.Hooks()
    hooks.machine = { machine, _, _ in machine.id == accelerated ? Accelerated(machine: machine) : machine }
    var changes: [NodeID: [(step: Int, share: Double)]] = [:]
    let result = Swarm.run(try Topology(yaml: text, file: "/t.yaml", overriding: fields), hooks: hooks) { event in
      if case .reported(.adapted(let step, let share)) = event.what {
        changes[event.node, default: []].append((step, share))
      }
    }
    #expect(result.violations.isEmpty, "\(result.violations)")
    return changes
  }

  /// Every quorum needs one of three slow workers, so the others can take as long as the quickest of these.
  @Test(arguments: ["none", "false-arrivals", "false-arrivals:late=0"])
  func slowWorkersDoNotUndercutEachOther(fault: String) throws {
    let changes = try changes([
      "simulation.worker_gradient_ms={worker-4: 800, worker-5: 1600, worker-6: 1600}", "faults.server-4=\(fault)",
    ])
    let shares = (0..<7).map { changes[.worker($0)]?.last?.share ?? 1 }
    #expect(shares[..<5].allSatisfy { $0 == 1 } && shares[5...].allSatisfy { 0.43...0.54 ~= $0 }, "\(changes)")
    #expect(changes.values.joined().allSatisfy { $0.step < 150 }, "\(changes)")
  }

  /// worker-3 completes the quorums until it crashes.
  @Test func sharesRiseWhenAQuorumNeedsSlowerWorkers() throws {
    let changes = try changes([
      "simulation.worker_gradient_ms={worker-3: 300, worker-4: 800, worker-5: 1600, worker-6: 1600}",
      "workers={count: 10, byzantine: 3}", "faults.worker-3=crash:step=30",
    ])
    let first = changes[.worker(4)]?.first?.share ?? 1
    let last = changes.mapValues { $0.last?.share ?? 1 }
    #expect(first < 0.4 && last[.worker(4)] == 1, "\(changes)")
    #expect([5, 6].allSatisfy { 0.43...0.57 ~= last[.worker($0), default: 1] }, "\(changes)")
  }

  /// Cuts make the worker late now and then.
  @Test(arguments: [115, 120], ["none", "false-arrivals"])
  func aWorkerThatSavesNoTimeKeepsItsWork(milliseconds: Int, fault: String) throws {
    let cuts = (1...8).map { "{nodes: [worker-6], from_ms: \(3000 * $0), to_ms: \(3000 * $0 + 150)}" }
    let changes = try changes(
      [
        "simulation.worker_gradient_ms={worker-6: \(milliseconds)}", "faults.server-4=\(fault)",
        "simulation.cuts=[\(cuts.joined(separator: ", "))]",
      ], accelerating: .worker(6))
    #expect(changes.values.allSatisfy { $0.last?.share == 1 && $0.last?.step ?? 0 < 100 }, "\(changes)")
  }
}
