import ByzHistory
import ByzAdversary
import ByzAggregation
import ByzModels
import ByzNumerics
import ByzProtocol
import ByzTopology
import Testing

@testable import ByzSimulation
@testable import ByzSwarm

/// A quadratic run in `mode` with the fewest nodes.
private func quadratic(
  in mode: ProtocolKind, servers: (Int, Int) = (3, 1), workers: (Int, Int) = (5, 2), steps: Int = 60,
  gatherEvery: Int = 5, delta: Int = 200, dimension: Int = 3, noise: Double = 1,
  localSteps: Int = 1, startGrace: Int = 0,
  faults: [NodeID: FaultSpecification] = [:], schedule: Schedule = Schedule()
) -> Topology {
  var training = TrainingParameters(
    steps: steps, gatherEvery: gatherEvery, learningRate: LearningRate(initial: 0.2), momentum: nil,
    batch: 1,
    evaluateEvery: steps)
  training.localSteps = localSteps
  return Topology(
    name: "quadratic", seed: 1, model: AnalyticProblem.quadratic(dimension: dimension, noise: noise),
    training: training,
    quorums: Quorums(servers: servers, workers: workers, in: mode),
    settings: ProtocolSettings(
      kind: mode, startGraceMilliseconds: startGrace, deltaMilliseconds: delta,
      retryMilliseconds: 20, lingerMilliseconds: 10_000_000, retainedSteps: 3),
    faults: faults, schedule: schedule, rule: MinimumDiameterAveraging())
}

private let reversed = FaultSpecification(name: "reversed")

@Suite struct SynchronousScenarioTests {
  private static let scenarios = (0..<100).map { Swarm.synchronousScenario(seed: $0) }

  @Test func everyScenarioKeepsToTheDeclaredBounds() {
    for topology in Self.scenarios {
      let quorums = topology.quorums
      let mode = topology.protocolKind
      #expect(topology.isSynchronous, "seed \(topology.seed)")
      #expect(quorums.violations(under: topology.rule, in: mode).isEmpty, "seed \(topology.seed)")
      for (role, group) in [(Role.server, quorums.servers), (.worker, quorums.workers)] {
        #expect(topology.faults.keys.count { $0.role == role } <= group.byzantine, "seed \(topology.seed)")
      }
      for (node, fault) in topology.faults {
        #expect(quorums.contains(node), "seed \(topology.seed)")
        #expect(FaultCatalogue.violation(of: fault, on: node) == nil, "seed \(topology.seed)")
      }
    }
  }

  @Test func everyScenarioIsReadBackFromItsFile() throws {
    for topology in Self.scenarios {
      #expect(try Topology(yaml: topology.yaml, file: "scenario.yaml") == topology, "seed \(topology.seed)")
    }
  }

  @Test func theSeedDecides() {
    for (seed, topology) in Self.scenarios.enumerated() {
      #expect(Swarm.synchronousScenario(seed: UInt64(seed)).yaml == topology.yaml, "seed \(seed)")
    }
    // Without name and seed.
    #expect(Set(Self.scenarios.map { $0.yaml.split(separator: "\n").dropFirst(2).joined() }).count > 95)
  }

  @Test func stepsCanBeGiven() {
    #expect((0..<50).allSatisfy { Swarm.synchronousScenario(seed: $0, steps: 7).training.steps == 7 })
    #expect(Set(Self.scenarios.map(\.training.steps)).subtracting([100]).isSubset(of: 1...20))
  }

  @Test func calmAndHostileOnesOccur() {
    let calm = Self.scenarios.filter(Simulation.holdsDelta)
    // Half of them, within six deviations.
    #expect((20...80).contains(calm.count))
    #expect(calm.contains { !$0.faults.isEmpty } && calm.contains { !$0.schedule.slow.isEmpty })
    let hostile = Self.scenarios.filter { !Simulation.holdsDelta($0) }
    #expect(hostile.contains { !$0.schedule.cuts.isEmpty } && hostile.contains { !$0.schedule.restarts.isEmpty })
    #expect(hostile.contains { $0.schedule.adversary != nil } && hostile.contains { $0.schedule.late != nil })
    #expect(hostile.contains { $0.faults.values.contains { $0.contains("arbitrary") } })
  }

