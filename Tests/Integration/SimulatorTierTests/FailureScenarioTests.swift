import ByzAdversary
import ByzProtocol
import ByzTopology
import TestSupport
import Testing

@testable import ByzSimulation
@testable import ByzSwarm

/// Random scenarios with injected failures.
@Suite(.slow) struct FailureScenarioTests {
  @Test(arguments: 0..<150 as Range<UInt64>) func aScenarioHoldsAllInvariants(number: UInt64) {
    let seed = testSeed + number
    let violations = Swarm.test(.failures, seed: seed).finding?.violations ?? []
    #expect(violations == [], "to reduce it: \(Swarm.Kind.failures.command(seed: seed, steps: nil))")
  }

  @Test func scenariosHaveAllFailuresWithinTheBounds() throws {
    var kinds: Set<InjectedFailure.Kind> = []
    for seed in 0..<150 as Range<UInt64> {
      let topology = Swarm.scenario(of: .failures, seed: seed)
      kinds.formUnion(topology.failures.map(\.kind))
      #expect(!topology.failures.isEmpty, "seed \(seed)")
      #expect(!topology.isBeyondBounds, "seed \(seed)")
      #expect(try Topology(yaml: topology.yaml, file: "scenario.yaml").faults == topology.faults, "seed \(seed)")
    }
    #expect(kinds == Set(InjectedFailure.Kind.allCases))
  }
}
