import ByzMetrics
import ByzProtocol
import ByzSystem
import ByzTopology
import Foundation
import TestSupport
import Testing

@testable import ByzRecord
@testable import ByzReport

/// Warnings about workers whose data hardly counted, in the summary, its text and the page.
@Suite struct UnderusedWorkersTests {
  /// The directory of a run in which worker-3 is on time in one step of 100, and worker-5 is `used` only so often.
  ///
  /// - Parameter needed: the seconds that worker-3 needs for a step; servers wait for 0.13 s.
  private func fixture(steps: Int = 400, needed: Double = 0.24, used: Int = 2, faults: String = "") throws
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
        events.append(.updated(step: step, workers: server.index == 4 ? [] : present, selected: selected))
        guard step % 10 == 0 else { continue }
        let counts = workers.map { worker in
          var counts = MomentumCounts()
          // One server reports false times.
          let seconds = server.index == 4 ? 7 : worker.index == 3 ? needed : 0.1 + 0.001 * Double(worker.index)
          counts.neededMicroseconds = Int((seconds * 1e6).rounded())
          counts.allowedMicroseconds = 130_000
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
      result: RunResult(parts, in: fixture.topology)
    ).build()
    try JSON.write(summary, to: fixture.directory.summary)
    return summary
  }

  private func outliers(in fixture: TemporaryRunDirectory) throws -> Outliers {
    let history = try fixture.history()
    return try #require(RunFindings(of: history).outliers)
  }

  private let slow =
    "worker-3 arrived in time in 1 % of the steps: it needs 240 ms for a step, and servers wait for 130 ms"
  private let other =
    "worker-5 arrived in time in 100 % of the steps, and the rule used it in 0.5 % of these, but the median worker "
    + "in 100 %: its momentums differ from the others'"
  private let advice =
    "the model may not have learned what only the data of worker-5 contain, such as a rare class or category, so "
    + "measure it on these data; an attacker, other data and a broken host look the same, and attackers can make "
    + "honest nodes stand out"

  @Test func theSummaryHasOneWarningForEachWithTheReason() throws {
    let fixture = try fixture()
    let summary = try summary(in: fixture)
    #expect(summary.warnings.filter { $0.contains("worker-") } == [slow, other, advice])
    let text = summary.text(directory: fixture.directory).unwrapped
    #expect(text.contains("warning: \(slow)\nwarning: \(other)\nwarning: \(advice)\n"))
  }

  @Test func thePageNamesThemOnce() throws {
    let fixture = try fixture()
    #expect(ReportPage([try fixture.history()]).page.contains("<p>\(slow).</p>"))
    _ = try summary(in: fixture)
    let page = ReportPage([try fixture.history()]).page
    for text in [slow, "worker-5 arrived in time", "only the data of worker-5", "look the same"] {
      #expect(page.components(separatedBy: text).count == 2, "\(text)")
    }
    #expect(!page.contains("No node stands out"))
    #expect(page.contains("used in 1 % of the steps, arrived in time in 1 %"))
  }

  /// Earlier versions wrote more fields, and other words.
  @Test func anOlderSummaryIsRead() throws {
    let fixture = try fixture()
    let written = try JSON.text(of: summary(in: fixture))
    let older = String(decoding: written, as: UTF8.self)
      .replacing(#""honest""#, with: #""same_as": "worker-0", "honest""#)
      .replacing("and servers wait for 130 ms", with: "the others 100 to 106")
    try older.write(toFile: fixture.directory.summary, atomically: true, encoding: .utf8)
    let history = try fixture.history()
    #expect(history.summary?.workers.count == 7)
    #expect(ReportPage([history]).page.components(separatedBy: "worker-3 arrived in time").count == 2)
  }

  /// A node with an injected fault needs no warning, but the page shows what servers observed.
  @Test func attackersOfTheTopologyGetNoWarning() throws {
    let fixture = try fixture(faults: "\nfaults: {worker-3: silent, worker-5: random}")
    #expect(try summary(in: fixture).warnings.allSatisfy { !$0.hasPrefix("worker-") })
    #expect(try outliers(in: fixture).workers.map(\.worker) == [.worker(3), .worker(5)])
  }

  /// A worker that is fast enough was missing for a while.
  @Test func absenceIsNotTakenForSlowness() throws {
    let sentence = try outliers(in: fixture(needed: 0.104)).workers.first?.sentence
    #expect(sentence == "worker-3 arrived in time in 1 % of the steps: nothing arrived from it for a while")
  }

  @Test func shortRunsHaveNoWarnings() throws {
    #expect(try outliers(in: fixture(steps: 10)).workers.isEmpty)
  }

  /// worker-3 is late, which says nothing about its data.
  @Test(arguments: [(0.2, "worker-0, worker-5"), (0.6, "worker-5")])
  func theSummarySaysWhoseDataMayBeMissing(weight: Double, names: String) throws {
    let fixture = try fixture()
    var workers = try summary(in: fixture).workers
    for index in workers.indices { workers[index].weight = index == 0 ? weight : 1 }
    let history = try fixture.history()
    let warnings = Outliers(of: history, summaries: workers, lost: [], isModelUseless: false)?.warnings ?? []
    let light =
      "worker-0 arrived in time in 100 % of the steps, and the rule gave it only 20 % of the median worker's weight: "
      + "its momentums differ from the others'"
    #expect(warnings.contains(light) == (weight == 0.2))
    #expect(warnings.filter { $0.contains("what only the data of \(names) contain") }.count == 1)
  }

  /// The warnings about worker-5, if `change` has set what the summaries say about it. The others have 1,000 examples.
  private func warnings(usualCosine: Double = 0.4, after change: (inout RunSummary.Node) -> Void) throws -> String {
    let fixture = try fixture(used: 16)
    var workers = try summary(in: fixture).workers
    for index in workers.indices {
      workers[index].trainingExamples = 1000
      workers[index].deviation = Deviation(distance: 1, cosine: usualCosine)
    }
    workers[5].deviation = Deviation(distance: 3, cosine: 0.5)
    change(&workers[5])
    let outliers = Outliers(of: try fixture.history(), summaries: workers, lost: [], isModelUseless: false)
    return (outliers?.warnings ?? []).filter { $0.contains("worker-5") }.joined(separator: "\n")
  }

  @Test func aWorkerThatIsLikeTheOthersIsNotNamedForRareUse() throws {
    #expect(try warnings { $0.deviation = Deviation(distance: 1.2, cosine: 0.4) } == "")
    #expect(try warnings { $0.deviation = Deviation(distance: 1.2, cosine: 0) }.contains("point away from the others'"))
    #expect(try warnings { _ in }.contains("3.0 times as far from the median"))
  }

  @Test func whereAllHaveTheirOwnDirectionNoneIsOpposed() throws {
    let text = try warnings(usualCosine: 0.1) { $0.deviation = Deviation(distance: 1.2, cosine: 0.1) }
    #expect(text.contains("differ from the others'"))
  }

  @Test func eachCauseInTheRecordsComesWithItsRemedy() throws {
    #expect(try warnings { $0.trainingExamples = 2000 }.contains("trust it with more workers"))
    #expect(try warnings { $0.trainingExamples = 30 }.contains("give it more data"))
    #expect(try warnings { $0.work = 0.2 }.contains("only 20 % of the full work"))
    #expect(try warnings { $0.restarts = 1 }.contains("it was restarted"))
    #expect(try !warnings { $0.trainingExamples = 2000 }.contains("an attacker"))
    #expect(try warnings { _ in }.contains("an attacker"))
  }

  @Test func aClaimedSizeDoesNotExcuseReversedUpdates() throws {
    let text = try warnings { worker in
      worker.trainingExamples = 5000
      worker.deviation = Deviation(distance: 100, cosine: 0.07)
    }
    #expect(text.contains("an attacker"))
    #expect(!text.contains("5000"))
  }
}
