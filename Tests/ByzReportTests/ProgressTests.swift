import ByzMetrics
import ByzProtocol
import ByzTopology
import Foundation
import Testing

@testable import ByzRecord
@testable import ByzReport
@testable import ByzSystem

@Suite struct ProgressTests {
  @Test func theProgressOfARun() throws {
    let fixture = try TemporaryRunDirectory.withAttackers()
    var progress = RunProgress(of: fixture.topology, in: fixture.directory)
    #expect(progress.line == "step 0/40  starting: 0 of 12 nodes are ready")
    progress.update()
    #expect(progress.step == 40)
    #expect(progress.line == "step 40/40  training loss 1  accuracy 0.9000 at 40  finishing")
  }

  @Test func aSiteIsToldForWhomItWaitsBeforeTheFirstStep() throws {
    let fixture = try TemporaryRunDirectory(Topology(yaml: TemporaryRunDirectory.text(), file: "drawn.yaml"))
    for node in fixture.topology.quorums.nodeIDs { try fixture.write([.started(at: 100), .ready], of: node) }
    try fixture.directory.mark(asOfSite: "beta")
    let report = "still at step 0 for 10 s: needs 4 of 5 servers; silent: server-2 (no answer)\n"
    try report.write(toFile: fixture.directory.log(of: .worker(0)), atomically: true, encoding: .utf8)
    var progress = RunProgress(of: fixture.topology, in: fixture.directory)
    progress.sight = RunStall.Sight(launchedAt: 100, down: [], unreachable: [])
    progress.update(now: 100)
    progress.update(now: 111)
    #expect(progress.line == "beta: step 0/40  waiting for server-2 (silent)")
  }

  /// Programs may take minutes to load.
  @Test func nodesThatAreReadyAreCounted() throws {
    let fixture = try TemporaryRunDirectory(Topology(yaml: TemporaryRunDirectory.text(), file: "drawn.yaml"))
    let nodes = fixture.topology.quorums.nodeIDs
    var progress = RunProgress(of: fixture.topology, in: fixture.directory)
    for node in nodes.prefix(5) { try fixture.write([.started(at: 100), .ready], of: node) }
    // One node was restarted.
    try fixture.write([.started(at: 100), .ready, .started(at: 110)], of: nodes[5])
    progress.update()
    #expect(progress.line == "step 0/40  starting: 5 of 12 nodes are ready")
    for node in nodes.dropFirst(5) { try fixture.write([.started(at: 120), .ready], of: node) }
    progress = RunProgress(of: fixture.topology, in: fixture.directory)
    progress.update()
    #expect(progress.line == "step 0/40  all nodes are ready: waiting for the first step")
  }

  /// The first worker was lost at step 3 with a loss of 8. The others' loss falls.
  @Test func theLossIsThatOfWorkersThatRun() throws {
    let fixture = try TemporaryRunDirectory(Topology(yaml: TemporaryRunDirectory.text(), file: "drawn.yaml"))
    for worker in fixture.topology.quorums.workerIDs {
      let events = (1...(worker.index == 0 ? 3 : 30)).map { step in
        // One loss of worker-1 is not finite.
        MetricsEvent.estimated(
          step: step, loss: worker.index == 1 && step == 30 ? nil : step < 10 ? 8 : 0.5, servers: [.server(0)],
          source: .median)
      }
      try fixture.write(events, of: worker)
    }
    for server in fixture.topology.quorums.serverIDs {
      try fixture.write((1...30).map { .updated(step: $0, workers: [], selected: []) }, of: server)
    }
    var progress = RunProgress(of: fixture.topology, in: fixture.directory)
    progress.update()
    #expect(progress.line.contains("training loss 0.5"), "\(progress.line)")
  }

