import ByzMetrics
import ByzProtocol
import ByzTopology
import TestSupport
import Testing

@testable import ByzHistory
@testable import ByzRunStore

/// A site that runs one worker of three, and no server. It knows only the counts that servers have sent to that worker.
@Suite struct WorkerOnlySiteTests {
  private let temporary = TemporaryDirectory()
  private var directory: RunDirectory { RunDirectory(path: temporary["run"]) }
  private let topology: Topology

  init() throws {
    topology = try Topology(
      yaml: """
        model: {analytic: quadratic, dimension: 1}
        training: {steps: 100}
        servers: {nodes: [{id: server-0, site: other, address: "tcp://127.0.0.1:7000"}]}
        workers: {nodes: [{id: worker-0, site: other}, {id: worker-1, site: own}, {id: worker-2, site: other}]}
        """, file: "test.yaml")
  }

  /// The summary after `steps` counted steps. The median worker is used in four steps of five.
  private func summarize(steps: Int = 100, inTime: Int, used: Int) throws -> RunSummary {
    var counts = MomentumCounts()
    counts.steps = steps
    counts.early = inTime
    counts.used = Double(used)
    counts.medianUsed = Double(steps * 4 / 5)
    try directory.mark(asOfSite: "own")
    let worker = try NodeRecord(of: .worker(1), in: topology, directory: directory)
    for step in 0..<100 { worker.note(.estimated(step: step, loss: 1, contributors: [.server(0)])) }
    worker.note(.counted(step: 100, [.worker(1): counts]))
    try worker.finish(.completed, reason: nil, traffic: TrafficCounters())
    return try directory.summarize(topology)
  }

  @Test func theSummaryHasTheSharesOfTheWorker() throws {
    let summary = try summarize(inTime: 90, used: 75)
    let worker = try #require(summary.workers.first)
    #expect(worker.arrived == 0.9)
    #expect(worker.selected == 0.75)
    #expect(summary.findings.isEmpty)
  }

  @Test func aWorkerThatIsNeverUsedIsAFinding() throws {
    let summary = try summarize(inTime: 100, used: 0)
    let expected = Finding.underusedWorker(
      node: .worker(1), own: Finding.Influence(used: 0), usual: Finding.Influence(used: 0.8))
    #expect(summary.unexpectedFindings == [expected])
    // A report takes its table and its findings from these.
    let history = RunHistory(of: topology, in: directory).updated()
    let used: [Double?] = history.momentumShares.map { $0?.used }
    #expect(used == [nil, 0, nil])
    #expect(history.nodeFindings(workers: summary.workers) == [expected])
  }

  @Test func aLateWorkerIsAFinding() throws {
    let summary = try summarize(inTime: 10, used: 10)
    #expect(summary.unexpectedFindings == [Finding.lateWorker(node: .worker(1), arrived: 0.1, pace: nil)])
  }

  @Test func withoutCountedStepsNothingIsClaimed() throws {
    let summary = try summarize(steps: 0, inTime: 0, used: 0)
    let worker = try #require(summary.workers.first)
    #expect(worker.arrived == nil)
    #expect(summary.findings.isEmpty)
  }
}
