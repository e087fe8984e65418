import ByzHistory
import ByzTopology
import Foundation
import TestSupport
import Testing

@testable import ByzSimulation
@testable import ByzSimulationTests
@testable import ByzSwarm

/// Reduced scenarios that once showed a bug. They are files, so that changes of the random scenarios do not affect
/// them.
@Suite(.slow) struct PinnedTests {
  private static let directory = URL(filePath: #filePath).deletingLastPathComponent().path + "/Pinned"

  private static let names = ((try? FileManager.default.contentsOfDirectory(atPath: directory)) ?? [])
    .filter { $0.hasSuffix(".yaml") }.map { String($0.dropLast(5)) }.sorted()
  private static let fullDisks = ["final-model-beside-a-hidden-quorum", "finished-servers-forget-on-full-disks"]
  private static let stalls = ["known-stall"] + fullDisks

  /// - Parameter backsOff: false to repeat requests every `retry_ms`, which is the timing that showed the bugs.
  private static func run(
    _ name: String, set assignments: [String] = [], backsOff: Bool = true
  ) throws -> (Topology, Simulation.Result) {
    let topology = try TopologyFile(path: "\(directory)/\(name).yaml").read(overriding: assignments)
    var hooks = Simulation.Hooks.identity
    if !backsOff { hooks.configure = { $0.hooks.maxRetryFactor = 1 } }
    return (topology, Swarm.run(topology, hooks: hooks))
  }

  @Test(arguments: names.filter { !stalls.contains($0) }, [true, false])
  func fixedBugsDoNotReturn(name: String, backsOff: Bool) throws {
    let (topology, result) = try Self.run(name, backsOff: backsOff)
    #expect(result.violations.isEmpty, "\(result.violations)")
    // The others stop if too many workers leave.
    guard topology.schedule.leaves.count < topology.quorums.workers.count else { return }
    for (node, step) in result.steps where topology.faults[node] == nil && topology.schedule.leaves[node] == nil {
      #expect(step == topology.training.steps, "\(node)")
    }
  }

  /// Most scenarios were found without an agreement on inputs.
  @Test(arguments: names.filter { !stalls.contains($0) }) func fixedBugsDoNotReturnWithAgreement(name: String) throws {
    guard try TopologyFile(path: "\(Self.directory)/\(name).yaml").read().protocolKind == .paper else { return }
    let (_, result) = try Self.run(name, set: ["protocol=agreed", "quorum.servers=null"])
    #expect(result.violations.isEmpty, "\(result.violations)")
  }

  /// Servers without room for the final model, and restarted ones whose peers have exited, do not finish.
  @Test(arguments: fullDisks) func aStallOnFullDisksViolatesNothing(name: String) throws {
    let (_, result) = try Self.run(name)
    #expect(result.violations.isEmpty, "\(result.violations)")
  }

  @Test func allArePinned() { #expect(Self.names.count == 48) }

  @Test(arguments: [
    ("restart-after-a-worker-left", PlantedBug.forgottenDepartures, Violation.Invariant.liveness),
    ("only-a-worker-has-the-result", .workersDoNotServe, .liveness),
    ("servers-sign-again-in-a-new-generation", .oneSignaturePerRun, .certificate),
    ("one-server-survives-an-outage", .frozenClaims, .rollback),
    ("too-few-servers-ahead-for-a-median", .unforwardedModels, .liveness),
    ("servers-divided-by-replayed-models", .newestCheckpointsOnly, .liveness),
    ("wedge-between-four-servers", .unwitnessedGathers, .contraction),
  ])
  func aScenarioStillShowsItsBug(name: String, bug: PlantedBug, invariant: Violation.Invariant) throws {
    let result = Swarm.run(try TopologyFile(path: "\(Self.directory)/\(name).yaml").read(), hooks: bug.hooks)
    #expect(result.violations.first?.invariant == invariant)
  }

  /// q_ps = 6 is below 3 f_ps + 1 = 7. Two faulty servers take part until two honest ones have fallen behind, and
  /// then fall silent. Four honest servers are left, but catching up needs five models. All models stay correct.
  @Test func knownStallRemains() throws {
    let (topology, result) = try Self.run("known-stall")
    #expect(result.violations.map(\.invariant) == [.liveness])
    #expect(Swarm.Finding(seed: 0, topology: topology, violations: result.violations).isKnownStall)
    #expect(topology.warnings.contains { $0.contains("q_ps = 6 is below 3 f_ps + 1 = 7") })
    let honest = result.steps.filter { $0.key.role == .server && topology.faults[$0.key] == nil }.values
    #expect(honest.count { $0 < honest.max() ?? 0 } == 2)
  }

  /// Nodes keep the signed models of the two faulty servers, and forward them.
  @Test func signedModelsPreventTheKnownStall() throws {
    let (topology, result) = try Self.run("known-stall", set: ["protocol=agreed"])
    #expect(result.violations.isEmpty, "\(result.violations)")
    #expect(result.steps.allSatisfy { topology.faults[$0.key] != nil || $0.value == topology.training.steps })
    #expect(!topology.warnings.contains { $0.contains("q_ps") })
  }

  /// A signing server waited for n - f workers in a new generation, too.
  @Test func aSignedRunWithASmallQuorumHeals() throws {
    let (_, result) = try Self.run("two-outages-with-a-small-quorum", set: ["protocol=agreed"])
    #expect(result.violations.isEmpty, "\(result.violations)")
  }

  /// Five local steps take five times as long.
  @Test func localStepsTakeTheirTime() throws {
    func end(_ fields: String...) throws -> Double {
      try Self.run("worker-wants-a-forgotten-step", set: ["faults={}"] + fields).1.end.seconds
    }
    let one = try end("simulation.gradient_ms=100")
    let five = try end("simulation.gradient_ms=100", "training.local_steps=5")
    #expect(4 * one < five && five < 6 * one, "\(one) s and \(five) s")
  }

  /// While workers compute 1,000 gradients of 100 ms, no node sends anything.
  @Test func aLongStepIsNotAStall() throws {
    let (_, result) = try Self.run(
      "worker-wants-a-forgotten-step",
      set: [
        "faults={}", "training.steps=2", "training.local_steps=1000", "simulation.gradient_ms=100",
        "quorum.retry_ms=1000",
      ])
    #expect(!result.violations.contains { $0.invariant == .liveness }, "\(result.violations)")
    #expect(result.steps.values.allSatisfy { $0 == 2 } && result.end.seconds > 200)
  }

  /// The digest is the same in every build and on every platform, since the gradients use no mathematics library.
  /// Deliberate changes of the machines or the simulator change it.
  @Test func digestIsPinned() throws {
    let (_, result) = try Self.run("worker-wants-a-forgotten-step", backsOff: false)
    #expect(result.digest == "dd13aa1763b27f5e")
  }
}