  /// Steps took 1 s or 60 s. The last one was the tenth, and the launcher starts to look at the time 2000.
  @Test(arguments: [(1, 10), (60, 240)]) func aStallIsShownWithItsTimeAndItsCause(step: Int, timeout: Int) throws {
    let fixture = try TemporaryRunDirectory(Topology(yaml: TemporaryRunDirectory.text(), file: "drawn.yaml"))
    func write(steps: Int) throws {
      for node in fixture.topology.quorums.nodeIDs {
        var text = ""
        for event in [MetricsEvent.started(at: 1_000), .ready] {
          MetricsLine(seconds: 0, event: event).write(to: &text)
        }
        for number in 1...steps where node.role == .server {
          MetricsLine(seconds: Double(number * step), event: .updated(step: number, workers: [], selected: []))
            .write(to: &text)
        }
        try Data(text.utf8).write(to: URL(filePath: fixture.directory.metrics(of: node)))
      }
    }
    try write(steps: 10)
    // One server alone is not believed.
    for (index, silent) in ["worker-1 (no answer), worker-2 (no answer)", "worker-1 (no answer)"].enumerated() {
      try Data("stalled at step 10 for 10 s: needs 5 of 7 workers; silent: \(silent)\n".utf8)
        .write(to: URL(filePath: fixture.directory.log(of: .server(index))))
    }
    var progress = RunProgress(of: fixture.topology, in: fixture.directory)
    progress.sight = RunStall.Sight(launchedAt: 1_000, down: [.worker(0)], unreachable: [.server(3), .server(4)])
    for time in [0, timeout - 1] { progress.update(now: Double(2_000 + time)) }
    #expect(!progress.line.contains("stalled"))
    progress.update(now: Double(2_000 + timeout))
    #expect(
      progress.line == "step 10/40  stalled since \(localTime(1_000 + 10 * step, format: "%H:%M:%S")), waiting for "
        + "server-3, server-4 (unreachable); worker-0 (not running); worker-1 (silent)")
    try write(steps: 11)
    progress.update(now: 3_000)
    #expect(progress.line.contains("steps/s"), "\(progress.line)")
  }

  @Test(arguments: [1, 2]) func aSiteThatMayHaveMissedTheEndIsToldWhatToDo(silentServers: Int) throws {
    let servers = (0..<5).map { "{id: server-\($0), site: alpha, address: \"tcp://localhost:700\($0)\"}" }
    let text = """
      model: {analytic: quadratic}
      training: {steps: 40}
      servers: {byzantine: 1, nodes: [\(servers.joined(separator: ", "))]}
      workers: {byzantine: 0, nodes: [{id: worker-0, site: beta}]}
      """
    let fixture = try TemporaryRunDirectory(Topology(yaml: text, file: "sites.yaml"))
    try fixture.directory.mark(asOfSite: "beta")
    var metrics = ""
    for event in [MetricsEvent.started(at: 1_000), .ready, .estimated(step: 38, loss: 1, servers: [], source: .median)]
    {
      MetricsLine(seconds: 1, event: event).write(to: &metrics)
    }
    try Data(metrics.utf8).write(to: URL(filePath: fixture.directory.metrics(of: .worker(0))))
    let silent = (0..<silentServers).map { "server-\($0) (no answer)" }.joined(separator: ", ")
    try Data("stalled at step 39 for 10 s: needs 4 of 5 servers; silent: \(silent)\n".utf8)
      .write(to: URL(filePath: fixture.directory.log(of: .worker(0))))
    var progress = RunProgress(of: fixture.topology, in: fixture.directory)
    progress.sight = RunStall.Sight(launchedAt: 1_000, down: [], unreachable: [])
    for time in [2_000.0, 3_000] { progress.update(now: time) }
    #expect(progress.line.contains("byzsgd collect") == (silentServers == 2), "\(progress.line)")
  }

  @Test func everyNodeHasARow() throws {
    let fixture = try TemporaryRunDirectory.withAttackers()
    var progress = RunProgress(of: fixture.topology, in: fixture.directory)
    progress.update()
    let lines = shown(progress, columns: 79, rows: 23)
    let names = fixture.topology.quorums.nodeIDs.map(\.description)
    #expect(lines.compactMap { line in names.first { line.contains("\($0) ") } } == names)
    #expect(lines.contains { $0.contains("server-0     40 90.0% 0.025") })
    #expect(lines.contains { $0.contains("worker-6     40    0%") })
    #expect(lines.allSatisfy { $0.count <= 79 })
  }

  /// No line wraps or scrolls, whatever the terminal's size.
  @Test(arguments: [(1, 1), (10, 3), (24, 23), (25, 6), (79, 7), (79, 23), (200, 60)], [(5, 7), (10, 30), (40, 90)])
  func everythingFits(size: (columns: Int, rows: Int), nodes: (servers: Int, workers: Int)) throws {
    let text = TemporaryRunDirectory.text().replacing("count: 5,", with: "count: \(nodes.servers),")
      .replacing("count: 7,", with: "count: \(nodes.workers),")
    let topology = try Topology(yaml: text, file: "drawn.yaml")
    let fixture = try TemporaryRunDirectory(topology)
    var progress = RunProgress(of: topology, in: fixture.directory)
    progress.update()
    let lines = shown(progress, columns: size.columns, rows: size.rows)
    #expect(lines.count <= size.rows && lines.allSatisfy { $0.count <= size.columns })
    #expect(!lines.isEmpty)
  }

  /// Without colours.
  private func shown(_ progress: RunProgress, columns: Int, rows: Int) -> [String] {
    progress.view(in: Display.Size(columns: columns, rows: rows)).map { $0.replacing(/\u{1B}\[\d+m/, with: "") }
  }
}