  @Test func theFewestNodesOccur() {
    func isLeast(_ group: Group) -> Bool { group.byzantine > 0 && group.count == 2 * group.byzantine + 1 }
    for isCalm in [true, false] {
      #expect(
        Self.scenarios.contains {
          Simulation.holdsDelta($0) == isCalm && isLeast($0.quorums.servers) && isLeast($0.quorums.workers)
        })
    }
  }
}

@Suite struct SynchronousSwarmTests {
  @Test func scenariosHoldAllInvariants() {
    let seeds = 0..<12 as Range<UInt64>
    let tally = Swarm.test(.synchronous, seeds: seeds) { _ in true }
    #expect(tally.findings.isEmpty, "\(tally.findings.map { "seed \($0.seed): \($0.violations)" })")
    #expect(tally.scenarios == seeds.count)
    #expect(tally.steps == seeds.reduce(0) { $0 + Swarm.synchronousScenario(seed: $1).training.steps })
  }

  /// The swarm test itself repeats every fiftieth scenario.
  @Test(arguments: [0, 1, 2, 3, 50, 51] as [UInt64]) func scenariosAreDeterministic(seed: UInt64) throws {
    let verdict = Swarm.test(.synchronous, seed: seed, steps: 20)
    let topology = verdict.topology
    #expect(topology == Swarm.synchronousScenario(seed: seed, steps: 20))
    #expect(verdict.finding?.violations.contains { $0.invariant == .determinism } != true)
    let one = watch(topology)
    let other = watch(topology)
    #expect(one.occurrences.map(\.description) == other.occurrences.map(\.description))
    #expect(one.result.digest == other.result.digest)
    #expect((one.result.end, one.result.events) == (other.result.end, other.result.events))
    // The file gives the same run.
    let read = try Topology(yaml: topology.yaml, file: "scenario.yaml")
    #expect(Swarm.run(read).digest == one.result.digest)
  }

  @Test func eachModeHasAnotherDigest() {
    let modes = [ProtocolKind.paper, .synchronous]
    let digests = modes.map { Swarm.run(quadratic(in: $0, servers: (5, 1), workers: (7, 2))).digest }
    #expect(Set(digests).count == modes.count)
  }
}

/// Delta certainly holds if it is at least twice the longest step. With three servers, a delay of 1 ms and a gradient
/// of 1 ms, a step takes up to 4 * (2 * 1 + 2 * 1) ms.
@Suite struct DeltaTests {
  private static let schedule = Schedule(delay: 0.1...1, gradient: 1)

  @Test(arguments: [(32, true), (33, true), (31, false), (0, false)]) func itMustExceedTwoSteps(delta: Int, holds: Bool)
  {
    #expect(Simulation.holdsDelta(quadratic(in: .synchronous, delta: delta, schedule: Self.schedule)) == holds)
  }

  /// Messages of a node that is 5 ms slower take 5 ms more, and between two such nodes 10 ms: 4 * (2 * 11 + 2) ms.
  @Test(arguments: [(192, true), (191, false)]) func stragglersCount(delta: Int, holds: Bool) {
    let schedule = Schedule(delay: 0.1...1, gradient: 1, slow: [.worker(0): 5])
    #expect(Simulation.holdsDelta(quadratic(in: .synchronous, delta: delta, schedule: schedule)) == holds)
  }

  /// A step has five gradients: 4 * (2 * 1 + 2 * 5) ms.
  @Test(arguments: [(96, true), (95, false)]) func localStepsCount(delta: Int, holds: Bool) {
    let topology = quadratic(in: .synchronous, delta: delta, localSteps: 5, schedule: Self.schedule)
    #expect(Simulation.holdsDelta(topology) == holds)
  }

  @Test func theRunMustBeSynchronous() {
    #expect(!Simulation.holdsDelta(quadratic(in: .paper, servers: (5, 1), workers: (7, 2))))
    #expect(Simulation.holdsDelta(quadratic(in: .synchronous)))
  }

  private static let disturbed: [Schedule] = [
    Schedule(late: Schedule.Late(share: 0.1, upTo: 1)), Schedule(loss: Schedule.Loss(share: 0.1, again: 1)),
    Schedule(cuts: [Schedule.Cut([.server(0)], from: 1, to: 2)]),
    Schedule(restarts: [Schedule.Restart(.server(0), at: 1, after: 1)]),
    Schedule(adversary: Schedule.NetworkAdversary(delays: .behind, hold: 1)),
  ]

  @Test(arguments: disturbed) func disturbedNetworksDoNotGuaranteeDelta(schedule: Schedule) {
    #expect(!Simulation.holdsDelta(quadratic(in: .synchronous, schedule: schedule)))
  }

