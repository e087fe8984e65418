import ByzMetrics
import ByzNumerics
import ByzProtocol
import ByzSystem
import ByzTopology
import Foundation
import Testing

@testable import ByzHistory
@testable import ByzReport
@testable import ByzRunStore

@Suite struct ReportTests {
  // MARK: - Content

  @Test func theCurvesHoldTheRunsNumbers() throws {
    let report = ReportPage([try TemporaryRunDirectory.withAttackers().history()])
    let accuracy = report.points.filter { $0.figure == "accuracy" }
    #expect(accuracy.filter { $0.of == "server-0" }.map { [$0.x, $0.y] } == [[20, 0.7], [40, 0.9]])
    #expect(Set(accuracy.map(\.of)).count == 5)
    #expect(report.points.filter { $0.figure == "spread" }.allSatisfy { $0.y == 0 })
    let noise = report.points.filter { $0.figure == "noise" }
    #expect(noise.filter { $0.of == "momentums" }.map { [$0.x, $0.y] } == [8, 16, 24, 32, 40].map { [$0, 0.5] })
  }

  @Test func theBoundIsThatOfMostServers() throws {
    let fixture = try TemporaryRunDirectory.withAttackers()
    for server in fixture.topology.quorums.serverIDs {
      let step = MetricsEvent.updated(step: 8, workers: [], selected: [], noise: [0.5])
      try fixture.write([.started(at: 100), .proven(bound: server.index == 4 ? 9 : 0.125), step], of: server)
    }
    #expect(ReportPage([try fixture.history()]).points.filter { $0.of == "bound" }.map(\.y) == [0.125, 0.125])
  }

  @Test func oneServerCannotClaimABound() throws {
    let fixture = try TemporaryRunDirectory.withAttackers()
    try fixture.write([.started(at: 100), .proven(bound: 9)], of: .server(0))
    #expect(try fixture.history().varianceToNorm == nil)
  }

  @Test(arguments: [(4, 0.7071), (5, 0.6027), (6, nil)] as [(Int, Double?)])
  func aRunWithoutABoundHasThatOfItsRelease(format: Int, expected: Double?) throws {
    let yaml = "model: {analytic: quadratic}\nservers: {count: 1}\nworkers: {count: 4, byzantine: 1}"
    let stored = try Topology(yaml: yaml, file: "old.yaml").with { $0.format = format }
    let bound = EarlierReleases.varianceToNorm(of: stored)
    #expect(bound.map { ($0 * 1e4).rounded() / 1e4 } == expected)
  }

  @Test(arguments: [false, true]) func aProgramIsQuotedOnlyOnRequest(isRequested: Bool) throws {
    let fixture = try TemporaryRunDirectory.withAttackers()
    fixture.directory.record(StatusEvent(.ended, at: 101, error: "cell-of-an-error", outcome: .failed), of: .worker(0))
    var summary = try fixture.directory.summarize(fixture.topology)
    summary.reasons = ["worker-0: cell-of-a-reason"]
    summary.warnings = ["the program of worker-1 and 2 more: cell-of-a-warning"]
    try JSON.write(summary, to: fixture.directory.summary)
    let report = ReportPage([try fixture.history()], quotesPrograms: isRequested)
    let text = report.page + report.pictures.map(\.content).joined()
    for cell in ["cell-of-an-error", "cell-of-a-reason", "cell-of-a-warning"] {
      #expect(text.contains(cell) == isRequested, "\(cell)")
    }
  }

  /// Programs may use any names, and a server may invent others.
  @Test func customMetricsHaveCurves() throws {
    let fixture = try TemporaryRunDirectory.withAttackers()
    for server in fixture.topology.quorums.serverIDs {
      let metrics: [String: Double] = server.index == 4 ? ["made up": 1] : ["top/5": 0.25, "<b>": 3]
      let events = [20, 40].map { MetricsEvent.evaluated(step: $0, accuracy: nil, loss: 1, metrics: metrics) }
      try fixture.write([.started(at: 100)] + events, of: server)
    }
    let history = try fixture.history()
    let report = ReportPage([history])
    let points = report.points.filter { $0.figure == "metrics.top/5" }
    #expect(Set(points.map(\.of)) == ["server-0", "server-1", "server-2", "server-3"])
    #expect(points.filter { $0.of == "server-0" }.map { [$0.x, $0.y] } == [[20, 0.25], [40, 0.25]])
    #expect(!report.points.contains { $0.figure.contains("made up") })
    #expect(report.pictures.contains { $0.name == "metrics.top%2F5.svg" })
    #expect(report.page.contains("top/5 by step") && !report.page.contains("<b>"))
    let target = "\(fixture.directory.path)/events"
    var files = EventFiles(of: history, in: target)
    try files.update()
    let nodeDirectory = "\(target)/\(history.name)/server-0"
    let name = try #require(try FileManager.default.contentsOfDirectory(atPath: nodeDirectory).first)
    let events = try Data(contentsOf: URL(filePath: "\(nodeDirectory)/\(name)"))
    #expect(events.range(of: Data("metrics/top/5".utf8)) != nil)
  }

