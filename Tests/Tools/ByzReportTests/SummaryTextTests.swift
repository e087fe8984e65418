import ByzMetrics
import ByzProtocol
import ByzTopology
import TestSupport
import Testing

@testable import ByzHistory
@testable import ByzReport
@testable import ByzRunStore

@Suite struct SummaryTextTests {
  /// A completed run of one server, in which all workers arrive in each of 20 steps.
  private struct Run {
    let fixture: TemporaryRunDirectory
    var summary: RunSummary

    init(workers: Int = 7, rule: String = "mda", faults: String = "", isUsed: (Int) -> Bool = { _ in true }) throws {
      let yaml = """
        model: {analytic: quadratic, dimension: 10}
        training: {steps: 20, aggregation: \(rule)}
        servers: {count: 1}
        workers: {count: \(workers), byzantine: \((workers - 1) / 3)}
        faults: {\(faults)}
        """
      let topology = try Topology(yaml: yaml, file: "drawn.yaml")
      fixture = try TemporaryRunDirectory(topology)
      let all = topology.quorums.workerIDs
      let used = all.filter { isUsed($0.index) }
      var events = (1...20).map { MetricsEvent.updated(step: $0, workers: all, selected: Selection(used)) }
      events.append(.evaluated(step: 20, accuracy: 0.9, loss: 0.1))
      try fixture.write(events, of: .server(0))
      let outcomes = Dictionary(uniqueKeysWithValues: topology.quorums.nodeIDs.map { ($0, NodeOutcome(.completed)) })
      let result = RunResult(outcomes, finalModel: .complete, in: topology)
      summary = SummaryBuilder(topology: topology, directory: fixture.directory, launchedAt: 0, result: result).build()
      for index in all.indices { summary.workers[index].step = 20 }
    }

    var text: String { summary.text(directory: fixture.directory) }
  }

  @Test func nodesThatFaredAlikeShareARow() throws {
    var run = try Run(workers: 9, faults: "worker-8: reversed") { $0 != 3 && $0 != 8 }
    run.summary.workers[1].weight = 0.8
    run.summary.workers[5].restarts = 2
    run.summary.workers[6].arrived = 0.001
    run.summary.workers[7].step = 12
    run.summary.lost = ["worker-7"]
    let expected = [
      "  node              fault     state                      weight  on time",
      "  server-0          none      finished",
      "  worker-0 to 2, 4  none      finished             0.80 to 1.00    100 %",
      "  worker-3          none      finished                     0.00    100 %",
      "  worker-5          none      restarted, finished          1.00    100 %",
      "  worker-6          none      finished                     1.00     <1 %",
      "  worker-7          none      lost at step 12              1.00    100 %",
      "  worker-8          reversed  finished                     0.00    100 %",
    ]
    #expect(NodeTable(summary: run.summary).lines(width: 100) == expected)
  }

  @Test func aThousandWorkersFitAScreen() throws {
    var run = try Run(workers: 1_000, rule: "median", faults: "worker-900-999: little-is-enough") { $0 % 9 != 0 }
    for index in 0..<300 { run.summary.workers[index].nonfinite = index + 2 }
    let text = run.text
    let lines = text.split(separator: "\n", omittingEmptySubsequences: false)
    #expect(run.summary.findings.count > 100)
    #expect(lines.count <= 24, "\(text)")
    #expect(lines.dropLast().allSatisfy { $0.count <= 100 }, "\(text)")
    #expect(text.unwrapped.contains("each of worker-0 to 299: the loss or the gradient was not finite in 2 to 301"))
    #expect(text.unwrapped.contains(" more, about worker-27, 36, "))
  }

  @Test func manyLongFaultsDoNotHideALostWorker() throws {
    var run = try Run(workers: 40, rule: "median")
    for index in 0..<30 { run.summary.workers[index].fault = String(repeating: "x", count: 100 + index) }
    run.summary.lost = ["worker-39"]
    let lines = NodeTable(summary: run.summary).lines(width: 100)
    #expect(lines.map(\.count).max() == 100)
    #expect(lines.contains { $0.hasPrefix("  worker-39 ") })
    #expect(lines.last == "  and 23 more: see summary.json")
  }

  @Test(arguments: [
    ("mda", "worker-6: reversed", nil), ("mda", "worker-5: 'crash:step=10'", nil),
    ("mda", "worker-5: 'reversed:from=20'", nil), ("'python:rules.py:first'", "worker-5: reversed", nil),
    ("mda", "worker-5-6: reversed", "attacker worker-5; a run without the attack shows what that has cost"),
    ("average", "worker-5: reversed", "attacker worker-5; in this run, nothing is proven to limit the harm"),
    ("mda", "worker-4-6: reversed", "attackers worker-4, 5; in this run, nothing is proven to limit the harm"),
  ])
  func anAcceptedAttackerIsExplained(rule: String, faults: String, expected: String?) throws {
    let lines = try Run(rule: rule, faults: faults) { $0 != 6 }.text.split(separator: "\n").map(String.init)
    #expect(lines.first { $0.hasPrefix("the rule accepted") } == expected.map { "the rule accepted the \($0)" })
  }

  @Test(arguments: [(0.4, false), (0.6, true)])
  func useBeforeAnAttackDoesNotCount(used: Double, isAccepted: Bool) throws {
    var run = try Run(faults: "worker-5: 'reversed:from=10'")
    run.summary.workers[5].selected = used
    #expect(run.text.contains("the rule accepted") == isAccepted)
  }

  @Test func aRuleThatSelectsNothingHasNotBeenFooled() throws {
    #expect(try Run(rule: "median", faults: "worker-5: reversed").text.contains("the rule uses a part of every update"))
  }

  @Test func similarSentencesKeepTheirOwnNumbers() throws {
    var run = try Run()
    run.summary.warnings = [0, 4, 9].map { "the program of worker-1: class \($0) has no examples" }
    for warning in run.summary.warnings { #expect(run.text.contains(warning)) }
  }

  @Test func noNodeHidesTheNameOfAnother() {
    let lines = ["first", "second", "third"].limited(to: 1, about: [.worker(0), .worker(1), .worker(9)])
    #expect(lines == ["first", "summary.json has 2 more, about worker-1, 9"])
  }

  @Test func ofManySitesTheWorstAreShown() throws {
    var run = try Run(workers: 20)
    for index in 0..<20 {
      run.summary.workers[index].validation = Validation(step: 20, accuracy: index == 17 ? 0.5 : 0.9, metrics: [:])
    }
    run.summary.workers[3].validation = Validation(step: 20, loss: 0.001, metrics: [:])
    #expect(run.text.contains("the worst 5 of 20:\n  worker-17  step 20  accuracy 0.5000\n"))
  }

  @Test(arguments: [7, 100]) func theReportBeginsWithTheAccuracy(workers: Int) throws {
    let run = try Run(workers: workers)
    let fragments = ReportPage([try run.fixture.history()]).fragments
    #expect(fragments.indices.filter { fragments[$0].content.text.contains(#"<figure id="accuracy">"#) } == [0])
  }

  @Test func rangesCountTheNodesThatTheyOmit() {
    let nodes = [9, 0, 1, 2, 4, 5, 20, 21, 22, 30].map(NodeID.worker) + [.server(3)]
    #expect(nodeRanges(nodes) == "server-3, worker-0 to 2, 4, 5, 9, 20 to 22, 30")
    #expect(nodeRanges(nodes, width: 35) == "server-3, worker-0 to 2 and 7 more")
    #expect(nodeRanges(nodes, width: 5) == "server-3 and 10 more")
  }
}