  @Test(
    arguments: [
      ("reversed", true), ("random", true), ("little-is-enough", true), ("arbitrary", false), ("partial", false),
      ("slow", false), ("dawdle", false),
    ])
  func faultsMustTreatAllReceiversAlike(name: String, holds: Bool) {
    let topology = quadratic(in: .synchronous, faults: [.worker(0): FaultSpecification(name: name)])
    #expect(Simulation.holdsDelta(topology) == holds)
  }

  private static let stall = [Violation(invariant: .liveness, time: .start, node: nil, message: "")]

  private func isKnownStall(_ topology: Topology, _ violations: [Violation] = DeltaTests.stall) -> Bool {
    Swarm.Finding(seed: 1, topology: topology, violations: violations).isKnownStall
  }

  @Test func theKnownStallNeedsServersThatCannotCatchUp() {
    let late = Schedule(late: Schedule.Late(share: 0.1, upTo: 1))
    // There are 7 - 3 = 4 honest servers. Catching up needs 2 * 3 - 1 = 5.
    #expect(isKnownStall(quadratic(in: .synchronous, servers: (7, 3), schedule: late)))
    #expect(!isKnownStall(quadratic(in: .synchronous, servers: (7, 3))))
    // There are 5 - 2 = 3 honest servers, which is enough. If a faulty one is among them, it may fall silent.
    #expect(!isKnownStall(quadratic(in: .synchronous, servers: (5, 2), schedule: late)))
    #expect(isKnownStall(quadratic(in: .synchronous, servers: (5, 2), faults: [.server(4): reversed], schedule: late)))
    let other = Violation(invariant: .range, time: .start, node: nil, message: "")
    #expect(!isKnownStall(quadratic(in: .synchronous, servers: (7, 3), schedule: late), Self.stall + [other]))
  }
}

/// n = 2 f + 1 for both roles: one of 3 servers and two of 5 workers send reversed vectors. Delta is 200 ms, and a
/// step takes at most 16 ms.
@Suite struct FewestNodesTests {
  private static let attackers: [NodeID: FaultSpecification] = [
    .server(2): reversed, .worker(3): reversed, .worker(4): reversed,
  ]

  /// The final models of the honest servers, and all reports.
  private func train(
    steps: Int, dimension: Int, noise: Double, faults: [NodeID: FaultSpecification]
  ) throws -> (models: [Vector], reports: [(node: NodeID, report: Report)]) {
    let topology = quadratic(
      in: .synchronous, steps: steps, dimension: dimension, noise: noise, faults: faults)
    #expect(Simulation.holdsDelta(topology))
    let (result, occurrences) = watch(topology)
    #expect(result.violations == [])
    #expect(result.steps.allSatisfy { faults[$0.key] != nil || $0.value == steps })
    let reports = occurrences.compactMap { occurrence -> (node: NodeID, report: Report)? in
      guard case .reported(let report) = occurrence.what, Self.attackers[occurrence.node] == nil else { return nil }
      return (occurrence.node, report)
    }
    let models = reports.compactMap { _, report -> Vector? in
      guard case .updated(steps, let parameters, _, _, _) = report else { return nil }
      return parameters
    }
    try #require(models.count == 2)
    return (models, reports)
  }

  /// The noise of a gradient is 1 in each coordinate, three gradients are averaged, and the learning rate is 0.2. So
  /// the mean square of a coordinate's distance from the minimum is 0.2^2 / 3 / (1 - 0.8^2) = 1 / 27. The loss in 20
  /// coordinates is 10 / 27 = 0.37, with a deviation of 0.37 * sqrt(2 / 20) = 0.12. Six deviations of the difference
  /// of two losses are 6 * sqrt(2) * 0.12 = 1. The initial loss is about 10, and with successful attackers it would
  /// grow.
  @Test func theLossIsAsLowAsWithoutFaults() throws {
    let steps = 60
    let dimension = 20
    let problem = AnalyticProblem.quadratic(dimension: dimension, noise: 1)
    let evaluator = problem.evaluator(in: WorkloadRun(seed: 1, workers: 1, batch: 1))
    #expect(try evaluator.evaluate(problem.initialParameters(seed: 1)).loss > 5)
    let attacked = try train(steps: steps, dimension: dimension, noise: 1, faults: Self.attackers)
    let spared = try train(steps: steps, dimension: dimension, noise: 1, faults: [:])
    for (model, other) in zip(attacked.models, spared.models) {
      let loss = try evaluator.evaluate(model).loss
      let expected = try evaluator.evaluate(other).loss
      #expect(abs(loss - expected) < 1, "\(loss), and \(expected) without faults")
    }
    // Workers reject its model whenever they pull it. Only medians include it.
    let reasons = attacked.reports.compactMap { _, report -> String? in
      guard case .rejected(_, .server(2), let refusal) = report else { return nil }
      return refusal.name
    }
    #expect(Set(reasons) == ["outliers"])
    for (_, report) in attacked.reports {
      guard case .estimated(_, _, let contributors, let source, _) = report, source != .median else { continue }
      #expect(!contributors.contains(.server(2)))
    }
  }

