import ByzRunStore
import ByzSystem
import ByzTopology
import TestSupport
import Testing

@testable import ByzSimulation
@testable import ByzSwarm

/// Four sites at the end of a run, of which one is hostile.
@Suite(.slow) struct SimulatedEndTests {
  @Test(arguments: 0..<60 as Range<UInt64>) func everyHonestNodeGetsACertificateDespiteAReboot(number: UInt64) {
    let verdict = Swarm.test(.sites, seed: testSeed + number)
    #expect(verdict.finding?.violations ?? [] == [])
    #expect(verdict.excusedStall == nil)
  }

  /// server-1 is down for two hours, and server-3 withholds its signature.
  @Test func aRunWithTooFewSignaturesIsUncertified() throws {
    let topology = try Topology(
      yaml: """
        model: {analytic: quadratic}
        training: {steps: 10}
        servers: {count: 4, byzantine: 1}
        workers: {count: 4, byzantine: 1}
        quorum: {retry_ms: 5000}
        faults: {server-3: "withheld-models:from=10"}
        simulation:
          gradient_ms: 100
          restarts: [{node: server-1, at_ms: 500, after_ms: 7200000, disk: true}]
        """, file: "/t.yaml")
    let temporary = TemporaryDirectory()
    let directory = RunDirectory(path: temporary.path)
    let summary = try SimulatedRun(topology, directory: directory, display: Display(isQuiet: true)).run()
    #expect(summary.outcome == .uncertified, "\(summary.reasons)")
    #expect(summary.steps == 10)
    #expect(summary.lost == ["server-1"])
  }
}
