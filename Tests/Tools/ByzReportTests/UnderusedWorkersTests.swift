import ByzMetrics
import ByzProtocol
import ByzSystem
import ByzTopology
import Foundation
import TestSupport
import Testing

@testable import ByzHistory
@testable import ByzReport
@testable import ByzRunStore

/// Warnings about workers whose data hardly counted, in the summary, its text and the page.
@Suite struct UnderusedWorkersTests {
  /// The directory of a run in which worker-3 is on time in one step of 100, and worker-5 is `used` only so often.
  private func fixture(steps: Int = 400, used: Int = 2, faults: String = "") throws
    -> TemporaryRunDirectory
  {
    let fixture = try TemporaryRunDirectory(
      Topology(yaml: TemporaryRunDirectory.text(steps: steps) + faults, file: "drawn.yaml"))
    let workers = fixture.topology.quorums.workerIDs
    for server in fixture.topology.quorums.serverIDs {
      var events = [MetricsEvent.started(at: 100)]
      for step in 1...steps {
        let present = workers.filter { $0.index != 3 || step % 100 == 1 }
        let selected = present.filter { $0.index != 5 || step <= used }
        events.append(.updated(step: step, workers: server.index == 4 ? [] : present, selected: Selection(selected)))
        guard step % 10 == 0 else { continue }
        let counts = workers.map { worker in
          var counts = MomentumCounts()
          counts.steps = step
          // One server reports false times.
          let seconds = server.index == 4 ? 70 : worker.index == 3 ? 2.4 : 1.3 + 0.001 * Double(worker.index)
          counts.neededMicroseconds = Int((seconds * 1e6).rounded())
          counts.medianNeededMicroseconds = 1_300_000
          return (worker, counts)
        }
        events.append(.counted(step: step, Dictionary(uniqueKeysWithValues: counts)))
      }
      try fixture.write(events, of: server)
    }
    return fixture
  }

  /// The summary of the run in `fixture`, which all nodes have completed.
  private func summary(in fixture: TemporaryRunDirectory) throws -> RunSummary {
    let parts = Dictionary(uniqueKeysWithValues: fixture.topology.quorums.nodeIDs.map { ($0, NodeOutcome(.completed)) })
    let summary = SummaryBuilder(
      topology: fixture.topology, directory: fixture.directory, launchedAt: 0,
      result: RunResult(parts, finalModel: .complete, in: fixture.topology)
    ).build()
    try JSON.write(summary, to: fixture.directory.summary)
    return summary
  }

  private let slow =
    "worker-3 arrived in time in 1 % of the steps: it needs 2.4 s for a step, and the median worker 1.3 s; "
    + "work: 0.54 for it, if its program can do less, would fit"
  private let other = "worker-5 counted little: weight 0.01 (the median worker: weight 1.00)"

  @Test func theSummaryHasOneWarningForEach() throws {
    let fixture = try fixture()
    let summary = try summary(in: fixture)
    #expect(summary.text(directory: fixture.directory).unwrapped.contains("warning: \(slow)\nwarning: \(other)\n"))
    #expect(fixture.directory.readSummary()?.findings == summary.findings)
  }

  @Test func thePageNamesThemOnce() throws {
    let fixture = try fixture()
    #expect(ReportPage([try fixture.history()]).page.contains("<p>\(slow).</p>"))
    _ = try summary(in: fixture)
    let page = ReportPage([try fixture.history()]).page
    for text in [slow, other] { #expect(page.components(separatedBy: text).count == 2, "\(text)") }
    #expect(page.contains("a mean weight of 1.00, arrived in time in 1 %"))
  }

  @Test func injectedFaultsAreFindingsButNoWarnings() throws {
    let summary = try summary(in: fixture(faults: "\nfaults: {worker-3: silent, worker-5: random}"))
    #expect(summary.findingLines(in: nil) == [])
    #expect(summary.findings.map(\.node) == [.worker(3), .worker(5)])
  }

  @Test func aShortRunNamesItsLateAndItsUnusedWorker() throws {
    #expect(try summary(in: fixture(steps: 10)).findings.map(\.node) == [.worker(3), .worker(5)])
  }

  /// The finding about worker-5, if `change` has set what the summaries say about it.
  private func finding(after change: (inout RunSummary.Node) -> Void) throws -> Finding? {
    let fixture = try fixture(used: 16)
    var workers = try summary(in: fixture).workers
    for index in workers.indices {
      workers[index].trainingExamples = 1000
      workers[index].deviation = Deviation(distance: 1, cosine: 0.4)
    }
    change(&workers[5])
    return try fixture.history().nodeFindings(workers: workers).first { $0.node == .worker(5) }
  }

  @Test func aWorkerWithLittleWeightIsNamedEvenIfItHardlyDiffers() throws {
    let found = try finding { $0.deviation = Deviation(distance: 1.2, cosine: 0.4) }
    #expect(found?.sentence(in: nil).hasPrefix("worker-5 counted little: weight 0.04, distance 1.2") == true)
  }

  @Test func aFindingOfAnEarlierReleaseIsStillRead() throws {
    let stored = Data(#"{"hardlyUsedWorker": {"node": "worker-5", "used": 0.04}}"#.utf8)
    let finding = try JSONDecoder().decode(Finding.self, from: stored)
    #expect(finding.sentence(in: nil) == "worker-5 counted little: weight 0.04")
  }

  @Test func neitherItsSizeNorARestartIsGivenAsACause() throws {
    let reversed = try finding { worker in
      worker.trainingExamples = 5000
      worker.restarts = 1
      worker.deviation = Deviation(distance: 100, cosine: -0.5)
    }
    let expected =
      "worker-5 counted little: weight 0.04, distance 100.0, cosine -0.50, reports 5000 examples (the "
      + "median worker: weight 1.00, distance 1.0, cosine 0.40, reports 1000 examples)"
    #expect(reversed?.sentence(in: nil) == expected)
  }
}
