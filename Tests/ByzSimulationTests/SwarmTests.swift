import ByzSimulation
import Testing

@Suite struct SwarmTests {
  @Test(arguments: 0..<4) func scenarioHoldsAllInvariants(seed: Int) {
    let (_, finding) = Swarm.test(seed: UInt64(seed))
    #expect(finding == nil || finding?.isKnownStall == true)
  }

  /// Signed models prevent the known stall.
  @Test(arguments: 0..<4) func signedScenarioHoldsAllInvariants(seed: Int) {
    let (_, finding) = Swarm.test(.signed, seed: UInt64(seed))
    #expect(finding == nil)
  }
}
