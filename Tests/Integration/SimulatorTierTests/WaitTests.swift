import ByzNode
import ByzProtocol
import ByzTopology
import TestSupport
import Testing

@testable import ByzSimulation

/// The waits of the default protocol, with distant servers and long rounds.
@Suite(.slow) struct WaitTests {
  /// A signed run of five servers and seven workers, which must violate no invariant.
  private struct Run {
    let topology: Topology
    let seconds: Double
    /// The nodes that hold a certificate for their final model.
    let certified: [NodeID]
    /// When server-0 completed each step, and whose momentums it had.
    let updates: [(seconds: Double, workers: [NodeID])]
    /// How many milliseconds server-0 has waited for each node.
    let waited: [NodeID: Int]

    init(gradient: Int, steps: Int, _ fields: String..., faults: [String] = []) throws {
      let text = """
        model: {analytic: quadratic, dimension: 10, noise: 1}
        training: {steps: \(steps)}
        checkpoint: {every: 1}
        servers: {count: 5, byzantine: 1}
        workers: {count: 7, byzantine: 2}
        quorum: {retry_ms: \(max(250, gradient / 20))}
        simulation: {gradient_ms: \(gradient), delay_ms: {from: 0.1, to: 0.25}}
        """
      let topology = try Topology(yaml: text, file: "/t.yaml", overriding: fields, faults: faults)
      var updates: [(seconds: Double, workers: [NodeID])] = []
      var waited: [NodeID: Int] = [:]
      func observe(_ event: TraceEvent) {
        guard event.node == .server(0), case .reported(let report) = event.what else { return }
        if case .updated(_, _, let workers, _, _) = report { updates.append((event.time.seconds, workers)) }
        if case .inputs(_, .waited(let node, let milliseconds)) = report { waited[node, default: 0] += milliseconds }
      }
      let simulation = try Simulation(of: topology, observer: observe) { try GradientPlan.source(of: $0, in: topology) }
      let result = try simulation.run()
      #expect(result.violations.isEmpty, "\(result.violations)")
      self.topology = topology
      self.updates = updates
      self.waited = waited
      seconds = result.end.seconds
      certified = topology.quorums.nodeIDs.filter { topology.faults[$0] == nil && simulation.hasFinished($0) }
    }

    func misses(of worker: Int, afterSeconds start: Double = 0) -> Int {
      updates.count { $0.seconds > start && !$0.workers.contains(.worker(worker)) }
    }
  }

  private static let slowerSites = "simulation.worker_gradient_ms={worker-3: 145000, worker-4: 145000}"

  private static let shutOuts = [
    ["server-4=shut-out"], ["server-4=shut-out:servers=0 + early-votes"], ["server-4=shut-out", "worker-0-1=shut-out"],
  ]

  /// The victims, worker-5 and worker-6, also need a fifth longer than the others.
  @Test(arguments: [20, 1000, 120_000], shutOuts)
  func distantServersKeepNoPromptWorkerOut(gradient: Int, faults: [String]) throws {
    for distances in ["server-0: 7", "server-0: 240", "server-0: 120, server-2: 100"] {
      let run = try Run(
        gradient: gradient, steps: 12, "simulation.slow_ms={\(distances)}", "quorum.retained_steps=25",
        "simulation.worker_gradient_ms={worker-5: \(gradient * 6 / 5), worker-6: \(gradient * 6 / 5)}", faults: faults)
      #expect(run.topology.promptWorkers.contains(.worker(6)))
      #expect(run.misses(of: 5) + run.misses(of: 6) == 0)
    }
  }

  @Test(arguments: [10, 20_000]) func attackersCannotFailTheGathersOfLongRounds(dimension: Int) throws {
    let run = try Run(
      gradient: 40_000, steps: 6, "model.dimension=\(dimension)", "training.gather_every=1",
      "training.precision=int8", faults: ["worker-5-6=shut-out", "server-4=shut-out + early-votes"])
    #expect(run.topology.isTimely)
    #expect(run.certified.count == 9)
  }

  @Test(arguments: ["agreed", "paper"]) func slowerSitesCountFromTheFirstRound(kind: String) throws {
    let run = try Run(gradient: 120_000, steps: 5, Self.slowerSites, "protocol=\(kind)")
    #expect(run.misses(of: 3) + run.misses(of: 4) == 0)
  }

  @Test(arguments: ["none", "silent", "straggle", "complain + silent"])
  func sitesThatNeedHoursAreInEveryRound(fault: String) throws {
    let slower = "simulation.worker_gradient_ms={worker-3: 9000000, worker-4: 10000000}"
    let run = try Run(gradient: 3_600_000, steps: 10, slower, faults: ["worker-5-6=\(fault)"])
    #expect(run.misses(of: 3) + run.misses(of: 4) == 0)
  }