  @Test func oneChartShowsTheLowestRecall() throws {
    let fixture = try TemporaryRunDirectory.withAttackers()
    let metrics = ["recall_of_class_0": 0.75, "recall_of_class_1": 0.25]
    for server in fixture.topology.quorums.serverIDs {
      try fixture.write(
        [.started(at: 100), .evaluated(step: 40, accuracy: 0.5, loss: 1, metrics: metrics)], of: server)
    }
    let points = ReportPage([try fixture.history()]).points.filter { $0.figure.contains("recall") }
    #expect(!points.isEmpty && points.allSatisfy { $0.figure == "lowest-recall" && $0.y == 0.25 })
  }

  @Test func attackersStandOutAndThoseTheyAccuseDoNot() throws {
    let history = try TemporaryRunDirectory.withAttackers().history()
    let expected = [
      "the models of server-4 differ from the median model by 7.5 times its norm",
      "worker-6 counted little: weight 0.00 (the median worker: weight 0.80)",
    ]
    #expect(history.nodeFindings(workers: []).map { $0.sentence(in: nil) } == expected)
  }

  /// The mean of these distances overflows: half of them are far away on one side, half on the other.
  @Test func falseDistancesHideNoServer() throws {
    let fixture = try TemporaryRunDirectory.withAttackers()
    for attacker in [NodeID.worker(3), .worker(5)] {
      let lines = [0, 10, 20, 30].map { step in
        let distance = step < 20 ? "-1e300" : "1e300"
        let distances = Array(repeating: distance, count: 5).joined(separator: ",")
        return "{\"seconds\":\(step),\"step\":\(step + 1),\"loss\":1,"
          + "\"servers\":[\"server-0\",\"server-1\",\"server-2\",\"server-3\",\"server-4\"],"
          + "\"distances\":[\(distances)]}\n"
      }
      try fixture.write(text: lines.joined(), of: attacker)
    }
    let history = try fixture.history()
    #expect(history.nodeFindings(workers: []).map(\.node) == [.server(4), .worker(6)])
  }

  @Test(arguments: [false, true]) func noNodeHidesByClaimingThatItJoinedLate(isResumed: Bool) throws {
    let fixture = try TemporaryRunDirectory.withAttackers()
    for node in fixture.topology.quorums.nodeIDs where isResumed {
      let steps = try String(contentsOfFile: fixture.directory.metrics(of: node), encoding: .utf8)
      try fixture.write(text: "{\"continued\":100}\n" + steps, of: node)
    }
    try #require(fixture.history().nodes[.worker(0)]?.continuedAt == (isResumed ? 1 : 0))
    for liar in [NodeID.server(4), .worker(6)] {
      try fixture.write(text: "", of: liar)
      try fixture.write([.continued(at: 100)], of: liar)
    }
    #expect(try fixture.history().nodeFindings(workers: []).map(\.node) == [.server(4), .worker(6)])
  }

  @Test func aFalseTrainingLossFlattensNoCurve() throws {
    let fixture = try TemporaryRunDirectory.withAttackers()
    try fixture.write([.estimated(step: 40, loss: -1e9, servers: [], source: .median, distances: [])], of: .worker(6))
    #expect(Set(ReportPage([try fixture.history()]).points.filter { $0.figure == "training-loss" }.map(\.y)) == [1])
  }

  @Test func falseNumbersDoNotFlattenCurves() throws {
    let fixture = try TemporaryRunDirectory.withAttackers()
    try fixture.write(
      [
        .started(at: 1), .evaluated(step: 20, accuracy: 0.7, loss: 1e30), .started(at: 1e12),
        .evaluated(step: 40, accuracy: 1, loss: 0),
      ],
      of: .server(4))
    let points = ReportPage([try fixture.history()]).points
    #expect(points.filter { $0.figure == "loss" }.map(\.y).max() == 0.05)
    #expect(points.filter { $0.figure == "accuracy-by-time" }.allSatisfy { $0.x < 60 })
  }

