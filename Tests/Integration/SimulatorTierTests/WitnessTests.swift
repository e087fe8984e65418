import ByzTopology
import TestSupport
import Testing

@testable import ByzSimulation
@testable import ByzSwarm

/// Witnesses give attackers no further way to hold up a timely run.
@Suite(.slow) struct WitnessTests {
  /// An honest server restarts in the middle of a step, or around its gather.
  @Test(
    arguments: ["wedge", "silent:from=2", "false-votes", "withheld-models"],
    ["[]"] + [5500, 6060, 6120].map { "[{node: server-1, at_ms: \($0), after_ms: 100, disk: true}]" })
  func aTimelyRunTakesHardlyLonger(fault: String, restarts: String) throws {
    let text = """
      model: {analytic: quadratic}
      training: {steps: 30}
      servers: {count: 4, byzantine: 1}
      workers: {count: 4, byzantine: 1}
      quorum: {start_grace_ms: 100, delta_ms: 50}
      faults: {server-3: "\(fault)"}
      simulation: {gradient_ms: 1000, delay_ms: {from: 1, to: 2}, restarts: \(restarts)}
      """
    let topology = try Topology(yaml: text, file: "run.yaml")
    let with = Swarm.run(topology)
    var hooks = Simulation.Hooks.identity
    hooks.configure = { $0.hooks.awaitsWitnesses = false }
    #expect(with.violations.isEmpty)
    #expect(with.excusedStall == nil)
    #expect(with.end.seconds < 1.05 * Swarm.run(topology, hooks: hooks).end.seconds)
  }
}
