import ByzAdversary
import ByzProtocol
import ByzText
import ByzTopology
import TestSupport
import Testing

@testable import ByzSimulation
@testable import ByzSimulationTests
@testable import ByzSwarm

/// Runs in which more nodes restart than may fail, under the same name.
@Suite(.slow) struct RecoveryTests {
  private static let all = Quorums(servers: (5, 1), workers: (4, 1)).nodeIDs

  /// A run of 60 steps of a little more than `gradient` milliseconds, with checkpoints every 10 steps.
  private func topology(
    isSigned: Bool, faults: [NodeID: [String]] = [:], gradient: Double = 8, _ restarts: [Schedule.Restart] = []
  ) -> Topology {
    let faults = faults.mapValues { FaultSpecification($0.map { Specification(name: $0) }) }
    return quadratic(faults: faults, schedule: Schedule(delay: 0.5...1, gradient: gradient, restarts: restarts)).with {
      $0.settings.kind = isSigned ? .agreed : .paper
      $0.settings.deltaMilliseconds = 10
      $0.settings.checkpointEvery = 10
    }
  }

  private func restarts(of nodes: [NodeID], at: Double = 450, after: Double = 50) -> [Schedule.Restart] {
    nodes.map { Schedule.Restart($0, at: at, after: after, hasDisk: true) }
  }

  private func generations(in events: [TraceEvent]) -> Int {
    events.map { if case .entered(let generation, _) = $0.what { generation } else { 0 } }.max() ?? 0
  }

  private func resumedSteps(of node: NodeID, in events: [TraceEvent]) -> [Int] {
    events.filter { $0.node == node }.compactMap {
      if case .reported(.resumed(let step, _)) = $0.what { step } else { nil }
    }
  }

  @Test(arguments: [false, true]) func anUndisturbedRunSaysNothingOfGenerations(isSigned: Bool) {
    let (result, events) = watch(topology(isSigned: isSigned))
    #expect(result.violations.isEmpty)
    #expect(!events.contains { if case .sent(.generation, _) = $0.what { true } else { false } })
  }

  @Test(
    arguments: [false, true], [all, Array(all.prefix(5)), Array(all.suffix(4)), [.server(0), .server(1), .worker(0)]])
  func anyNodesMayRestart(isSigned: Bool, nodes: [NodeID]) throws {
    let silent = FaultSpecification(name: "crash", parameters: ["step": 5])
    var run = topology(isSigned: isSigned)
    run.faults = [.server(4): silent, .worker(3): silent]
    // The crash may destroy the checkpoint of step 40, but not that of step 30.
    let failure = try time(in: run) { if case .reported(.updated(45, _, _, _, _)) = $0 { true } else { false } }
    run.schedule.restarts = restarts(of: nodes, at: failure + 1)
    let (result, events) = watch(run)
    #expect(result.violations.isEmpty, "\(result.violations)")
    #expect(generations(in: events) <= 1 && resumedSteps(of: .server(2), in: events).allSatisfy { $0 >= 30 })
  }

  /// The Byzantine server votes for the oldest step, and the vote on the newest cannot complete until server-3 is back.
  private func lateServer(isSigned: Bool) -> Topology {
    topology(
      isSigned: isSigned, faults: [.server(4): ["rollback"]], gradient: 100,
      restarts(of: Self.all.filter { $0 != .server(3) }, at: 4500) + restarts(of: [.server(3)], at: 4500, after: 900))
  }

  @Test(arguments: [false, true]) func aByzantineServerCannotRollARunBack(isSigned: Bool) {
    let (result, events) = watch(lateServer(isSigned: isSigned))
    #expect(result.violations.isEmpty, "\(result.violations)")
    let steps = resumedSteps(of: .server(0), in: events)
    #expect(steps.first ?? 0 <= 20 && steps.last ?? 0 >= 40, "\(steps)")
    #expect(events.contains { if case .warned(.repeatsSteps) = $0.what { true } else { false } })
  }

  @Test func theSimulatorFindsARollback() {
    let result = Swarm.run(lateServer(isSigned: false), hooks: PlantedBug.firstAgreedStep.hooks)
    #expect(result.violations.first?.invariant == .rollback, "\(result.violations.prefix(3))")
  }

  @Test(arguments: [3, 4]) func theSimulatorFindsAStartFromStepZero(claims: Int) {
    var checker = RecoveryChecker(
      quadratic().protocolConfiguration, isHonest: Self.all.map { _ in true }, settlingTime: .start, quietTime: .start,
      planEnd: .start)
    checker.begin(0, with: [0], by: 0, at: .start)
    for server in 1...claims { checker.received(ResumeVote(saved: [0, 10]), from: .server(server), by: 0) }
    let proposal = Action.send(.resumption(ResumeVote(saved: [0], ready: [0])), to: [.server(1)])
    #expect(checker.performed(proposal, by: 0, at: .start)?.0 == (claims > 3 ? .rollback : nil))
  }