  /// The page must appear whatever numbers a host writes.
  @Test(.timeLimit(.minutes(10)), arguments: ["-1.7e308", "1.7e308", "5e-324", "-1e299", "1e-300"])
  func anyNumbersGiveAPage(number: String) throws {
    let fixture = try TemporaryRunDirectory.withAttackers()
    for server in fixture.topology.quorums.serverIDs {
      try fixture.write(
        text: """
          {"seconds":0,"started":\(number)}
          {"seconds":0,"step":1,"workers":[],"selected":[],"projection":[1,1,1,1,1,1,1,1],"noise":[\(number)]}
          {"seconds":\(number),"step":2,"workers":[],"selected":[],"projection":[1,1,1,1,1,1,1,1]}
          {"seconds":1,"evaluated":20,"loss":\(server.index == 0 ? number : "0.5")}
          {"seconds":\(number),"evaluated":40,"loss":0.25}

          """, of: server)
    }
    let report = ReportPage([try fixture.history()])
    #expect(report.page.utf8.count < 1_000_000)
    #expect(report.points.allSatisfy { $0.x.isFinite && $0.y.isFinite })
    #expect(report.points.filter { $0.figure == "loss" && $0.of == "server-1" }.map(\.y).first == 0.5)
  }

  /// Gathers are marked only if there are few.
  @Test(.timeLimit(.minutes(10))) func aRunOfABillionStepsHasAPage() throws {
    let fixture = try TemporaryRunDirectory(
      Topology(
        yaml: TemporaryRunDirectory.text(steps: 1_000_000_000).replacing("gather_every: 10", with: "gather_every: 1"),
        file: "x"))
    for server in fixture.topology.quorums.serverIDs {
      let steps = [1, 1_000_000_000].map {
        MetricsEvent.updated(step: $0, workers: [], selected: [], projection: Array(repeating: 1, count: 8))
      }
      try fixture.write([.started(at: 0)] + steps, of: server)
    }
    #expect(ReportPage([try fixture.history()]).page.utf8.count < 1_000_000)
  }

