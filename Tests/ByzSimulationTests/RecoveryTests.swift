import ByzAdversary
import ByzProtocol
import ByzText
import ByzTopology
import Testing

@testable import ByzSimulation

/// Runs in which more nodes restart than may fail, under the same name.
@Suite struct RecoveryTests {
  private static let all = Quorums(servers: (5, 1), workers: (4, 1)).nodeIDs

  /// A run of 60 steps of a little more than `gradient` milliseconds, with checkpoints every 10 steps.
  private func topology(
    signatures: String?, faults: [NodeID: [String]] = [:], gradient: Double = 8, _ restarts: [Schedule.Restart] = []
  ) -> Topology {
    let faults = faults.mapValues { FaultSpecification($0.map { Specification(name: $0) }) }
    return quadratic(faults: faults, schedule: Schedule(delay: 0.5...1, gradient: gradient, restarts: restarts)).with {
      ($0.settings.signatures, $0.settings.checkpointEvery) = (signatures, 10)
    }
  }

  private func restarts(of nodes: [NodeID], at: Double = 450, after: Double = 50) -> [Schedule.Restart] {
    nodes.map { Schedule.Restart($0, at: at, after: after, hasDisk: true) }
  }

  private func generations(in events: [TraceEvent]) -> Int {
    events.map { if case .entered(let generation) = $0.what { generation } else { 0 } }.max() ?? 0
  }

  private func resumedSteps(of node: NodeID, in events: [TraceEvent]) -> [Int] {
    events.filter { $0.node == node }.compactMap { if case .reported(.resumed(let step, _)) = $0.what { step } else { nil } }
  }

  @Test(arguments: [nil, "true"]) func anUndisturbedRunSaysNothingOfGenerations(signatures: String?) {
    let (result, events) = watch(topology(signatures: signatures))
    #expect(result.violations.isEmpty)
    #expect(!events.contains { if case .sent(.generation, _) = $0.what { true } else { false } })
  }

  @Test(arguments: [nil, "true"], [all, Array(all.prefix(5)), Array(all.suffix(4)), [.server(0), .server(1), .worker(0)]])
  func anyNodesMayRestart(signatures: String?, nodes: [NodeID]) {
    let silent = FaultSpecification(name: "crash", parameters: ["step": 5])
    let run = topology(signatures: signatures, restarts(of: nodes)).with {
      $0.faults = [.server(4): silent, .worker(3): silent]
    }
    let (result, events) = watch(run)
    #expect(result.violations.isEmpty, "\(result.violations)")
    #expect(generations(in: events) <= 1 && resumedSteps(of: .server(2), in: events).allSatisfy { $0 >= 30 })
  }

  /// The Byzantine server votes for the oldest step, and the vote on the newest cannot complete until server-3 is back.
  private func lateServer(signatures: String?) -> Topology {
    topology(
      signatures: signatures, faults: [.server(4): ["rollback"]], gradient: 100,
      restarts(of: Self.all.filter { $0 != .server(3) }, at: 4500) + restarts(of: [.server(3)], at: 4500, after: 900))
  }

  @Test(arguments: [nil, "true"]) func aByzantineServerCannotRollARunBack(signatures: String?) {
    let (result, events) = watch(lateServer(signatures: signatures))
    #expect(result.violations.isEmpty, "\(result.violations)")
    let steps = resumedSteps(of: .server(0), in: events)
    #expect(steps.first ?? 0 <= 20 && steps.last ?? 0 >= 40, "\(steps)")
    #expect(events.contains { if case .warned(.repeatsSteps) = $0.what { true } else { false } })
  }

  @Test func theSimulatorFindsARollback() {
    let result = Swarm.run(lateServer(signatures: nil), hooks: PlantedBug.firstAgreedStep.hooks)
    #expect(result.violations.first?.invariant == .rollback, "\(result.violations.prefix(3))")
  }

  /// A step takes five times as long as servers wait at first. They must not need new generations for every step.
  @Test func complaintsDoNotKeepSlowStepsFromCompleting() {
    let run = topology(signatures: "true", faults: [.server(4): ["complain"], .worker(3): ["complain"]], gradient: 2000)
    let (result, events) = watch(run.with { $0.training.steps = 8 })
    #expect(result.violations.isEmpty && (1...4).contains(generations(in: events)), "\(generations(in: events))")
  }

  @Test func aConvictionOutlastsARestartOfAllNodes() {
    let run = topology(signatures: "true", faults: [.worker(3): ["equivocation"]], restarts(of: Self.all))
    let (result, events) = watch(run)
    #expect(result.violations.isEmpty && generations(in: events) == 1, "\(result.violations)")
    for event in events.drop(while: { if case .stopped = $0.what { false } else { true } }) {
      if case .reported(.updated(_, _, let workers, _, _)) = event.what { #expect(!workers.contains(.worker(3))) }
    }
  }

  /// Workers have sent their last momentums, and would end long before the servers are back.
  @Test func workersWaitForServersThatRestartInTheLastStep() throws {
    let undisturbed = watch(topology(signatures: nil)).occurrences
    let last = try #require(undisturbed.last { if case .reported(.estimated) = $0.what { true } else { false } })
    let run = topology(signatures: nil, restarts(of: Array(Self.all.prefix(5)), at: last.time.seconds * 1000, after: 900))
    let (result, events) = watch(run.with { $0.settings.lingerMilliseconds = 100 })
    #expect(result.violations.isEmpty && events.contains { if case .stopped = $0.what { true } else { false } })
  }
}
