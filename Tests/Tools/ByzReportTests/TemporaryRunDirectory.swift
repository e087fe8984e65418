import ByzMetrics
import ByzProtocol
import ByzTopology
import Foundation
import TestSupport

@testable import ByzHistory
@testable import ByzReport
@testable import ByzRunStore

/// A run directory with given contents.
final class TemporaryRunDirectory {
  private let temporary = TemporaryDirectory()
  let directory: RunDirectory
  let topology: Topology

  init(_ topology: Topology) throws {
    self.topology = topology
    directory = RunDirectory(path: temporary.path)
    try directory.makeDirectories(for: topology)
    try directory.write(topology)
  }

  func write(_ events: [MetricsEvent], of node: NodeID) throws {
    let log = try MetricsLog(path: directory.metrics(of: node))
    for event in events { log.write(event) }
  }

  func write(text: String, of node: NodeID) throws {
    try text.write(toFile: directory.metrics(of: node), atomically: true, encoding: .utf8)
  }

  func history() throws -> RunHistory {
    var history = try RunHistory(in: directory)
    history.update()
    return history
  }

  /// A run of five servers and seven workers. `server-4` and `worker-6` are Byzantine, but have no fault in the
  /// topology.
  static func withAttackers(steps: Int = 40) throws -> TemporaryRunDirectory {
    let fixture = try TemporaryRunDirectory(Topology(yaml: text(steps: steps), file: "drawn.yaml"))
    let workers = fixture.topology.quorums.workerIDs
    for server in fixture.topology.quorums.serverIDs {
      var events = [MetricsEvent.started(at: 100)]
      for step in 1...steps {
        // The Byzantine server reports the opposite of what happened.
        let selected = server.index == 4 ? [.worker(6)] : workers.filter { $0.index != 6 && $0.index != step % 5 }
        events.append(
          .updated(
            step: step, workers: workers, selected: Selection(selected), projection: Array(repeating: 1, count: 8),
            noise: step % 8 == 0 ? [server.index == 4 ? 1e30 : 0.5] : []))
        if step % 20 == 0 {
          events.append(.evaluated(step: step, accuracy: 0.5 + Double(step) / 100, loss: 1 / Double(step)))
        }
      }
      try fixture.write(events, of: server)
    }
    for worker in workers {
      let events = (0..<steps).map { step in
        let distances = step % 10 == 0 ? [0, 0.001, 0, 0, 7.5] : []
        return MetricsEvent.estimated(
          step: step + 1, loss: 1, servers: fixture.topology.quorums.serverIDs, source: .median, distances: distances)
      }
      try fixture.write(events, of: worker)
    }
    return fixture
  }

  static func text(steps: Int = 40) -> String {
    """
    name: drawn
    seed: 1
    model: {analytic: quadratic, dimension: 10}
    training: {steps: \(steps), gather_every: 10, evaluate_every: 20}
    servers: {count: 5, byzantine: 1}
    workers: {count: 7, byzantine: 2}
    """
  }
}
