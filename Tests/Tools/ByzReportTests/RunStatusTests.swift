import ByzMetrics
import ByzProtocol
import ByzTopology
import ByzTransport
import Foundation
import Testing

@testable import ByzHistory
@testable import ByzReport
@testable import ByzRunStore

/// Four sites, of which the one with the index i runs server-i and worker-i. Each step needs all workers.
@Suite struct RunStatusTests {
  private let fixture: TemporaryRunDirectory
  private var directory: RunDirectory { fixture.directory }

  init() throws {
    func nodes(_ role: String) -> String {
      let sites = ["alpha", "beta", "gamma", "delta"]
      return sites.enumerated().map { "{id: \(role)-\($0), site: \($1)}" }.joined(separator: ", ")
    }
    let text = """
      model: {analytic: quadratic, dimension: 2}
      training: {steps: 200}
      security: none
      quorum: {workers: all}
      servers: {byzantine: 1, nodes: [\(nodes("server"))]}
      workers: {byzantine: 1, nodes: [\(nodes("worker"))]}
      """
    fixture = try TemporaryRunDirectory(Topology(yaml: text, file: "sites.yaml"))
  }

  private func record(_ events: StatusEvent..., of node: NodeID) {
    for event in [StatusEvent(.started, at: 0), StatusEvent(.training, at: 0)] + events {
      directory.record(event, of: node)
    }
  }

  /// The status, if the processes of all nodes without a recorded end still exist.
  private func status() -> RunStatus {
    let run = RunHistory(of: fixture.topology, in: directory).updated()
    return RunStatus(of: run, run.diagnosis(with: Sight()))
  }

  @Test func aSiteNamesTheSiteThatIsMissing() throws {
    let own = NodeID.server(0)
    let missing: [NodeID] = [.server(3), .worker(3)]
    try directory.mark(asOfSite: "alpha")
    record(StatusEvent(.silence, at: 30, peers: missing), StatusEvent(.waiting, at: 30, peers: [.worker(3)]), of: own)
    directory.write(Heartbeat(time: 100, step: 30, state: .waiting, since: 30, peers: [.worker(3)]), of: own)
    var view = LinkView()
    for peer in fixture.topology.quorums.peers(of: own) {
      view.own[peer] = LinkCondition(missing.contains(peer) ? .lost : .connected)
    }
    view.claims[.server(1)] = [.server(3): .lost, .worker(3): .lost]
    directory.write(view, of: own)

    let found = status()
    let unreachable = found.nodes.filter { $0.state == .unreachable }.map(\.id)
    #expect(found.state == "stalled")
    #expect(found.problems.first == "links are missing; whose turn: delta")
    #expect(unreachable == missing)
  }

  @Test func aNodeThatWasStartedByHandShowsItsStepAndHowToContinue() throws {
    try FileManager.default.removeItem(atPath: directory.topology)
    let servers = fixture.topology.quorums.serverIDs
    let steps = (1...30).map {
      MetricsEvent.estimated(step: $0, loss: 1, servers: servers, source: .median, distances: [])
    }
    try fixture.write(steps, of: .worker(0))
    record(StatusEvent(.ended, at: 30, outcome: .interrupted), of: .worker(0))

    let found = status()
    #expect(found.step == 30)
    #expect(found.problems.last?.hasSuffix(" node, with --resume") == true)
  }
}
