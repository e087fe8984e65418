import ByzHistory
import ByzProtocol
import ByzTopology
import Testing

@testable import ByzSimulation
@testable import ByzSwarm

/// Synchronous runs without late messages. A Byzantine worker lets one server wait until that is far behind, and then
/// another server crashes.
@Suite struct LaggingServerTests {
  private func topology(servers: Int) throws -> Topology {
    try Topology(
      yaml: """
        model: {analytic: quadratic}
        protocol: synchronous
        training: {steps: 30, gather_every: 20, aggregation: median}
        servers: {count: \(servers), byzantine: 1}
        workers: {count: 3, byzantine: 1}
        quorum: {delta_ms: 100, start_grace_ms: 100, linger_ms: 10000000}
        faults: {worker-2: "dawdle:victims=1", server-2: "crash:step=12"}
        """, file: "lagging.yaml")
  }

  @Test func fourServersStallAndWarnOfIt() throws {
    let topology = try topology(servers: 4)
    let violations = Swarm.run(topology).violations
    #expect(violations.map(\.invariant) == [.liveness])
    #expect(Swarm.Finding(seed: 0, topology: topology, violations: violations).isKnownStall)
    #expect(topology.warnings.contains { $0.contains("even on a timely network") })
  }

  @Test(arguments: [3, 5]) func withFewerOrMoreServersItCatchesUp(servers: Int) throws {
    let topology = try topology(servers: servers)
    #expect(Swarm.run(topology).violations == [])
    #expect(!topology.warnings.contains { $0.contains("even on a timely network") })
  }
}
