import ByzMetrics
import ByzNumerics
import ByzProtocol
import ByzTopology
import TestSupport
import Testing

@testable import ByzHistory
@testable import ByzRunStore

/// A run of eight steps, in which the host of server-0 and worker-0 starts them a second time.
@Suite struct RebootSummaryTests {
  private let temporary = TemporaryDirectory()
  private var directory: RunDirectory { RunDirectory(path: temporary["run"]) }
  private let topology: Topology

  init() throws {
    topology = try Topology(
      yaml: """
        model: {analytic: quadratic, dimension: 1}
        training: {steps: 8}
        servers: {nodes: [{id: server-0, site: own, address: "tcp://127.0.0.1:7000"}]}
        workers: {nodes: [{id: worker-0, site: own}]}
        """, file: "test.yaml")
  }

  /// A process of each node, which are on time in all of `steps`.
  ///
  /// - Parameter counts: what the servers tell the worker in the end.
  private func run(_ steps: ClosedRange<Int>, counts: MomentumCounts? = nil) throws {
    let start = Double(steps.lowerBound)
    let server = try NodeRecord(of: .server(0), in: topology, directory: directory, clock: .virtual { start })
    let worker = try NodeRecord(of: .worker(0), in: topology, directory: directory, clock: .virtual { start })
    for step in steps {
      worker.note(.estimated(step: step - 1, loss: 1, contributors: [.server(0)]))
      server.note(.updated(step: step, parameters: Vector([1]), contributors: [.worker(0)], selected: [.worker(0)]))
    }
    if let counts { worker.note(.counted(step: steps.upperBound, [.worker(0): counts])) }
    let outcome: Outcome = steps.upperBound == topology.training.steps ? .completed : .interrupted
    for record in [server, worker] { try record.finish(outcome, reason: nil, traffic: TrafficCounters()) }
  }

  @Test(arguments: [true, false]) func aServerIsNotOnTimeWhileItIsDownWithItsWorker(isOfSite: Bool) throws {
    if isOfSite { try directory.mark(asOfSite: "own") }
    try run(1...2)
    try run(5...8)
    #expect(try directory.summarize(topology).servers[0].arrived == 0.75)
  }

  /// The servers' counts cover only the last four steps.
  @Test func theSharesOfASitesWorkerAreOfTheWholeRun() throws {
    var counts = MomentumCounts()
    counts.steps = 4
    counts.early = 3
    counts.used = 2
    try directory.mark(asOfSite: "own")
    try run(1...2)
    try run(5...8, counts: counts)
    let worker = try directory.summarize(topology).workers[0]
    #expect(worker.arrived == 0.625)
    #expect(worker.selected == 0.5)
  }

  /// Lets server-0 begin a generation in each of five further processes, which follow an end with `outcome`.
  private func summary(afterEndsWith outcome: Outcome) throws -> RunSummary {
    try directory.mark(asOfSite: "own")
    try run(1...2)
    for generation in 1...5 {
      directory.record(StatusEvent(.ended, outcome: outcome), of: .server(0))
      directory.record(StatusEvent(.started), of: .server(0))
      let record = try NodeRecord(of: .server(0), in: topology, directory: directory)
      record.note(.resumed(step: 2, parameters: Vector([1])))
      record.note(generation: generation, claimants: [.server(0)])
      try record.finish(.interrupted, reason: nil, traffic: TrafficCounters())
    }
    return try directory.summarize(topology)
  }

  @Test func resumingAStoppedSiteIsNoRestart() throws {
    let summary = try summary(afterEndsWith: .interrupted)
    #expect(summary.servers[0].restarts == 0)
    #expect(summary.recovery?.details.last == "generation 5 began at step 2")
    #expect(summary.recovery?.warning == nil)
  }

  @Test func resumingAFailedSiteIsARestart() throws {
    let summary = try summary(afterEndsWith: .failed)
    #expect(summary.servers[0].restarts == 5)
    #expect(summary.recovery?.details.last == "generation 5 began at step 2; a restart was claimed by server-0")
    #expect(summary.recovery?.warning != nil)
  }
}
