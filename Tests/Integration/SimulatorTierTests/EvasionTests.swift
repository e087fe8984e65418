import ByzProtocol
import ByzTopology
import TestSupport
import Testing

@testable import ByzSimulation
@testable import ByzSimulationTests
@testable import ByzSwarm

/// Attempts to hide equivocation. Each succeeds if the machines have the matching bug.
@Suite(.slow) struct EvasionTests {
  struct Attempt: CustomTestStringConvertible, Sendable {
    let bug: PlantedBug
    let faults: String
    let slow: String
    var testDescription: String { bug.rawValue }
  }

  private static let attempts = [
    Attempt(bug: .unreportedEarlyVectors, faults: "{server-2: 'equivocation:ahead=40'}", slow: "{}"),
    // Only one worker receives the same model as the accomplice, and reports it first.
    Attempt(
      bug: .firstSignature, faults: "{server-4: split, worker-3: forged-signatures}", slow: "{worker-0: 5, worker-2: 5}"
    ),
    // The first server falls behind repeatedly, and continues with the first models that it receives.
    Attempt(
      bug: .disguisedCheckpoint, faults: "{server-1: false-checkpoint}",
      slow: "{server-0: 40}"),
  ]

  private func violations(_ attempt: Attempt, seed: UInt64, planting bug: PlantedBug?) throws -> [Violation] {
    let topology = try Topology(
      yaml: """
        seed: \(seed)
        model: {analytic: quadratic}
        training: {steps: 245, gather_every: 35, batch: 1}
        servers: {count: 5, byzantine: 1}
        workers: {count: 4, byzantine: 1}
        quorum: {grace_ms: 2, delta_ms: 2, retry_ms: 5, linger_ms: 10000000}
        faults: \(attempt.faults)
        simulation: {delay_ms: {from: 0.1, to: 1}, slow_ms: \(attempt.slow)}
        """, file: "evasion.yaml")
    return Swarm.run(topology, hooks: bug?.hooks ?? .identity).violations
  }

  @Test(arguments: attempts) func equivocatingNodesAreConvicted(attempt: Attempt) throws {
    let seeds = 1...6 as ClosedRange<UInt64>
    #expect(try seeds.allSatisfy { try violations(attempt, seed: $0, planting: nil).isEmpty })
    let found = try seeds.flatMap { try violations(attempt, seed: $0, planting: attempt.bug) }
    #expect(!found.isEmpty && found.allSatisfy { $0.invariant == .accountability }, "\(found)")
  }
}