  /// Without noise all honest gradients of a step are equal. So are the average of the three closest together, and a
  /// median with both honest models. So the attackers have no effect, to the bit.
  @Test func attackersHaveNoEffectIfHonestNodesAgree() throws {
    let attacked = try train(steps: 30, dimension: 3, noise: 0, faults: Self.attackers)
    let spared = try train(steps: 30, dimension: 3, noise: 0, faults: [:])
    #expect(attacked.models == spared.models)
    #expect(attacked.models[0] == attacked.models[1])
  }
}

/// From 30 to 130 ms, five times as long as Delta, no message arrives.
@Suite struct TotalCutTests {
  @Test(arguments: [false, true])
  func aRunContinuesAfterTheCut(isLossy: Bool) {
    let nodes = (0..<5).map(NodeID.server) + (0..<7).map(NodeID.worker)
    let cuts = nodes.map { Schedule.Cut([$0], from: 30, to: 130, isLossy: isLossy) }
    for gatherEvery in [3, 50] {
      let (result, occurrences) = watch(
        quadratic(
          in: .synchronous, servers: (5, 1), workers: (7, 2), gatherEvery: gatherEvery, delta: 20,
          schedule: Schedule(delay: 0.1...1, gradient: 1, cuts: cuts)))
      #expect(result.violations == [], "T = \(gatherEvery)")
      #expect(nodes.allSatisfy { result.steps[$0] == 60 }, "T = \(gatherEvery)")
      // Messages in flight arrive within 1 ms, and gradients are ready 1 ms later. Servers may still complete a step
      // and a gather, until 72 ms.
      let updates = occurrences.compactMap { occurrence -> Int? in
        if case .reported(.updated) = occurrence.what { occurrence.time.microseconds } else { nil }
      }
      #expect(!updates.contains { (72_000..<130_000).contains($0) }, "T = \(gatherEvery)")
      #expect(updates.contains { $0 < 72_000 }, "T = \(gatherEvery)")
      #expect(updates.contains { $0 > 130_000 }, "T = \(gatherEvery)")
      guard gatherEvery == 50 else { continue }
      // A step takes at least 1.2 ms. So before the cut no worker reaches the gather after step 50. All are pulling,
      // and try one server after the other.
      let waited = occurrences.compactMap { occurrence -> NodeID? in
        guard case .reported(.rejected(_, _, .absent)) = occurrence.what else { return nil }
        return (30_000..<130_000).contains(occurrence.time.microseconds) ? occurrence.node : nil
      }
      #expect(Set(waited) == Set(nodes.filter { $0.role == .worker }))
    }
  }
}

/// One worker is 190 ms late. Delta is 200 ms, and a step takes about 3 ms without this worker.
@Suite struct LateWorkerTests {
  @Test func aStepTakesUpToDeltaLonger() throws {
    let (result, occurrences) = watch(
      quadratic(
        in: .synchronous, servers: (5, 1), workers: (7, 2), delta: 200, startGrace: 1000,
        faults: [.worker(6): FaultSpecification(name: "slow", parameters: ["ms": 190])],
        schedule: Schedule(delay: 0.1...1, gradient: 1)))
    #expect(result.violations == [])
    #expect(result.steps[.server(0)] == 60)
    let times = occurrences.compactMap { occurrence -> Int? in
      guard occurrence.node == .server(0), case .reported(.updated) = occurrence.what else { return nil }
      return occurrence.time.microseconds / 1000
    }
    let first = try #require(times.first)
    let last = try #require(times.last)
    let mean = (last - first) / (times.count - 1)
    #expect((150...220).contains(mean), "\(mean) ms")
  }
}
