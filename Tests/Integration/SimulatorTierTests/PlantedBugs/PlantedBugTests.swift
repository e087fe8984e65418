import ByzHistory
import ByzTopology
import TestSupport
import Testing

@testable import ByzSimulation
@testable import ByzSimulationTests
@testable import ByzSwarm

/// The swarm finds planted bugs. Those that it finds too rarely have a scenario in `PinnedTests`.
@Suite(.slow) struct PlantedBugTests {
  struct Case: Sendable, CustomTestStringConvertible {
    let bug: PlantedBug
    let invariant: Violation.Invariant
    /// The first seed to try. It finds the bug quickly, and leads to a small scenario.
    let seed: UInt64
    let steps: Int
    let kind: Swarm.Kind

    init(_ bug: PlantedBug, _ invariant: Violation.Invariant, seed: UInt64, steps: Int, _ kind: Swarm.Kind) {
      self.bug = bug
      self.invariant = invariant
      self.seed = seed
      self.steps = steps
      self.kind = kind
    }

    var testDescription: String { bug.rawValue }
  }

  /// Raise it for a while to find a new seed. A long search in vain would use up the time of the whole tier.
  private static let maxSeeds: UInt64 = 50

  private static let cases = [
    Case(.oneRetainedStep, .liveness, seed: 20_145, steps: 40, .paper),
    Case(.sentTwice, .uniqueness, seed: 5_008, steps: 40, .paper),
    Case(.lateCatchUp, .liveness, seed: 5_911, steps: 40, .paper),
    Case(.unservedCatchUp, .liveness, seed: 31_967, steps: 60, .paper),
    Case(.minorityCatchUp, .quorum, seed: 20_011, steps: 30, .paper),
    Case(.countedTwice, .quorum, seed: 5_000, steps: 100, .paper),
    Case(.trustedClaim, .quorum, seed: 5_000, steps: 100, .paper),
    Case(.noHonestMajority, .quorum, seed: 5_000, steps: 100, .paper),
    Case(.staleMomentum, .quorum, seed: 5_000, steps: 100, .paper),
    Case(.noLingering, .liveness, seed: 20_103, steps: 40, .paper),
    Case(.zerosAfterLoop, .updates, seed: 5_028, steps: 20, .paper),
    Case(.noFinalModel, .result, seed: 5_000, steps: 20, .paper),
    Case(.steplessSignatures, .accountability, seed: 5_000, steps: 40, .hostile),
    Case(.uncheckedSignatures, .accountability, seed: 5_001, steps: 40, .hostile),
    Case(.earlySigning, .consistency, seed: 6_005, steps: 40, .hostile),
    Case(.unreportedStatements, .accountability, seed: 5_003, steps: 40, .hostile),
    Case(.unsignedGeneration, .accountability, seed: 5_070, steps: 20, .hostile),
    Case(.forgottenGeneration, .consistency, seed: 5_379, steps: 20, .hostile),
    Case(.hastyGeneration, .generations, seed: 5_005, steps: 20, .paper),
    Case(.forgottenDepartures, .liveness, seed: 5_060, steps: 20, .paper),
    Case(.frozenClaims, .rollback, seed: 5_062, steps: 40, .paper),
    Case(.unlistedDisks, .rollback, seed: 5_099, steps: 40, .disks),
    Case(.creditedForwarder, .quorum, seed: 9_538, steps: 6, .hostile),
    Case(.shortDeadlines, .agreement, seed: 5_003, steps: 20, .agreed),
    Case(.earlyGivingUp, .agreement, seed: 5_009, steps: 20, .agreed),
    Case(.shortGrace, .agreement, seed: 6_051, steps: 14, .agreed),
    Case(.hastyAdoption, .agreement, seed: 5_269, steps: 20, .agreed),
    Case(.majorityOfModels, .quorum, seed: 5_001, steps: 12, .agreed),
    Case(.uncheckedHashes, .range, seed: 5_041, steps: 12, .agreed),
    Case(.unrepairedMemory, .agreement, seed: 6_114, steps: 50, .agreed),
    Case(.ignoredDistance, .agreement, seed: 6_491, steps: 4, .agreed),
    Case(.lateFetch, .agreement, seed: 5_692, steps: 4, .agreed),
    Case(.fixedFirstGrace, .agreement, seed: 5_177, steps: 3, .agreed),
    Case(.unwitnessedGathers, .contraction, seed: 5_026, steps: 12, .hostile),
    Case(.doneWithoutCertificate, .result, seed: 5_391, steps: 3, .sites),
    Case(.certificateOfOwnGeneration, .liveness, seed: 6_004, steps: 3, .sites),
    Case(.resultForgotten, .liveness, seed: 5_037, steps: 3, .sites),
    Case(.signerNeverComplains, .liveness, seed: 5_028, steps: 3, .sites),
  ]

  @Test(arguments: cases) func isFoundAndReduced(planted: Case) throws {
    let hooks = planted.bug.hooks
    let seeds = planted.seed..<planted.seed + Self.maxSeeds
    var finding: Swarm.Finding?
    for seed in seeds where finding == nil {
      finding = Swarm.test(planted.kind, seed: seed, steps: planted.steps, precisions: [.float32], hooks: hooks).finding
    }
    if let finding, finding.seed != planted.seed { print("\(planted.bug) is found faster from seed \(finding.seed)") }
    let smallest = Swarm.shrink(try #require(finding), hooks: hooks, limit: 30)
    #expect(smallest.violations.first?.invariant == planted.invariant, "\(smallest.violations)")
    // The scenario as it is printed passes without the bug.
    let violations = Swarm.run(try Topology(yaml: smallest.topology.yaml, file: "found.yaml")).violations
    #expect(violations.isEmpty, "\(violations) in \(smallest.topology.yaml)")
  }
}