  @Test func unreadFilesAreNamed() throws {
    let fixture = try TemporaryRunDirectory.withAttackers()
    let metrics = fixture.directory.metrics(of: .server(1))
    try FileManager.default.removeItem(atPath: metrics)
    try #require(symlink("/dev/zero", metrics) == 0 && mkfifo(fixture.directory.summary, 0o644) == 0)
    let history = try fixture.history()
    #expect(
      history.problems == [
        "\(fixture.directory.summary) was not read completely: it is not a file",
        "\(metrics) was not read completely: it is a link",
      ])
    #expect(ReportPage([history]).page.contains("server-1/metrics.jsonl was not read completely: it is a link"))
  }

  @Test func severalRunsHaveALineEach() throws {
    var first = try TemporaryRunDirectory.withAttackers().history()
    var second = try TemporaryRunDirectory.withAttackers().history()
    first.name = "with, comma"
    second.name = "other"
    let report = ReportPage([first, second])
    #expect(Set(report.points.map(\.of)) == ["with, comma", "other"])
    #expect(report.page.contains(">with, comma</text>"))
  }

  @Test func runsWithEqualNamesAreDistinguished() throws {
    let topology = try Topology(yaml: TemporaryRunDirectory.text(), file: "drawn.yaml")
    func names(_ paths: String...) -> [String] {
      ReportPage(paths.map { RunHistory(of: topology, in: RunDirectory(path: $0)) }).runs.map(\.name)
    }
    #expect(names("/a/x/run", "/b/x/run", "/a/other") == ["a/x/run", "b/x/run", "other"])
    #expect(names("/a/run", "/a/run") == ["run", "run"])
  }

  /// TensorBoard would join curves in one directory.
  @Test func runsWithEqualNamesHaveTheirOwnDirectories() throws {
    let fixtures = [try TemporaryRunDirectory.withAttackers(), try TemporaryRunDirectory.withAttackers()]
    let target = "\(fixtures[0].directory.path)/events"
    for fixture in fixtures {
      var history = try fixture.history()
      history.name = "run"
      var files = EventFiles(of: history, in: target)
      try files.update()
    }
    #expect(try FileManager.default.contentsOfDirectory(atPath: target).sorted() == ["run", "run-2"])
  }

  @Test func saysThatItShowsTheFirstOfManyRuns() throws {
    let run = try TemporaryRunDirectory.withAttackers().history()
    let runs = (0..<10).map { index in
      var run = run
      run.name = "run \(index)"
      return run
    }
    #expect(ReportPage(Array(runs.prefix(8))).omission == nil)
    let report = ReportPage(runs)
    #expect(report.omission == "The pictures show the first 8 runs.")
    #expect(report.page.contains("The pictures show the first 8 runs."))
  }

  @Test func aRunWithoutAStepHasAPage() throws {
    let fixture = try TemporaryRunDirectory(Topology(yaml: TemporaryRunDirectory.text(), file: "drawn.yaml"))
    #expect(ReportPage([try fixture.history()]).page.contains("Step 0 of 40"))
  }

  /// Four honest servers have measured 0.5, 0.625, 0.75 and 0.875.
  @Test func aRunHasOneAccuracyWhereverItIsShown() throws {
    let fixture = try TemporaryRunDirectory(
      Topology(yaml: TemporaryRunDirectory.text() + "\nfaults: {server-4: reversed}", file: "drawn.yaml"))
    let topology = fixture.topology
    let directory = fixture.directory
    for (server, accuracy) in zip(topology.quorums.serverIDs, [0.75, 0.5, 0.875, 0.625, 1]) {
      try fixture.write(
        [
          .started(at: 100), .updated(step: 40, workers: [], selected: []),
          .evaluated(step: 40, accuracy: accuracy, loss: 1),
        ], of: server)
      let summary = NodeSummary(
        id: "\(server)", outcome: .completed, step: 40, startedAt: 100, accuracy: accuracy, loss: 1,
        dropped: [:], usage: [], seed: topology.seed, topologyDigest: topology.digestText, version: "")
      try JSON.write(summary, to: directory.summary(of: server))
    }
    #expect(try directory.summarize(topology).accuracy == 0.6875)
    let file = try JSONSerialization.jsonObject(with: Data(contentsOf: URL(filePath: directory.summary)))
    #expect((file as? [String: Any])?["accuracy"] as? Double == 0.6875)
    var progress = RunProgress(of: topology, in: directory)
    progress.update()
    #expect(progress.line.contains("accuracy 0.6875 at 40"))
    let run = try fixture.history()
    let page = ReportPage([run]).page
    #expect(page.contains("accuracy 0.6875, loss 1") && page.contains("Last: 0.6875."))
    #expect(ReportPage([run, run]).points.filter { $0.figure == "accuracy" }.map(\.y) == [0.6875, 0.6875])
  }

  // MARK: - Robustness

  @Test func namesAreShownAsText() throws {
    let name = #"<script>alert(1)</script>" onload="x"#
    var history = try TemporaryRunDirectory.withAttackers().history()
    history.name = name
    let report = ReportPage([history])
    for text in [report.page, ReportPage([history, history]).page] + report.pictures.map(\.content) {
      #expect(!text.contains("<script>") && !text.contains(#"" onload="#))
    }
    #expect(report.page.contains("&lt;script&gt;"))
  }

  @Test func aPageNeedsNothingElse() throws {
    let page = ReportPage([try TemporaryRunDirectory.withAttackers().history()]).page
    for word in ["http://", "https://", "src=", "@import", "url("] {
      #expect(!page.replacing("http://www.w3.org/2000/svg", with: "").contains(word), "\(word)")
    }
  }

  /// Whatever the numbers are, a chart has ticks in order and puts the numbers inside.
  @Test func axesHoldTheirNumbers() {
    var generator = SeededGenerator(seed: 1)
    for _ in 0..<2_000 {
      let size = pow(10, Double(generator.normal()) * 3)
      let values = (0..<(1 + generator.index(below: 5))).map { _ in Double(generator.normal()) * size }
      let positive = values.map { max($0, 0) }
      let large = [size * 1e17]
      for (axis, values) in [
        (Axis("", for: values), values), (Axis("", .logarithmic(hasZero: true), for: positive), positive),
        (Axis("", for: [0.98, 0.99], within: 0...1), [0.98, 0.99]),
        (Axis("", for: large), large), (Axis("", for: [-1.7e308, 1.7e308]), []),
      ] {
        let positions = values.map(axis.position)
        #expect(positions.allSatisfy { -1e-6...1.000001 ~= $0 }, "\(values): \(positions)")
        let ticks = axis.ticks.map { axis.position(of: $0.value) }
        #expect(ticks == ticks.sorted() && 1...13 ~= ticks.count, "\(values): \(axis.ticks)")
      }
    }
  }
}
