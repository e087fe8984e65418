import ByzHistory
import ByzProtocol
import ByzTopology
import TestSupport
import Testing

@testable import ByzSimulation
@testable import ByzSimulationTests
@testable import ByzSwarm

/// Reduced scenarios of planted bugs.
@Suite(.slow) struct ShrinkTests {
  /// The first scenario that finds `bug`.
  private func finding(of bug: PlantedBug) throws -> Swarm.Finding {
    for seed in 0..<200 as Range<UInt64> {
      if let finding = Swarm.test(seed: seed, steps: 40, hooks: bug.hooks).finding { return finding }
    }
    return try #require(nil, "no scenario finds \(bug)")
  }

  @Test(arguments: [PlantedBug.countedTwice, .trustedClaim, .staleMomentum, .noLingering])
  func aReducedScenarioShowsTheSameViolation(bug: PlantedBug) throws {
    let finding = try finding(of: bug)
    let smallest = Swarm.shrink(finding, hooks: bug.hooks, limit: 150)
    #expect(smallest.violations.first?.invariant == finding.violations.first?.invariant)
    #expect(zip(sizes(smallest.topology), sizes(finding.topology)).allSatisfy { $0 <= $1 })
    #expect(smallest.topology != finding.topology)
    #expect(smallest.seed == finding.seed)
    // The reduced scenario is within the declared bounds, too.
    let quorums = smallest.topology.quorums
    #expect(quorums.violations(under: smallest.topology.rule, in: .paper).isEmpty)
    for (role, group) in [(Role.server, quorums.servers), (.worker, quorums.workers)] {
      #expect(smallest.topology.faults.keys.count { $0.role == role } <= group.byzantine)
    }

    // The file gives the same run.
    let read = try Topology(yaml: smallest.topology.yaml, file: "finding.yaml")
    #expect(read == smallest.topology)
    #expect(Swarm.run(read, hooks: bug.hooks).violations == smallest.violations)
    #expect(Swarm.run(read).violations != smallest.violations)
  }

  @Test func withoutRunsNothingChanges() throws {
    let finding = try finding(of: .staleMomentum)
    let same = Swarm.shrink(finding, hooks: PlantedBug.staleMomentum.hooks, limit: 0)
    #expect(same.topology == finding.topology && same.violations == finding.violations)
  }

  /// Another violated invariant is another finding.
  @Test func anotherInvariantIsAnotherFinding() throws {
    let finding = try finding(of: .staleMomentum)
    #expect(finding.violations.allSatisfy { $0.invariant == .quorum })
    let survival = Violation(invariant: .survival, time: .start, node: nil, message: "")
    let other = Swarm.Finding(seed: finding.seed, topology: finding.topology, violations: [survival])
    #expect(Swarm.shrink(other, hooks: PlantedBug.staleMomentum.hooks, limit: 6).topology == finding.topology)
  }

  private func sizes(_ topology: Topology) -> [Int] {
    let schedule = topology.schedule
    return [
      topology.training.steps, topology.quorums.servers.count, topology.quorums.workers.count,
      topology.quorums.servers.byzantine, topology.quorums.workers.byzantine, topology.faults.count,
      schedule.late == nil ? 0 : 1, schedule.loss == nil ? 0 : 1, schedule.slow.count, schedule.cuts.count,
      schedule.cuts.map(\.nodes.count).reduce(0, +), schedule.restarts.count, schedule.adversary == nil ? 0 : 1,
    ]
  }
}