  /// A step takes five times as long as servers wait at first. They must not need new generations for every step.
  @Test func complaintsDoNotKeepSlowStepsFromCompleting() {
    let run = topology(
      isSigned: true, faults: [.server(4): ["complain"], .worker(3): ["complain"]], gradient: 2000)
    let (result, events) = watch(run.with { $0.training.steps = 8 })
    #expect(result.violations.isEmpty && (1...4).contains(generations(in: events)), "\(generations(in: events))")
  }

  @Test func allServersSeeTheClaimOfAServerThatComplains() {
    let run = topology(isSigned: false, faults: [.server(4): ["complain"]], gradient: 2000)
    let entries = watch(run.with { $0.training.steps = 2 }).occurrences.filter {
      if case .entered(1, [.server(4)]) = $0.what { $0.node.role == .server } else { false }
    }
    #expect(entries.count == 4)
  }

  @Test func aConvictionOutlastsARestartOfAllNodes() {
    let run = topology(isSigned: true, faults: [.worker(3): ["equivocation"]], restarts(of: Self.all))
    let (result, events) = watch(run)
    #expect(result.violations.isEmpty && generations(in: events) == 1, "\(result.violations)")
    for event in events.drop(while: { if case .stopped = $0.what { false } else { true } }) {
      if case .reported(.updated(_, _, let workers, _, _)) = event.what { #expect(!workers.contains(.worker(3))) }
    }
  }

  /// When the last event that `matches` happens in an undisturbed run, in milliseconds.
  private func time(in run: Topology, ofLast matches: (TraceEvent.What) -> Bool) throws -> Double {
    try #require(watch(run).occurrences.last { matches($0.what) }).time.seconds * 1000
  }

  /// Workers have sent their last momentums. They must neither end before the servers are back, nor while all repeat
  /// the whole run, which takes longer than they would wait.
  @Test func workersWaitForServersThatRestartInTheLastStep() throws {
    var run = topology(isSigned: false, gradient: 100)
    run.settings.lingerMilliseconds = 20
    run.settings.checkpointEvery = 0
    let last = try time(in: run) { if case .event(.gradient) = $0 { true } else { false } }
    run.schedule.restarts = restarts(of: Array(Self.all.prefix(5)), at: last + 0.1, after: 900)
    let repeated = (1...20).filter { seed in
      let (result, events) = watch(run.with { $0.seed = UInt64(seed) })
      #expect(result.violations.isEmpty && result.steps.values.allSatisfy { $0 == 60 }, "\(seed): \(result)")
      return resumedSteps(of: .server(0), in: events).last == 0
    }
    #expect(!repeated.isEmpty)
  }

  /// Two honest servers lag, the attackers cause a generation, and then they are silent until 20 s. Four checkpoints
  /// are too few for a median.
  @Test func aGenerationLeavesNoServerBehind() throws {
    var run = try Topology(
      yaml: """
        model: {analytic: quadratic, dimension: 20, noise: 1.0}
        training: {steps: 60, batch: 1, gather_every: 60}
        servers: {count: 8, byzantine: 2}
        workers: {count: 7, byzantine: 1}
        quorum: {start_grace_ms: 20, retry_ms: 20, grace_ms: 0, delta_ms: 10, linger_ms: 100000}
        checkpoint: {every: 5}
        faults: {server-6: complain, server-7: complain, worker-6: complain}
        simulation:
          delay_ms: {from: 0.5, to: 4.0}
          cuts:
            - {nodes: [server-0, server-1], from_ms: 25, to_ms: 2600, lossy: true}
            - {nodes: [worker-0, worker-1, worker-2], from_ms: 890, to_ms: 2100}
        """, file: "lagging.yaml")
    let entry = try #require(watch(run).occurrences.first { if case .entered = $0.what { true } else { false } })
    run.schedule.cuts.append(
      Schedule.Cut([.server(6), .server(7)], from: entry.time.seconds * 1000 + 0.01, to: 20_000, isLossy: true))
    let (result, events) = watch(run)
    #expect(result.violations.isEmpty && result.end.seconds < 20, "\(result)")
    #expect(resumedSteps(of: .server(2), in: events).last ?? 0 > 25)
  }

  /// With a silent server, scripts need the final model of a server that restarts around its last step.
  @Test(arguments: Array(stride(from: -12.0, through: 3, by: 1))) func scriptsGetTheFinalModel(offset: Double) throws {
    var run = topology(isSigned: true)
    run.faults = [.server(4): FaultSpecification(name: "crash", parameters: ["step": 5])]
    run.schedule.leaves = [.worker(0): 60]
    run.settings.lingerMilliseconds = 100
    run.schedule.restarts = restarts(of: [.server(3)], at: 5, after: 1)
    let last = try time(in: run) { if case .reported(.updated) = $0 { true } else { false } }
    run.schedule.restarts += restarts(of: [.server(3)], at: last + offset, after: 30)
    let result = Swarm.run(run)
    #expect(result.violations.isEmpty && (0..<4).allSatisfy { result.steps[.worker($0)] == 60 }, "\(result)")
  }
}
