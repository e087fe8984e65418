import ByzSimulation
import TestSupport
import Testing

@testable import ByzSwarm

@Suite struct SwarmTests {
  @Test(arguments: 0..<4) func scenarioHoldsAllInvariants(seed: Int) {
    #expect(Swarm.test(seed: UInt64(seed)).finding == nil)
  }

  @Test(arguments: Swarm.Kind.allCases, testSeed..<testSeed + 5)
  func shortScenarioHoldsAllInvariants(kind: Swarm.Kind, seed: UInt64) {
    let finding = Swarm.test(kind, seed: seed, steps: 40).finding
    #expect(finding == nil, "to reduce it: \(kind.command(seed: seed, steps: 40))")
  }

  /// Signed models prevent the known stall.
  @Test(arguments: 0..<4) func signedScenarioHoldsAllInvariants(seed: Int) {
    let verdict = Swarm.test(.hostile, seed: UInt64(seed))
    #expect(verdict.finding == nil)
    #expect(verdict.excusedStall != .knownStall)
  }
}