  /// The times are those of the table `slow-workers` in Documentation/measurements.md, for 100 steps of one second.
  @Test(arguments: [
    ("faults.worker-6=silent", 135.0), ("simulation.worker_gradient_ms={worker-0: 3000}", 300),
    ("simulation.worker_gradient_ms={worker-0: 10000}", 135), ("faults.worker-5-6=straggle", 597),
  ])
  func waitingCostsLimitedTime(field: String, seconds: Double) throws {
    let updates = try Run(gradient: 1000, steps: 100, field).updates
    #expect(updates[99].seconds - updates[0].seconds < 1.1 * seconds)
  }

  /// Steps take a minute, and the nodes are back after 631 s.
  @Test(arguments: [
    ["worker-0", "worker-1", "worker-2"], ["server-3", "server-4"], ["server-4", "server-3", "worker-1"],
  ])
  func stepsResumeSoonAfterManyRestarts(nodes: [String]) throws {
    let restarts = nodes.map { "{node: \($0), at_ms: 630000, after_ms: 1000, disk: true}" }
    let run = try Run(gradient: 60_000, steps: 16, "simulation.restarts=[\(restarts.joined(separator: ", "))]")
    let next = try #require(run.updates.first { $0.seconds > 631 })
    #expect(next.seconds <= 631 + 5 * 60)
  }

  @Test(arguments: [60, 200, 400, 730, 860], [1, 100, 1500])
  func aSlowerSiteGetsBackInStep(crashSeconds: Int, downSeconds: Int) throws {
    let restart = "{node: worker-3, at_ms: \(1000 * crashSeconds), after_ms: \(1000 * downSeconds), disk: true}"
    let run = try Run(gradient: 120_000, steps: 24, Self.slowerSites, "simulation.restarts=[\(restart)]")
    #expect(run.misses(of: 3, afterSeconds: Double(crashSeconds + downSeconds)) <= 3)
    #expect(run.misses(of: 4) == 0)
  }

  @Test func aSecondRestartCostsNoMore() throws {
    let restarts = [400_000, 900_000].map { "{node: worker-3, at_ms: \($0), after_ms: 1000, disk: true}" }
    let run = try Run(
      gradient: 120_000, steps: 20, Self.slowerSites, "simulation.restarts=[\(restarts.joined(separator: ", "))]")
    #expect(run.misses(of: 3, afterSeconds: 900) <= 3)
  }

  /// The claim of a restart causes generations until the servers know how long a step takes.
  @Test func earlyGenerationsKeepNoSlowerSiteOut() throws {
    let run = try Run(
      gradient: 120_000, steps: 8, Self.slowerSites, "quorum.retry_ms=250", faults: ["worker-6=complain"])
    #expect(run.misses(of: 3) + run.misses(of: 4) == 0)
  }

  /// The first grace period of a generation grows with the time that the step has taken in earlier ones.
  @Test func aLargeGraceShareDoesNotEndEveryGeneration() throws {
    let run = try Run(gradient: 10_000, steps: 1, "quorum.grace_share=2", faults: ["worker-6=complain + silent"])
    #expect(run.seconds < 300)
  }

  /// Beyond the 100 ms that the others allow, worker-0 needs 450 ms, and worker-1 550 ms.
  @Test func aServerCanFeignNoMoreDistanceThanDelta() throws {
    let run = try Run(
      gradient: 20, steps: 10, "simulation.worker_gradient_ms={worker-0: 550, worker-1: 650}",
      faults: ["server-4=straggle"])
    #expect(run.misses(of: 0) == 0)
    #expect(run.misses(of: 1) == 9)
  }

  /// Each of two workers can double six of 40 steps. The grace period makes all five times as long.
  @Test(arguments: [3, 8]) func extensionsAreRationed(every: Int) throws {
    let run = try Run(gradient: 10_000, steps: 40, faults: ["worker-5-6=straggle:every=\(every)"])
    #expect(run.seconds < 520 * 5)
    #expect(run.seconds > 400 * 5.2)
  }

  @Test(arguments: ["server-1", "worker-1"]) func aCrashCostsAtMostAQuarterOfTheSpeed(node: String) throws {
    let crashed = try Run(gradient: 20, steps: 500, faults: ["\(node)=crash:step=5"])
    #expect(try 0.75 * crashed.seconds <= Run(gradient: 20, steps: 500).seconds)
  }

  @Test(arguments: ["float32", "int8"], [20, 120_000])
  func rollingRestartsEndWithACertificate(precision: String, gradient: Int) throws {
    let restarts = (0..<5).map {
      "{node: server-\($0), at_ms: \((5 * $0 + 2) * gradient + gradient / 2), after_ms: \(gradient), disk: true}"
    }
    let run = try Run(
      gradient: gradient, steps: 26, "training.precision=\(precision)",
      "simulation.restarts=[\(restarts.joined(separator: ", "))]")
    #expect(Set(run.certified).isSuperset(of: run.topology.quorums.workerIDs))
  }

  @Test func theTimeThatAWorkerCostsIsChargedToIt() throws {
    let run = try Run(gradient: 1000, steps: 11, "simulation.worker_gradient_ms={worker-2: 1200}")
    #expect(Array(run.waited.keys) == [.worker(2)])
    #expect(1950...2010 ~= run.waited[.worker(2), default: 0])
  }
}
