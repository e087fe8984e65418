import ByzSimulation
import TestSupport
import Testing

@testable import ByzSwarm

@Suite struct SwarmTests {
  @Test(arguments: 0..<4) func scenarioHoldsAllInvariants(seed: Int) {
    let (_, finding) = Swarm.test(seed: UInt64(seed))
    #expect(finding == nil || finding?.isKnownStall == true)
  }

  @Test(arguments: Swarm.Kind.allCases, testSeed..<testSeed + 5)
  func shortScenarioHoldsAllInvariants(kind: Swarm.Kind, seed: UInt64) {
    let (_, finding) = Swarm.test(kind, seed: seed, steps: 40)
    #expect(finding?.isKnownStall != false, "to reduce it: \(kind.command(seed: seed, steps: 40))")
  }

  /// Signed models prevent the known stall.
  @Test(arguments: 0..<4) func signedScenarioHoldsAllInvariants(seed: Int) {
    let (_, finding) = Swarm.test(.hostile, seed: UInt64(seed))
    #expect(finding == nil)
  }
}
