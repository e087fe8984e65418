import ByzMetrics
import ByzProtocol
import ByzTopology
import Foundation
import Testing

@testable import ByzHistory
@testable import ByzReport
@testable import ByzRunStore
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

  @Test func theTimeLeftDoesNotRiseDuringAStep() throws {
    let fixture = try TemporaryRunDirectory(Topology(yaml: TemporaryRunDirectory.text(), file: "drawn.yaml"))
    var progress = RunProgress(of: fixture.topology, in: fixture.directory)
    for step in 1...2 {
      for server in fixture.topology.quorums.serverIDs {
        try fixture.write([.updated(step: step, workers: [], selected: [])], of: server)
      }
      progress.update(now: MonotonicTime(milliseconds: 10_000 * step))
    }
    for (seconds, left) in [(20, 380), (26, 374), (90, 370)] {
      progress.update(now: MonotonicTime(milliseconds: 1_000 * seconds))
      #expect(progress.line == "step 2/40  10.0 s/step  \(left) s left")
    }
  }

  /// A site with one worker, which has made `step` steps, has been started again, and now waits for some servers.
  private func site(at step: Int, waitingFor serverCount: Int) throws -> TemporaryRunDirectory {
    let servers = (0..<5).map { "{id: server-\($0), site: alpha, address: \"tcp://localhost:700\($0)\"}" }
    let text = """
      model: {analytic: quadratic}
      training: {steps: 40}
      servers: {byzantine: 1, nodes: [\(servers.joined(separator: ", "))]}
      workers: {byzantine: 0, nodes: [{id: worker-0, site: beta}]}
      """
    let fixture = try TemporaryRunDirectory(Topology(yaml: text, file: "sites.yaml"))
    try fixture.directory.mark(asOfSite: "beta")
    try fixture.write(
      [.started(at: 0), .ready, .estimated(step: step, loss: 1, servers: [], source: .median)], of: .worker(0))
    for kind in [StatusEvent.Kind.started, .training] {
      fixture.directory.record(StatusEvent(kind, at: 100), of: .worker(0))
    }
    let peers = (0..<serverCount).map(NodeID.server)
    fixture.directory.write(Heartbeat(time: 111, step: 0, state: .waiting, since: 100, peers: peers), of: .worker(0))
    return fixture
  }

  @Test(arguments: [0, 38], [1, 2]) func aSiteIsToldForWhomItWaits(step: Int, serverCount: Int) throws {
    let fixture = try site(at: step, waitingFor: serverCount)
    var progress = RunProgress(of: fixture.topology, in: fixture.directory)
    progress.sight = Sight()
    let messages = progress.update().joined()
    #expect(progress.line == "beta: step \(step)/40  waiting for server-0\(serverCount == 2 ? ", 1" : "")")
    let mayHaveMissedEnd = step > 0 && serverCount == 2
    #expect(messages.contains("byzsgd verify") == mayHaveMissedEnd)
    #expect(messages.contains("the records of server-0 to 4 are not here") == mayHaveMissedEnd)
  }

  @Test func aSiteThatHasMissedTheEndKeepsItsSteps() throws {
    let fixture = try site(at: 38, waitingFor: 5)
    let record = try NodeRecord(of: .worker(0), in: fixture.topology, directory: fixture.directory)
    _ = try record.finish(.interrupted, reason: nil, traffic: TrafficCounters())
    #expect(try fixture.directory.summarize(fixture.topology).outcomeText == "interrupted: 38 steps")
  }

  @Test func everyNodeHasARow() throws {
    let fixture = try TemporaryRunDirectory.withAttackers()
    var progress = RunProgress(of: fixture.topology, in: fixture.directory)
    progress.update()
    let lines = shown(progress, columns: 79, rows: 23)
    let names = fixture.topology.quorums.nodeIDs.map(\.description)
    #expect(lines.compactMap { line in names.first { line.contains("\($0) ") } } == names)
    #expect(lines.contains { $0.contains("server-0     40 90.0% 0.025") })
    #expect(lines.contains { $0.contains("worker-6     40  0.00") })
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
