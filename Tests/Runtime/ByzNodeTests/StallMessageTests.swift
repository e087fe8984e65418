import ByzProtocol
import ByzTopology
import Testing

@testable import ByzNode
@testable import ByzTransport

@Suite struct StallMessageTests {
  private let topology: Topology

  init() throws {
    var topology = try Topology(
      yaml: """
        model: {analytic: quadratic}
        training: {aggregation: median}
        servers: {count: 5, byzantine: 1}
        workers: {count: 7, byzantine: 2}
        """, file: "topology.yaml")
    for (node, host) in [(NodeID.server(1), "beta"), (.worker(1), "beta"), (.worker(5), "gamma")] {
      topology.nodes[node] = NodePlacement(host: host)
    }
    self.topology = topology
  }

  @Test func aMissingHostIsNamedWithWhatTheRunCanStillLose() {
    #expect(
      topology.silenceMessage(about: [.server(1), .worker(1)], among: [.server(1), .worker(1)])
        == "no messages from beta (server-1, worker-1); the run can lose 0 more servers and 1 more worker")
    #expect(
      topology.silenceMessage(about: [.worker(6)], among: [.worker(1), .worker(6)])
        == "no messages from worker-6; the run can lose 0 more workers")
  }

  @Test func theNetworkIsNotBlamedWhileProgramsLoad() {
    let silent = (0..<5).map { LinkReport.SilentPeer(peer: .server($0), condition: LinkCondition(.connected)) }
    func message(after time: Duration) -> String {
      topology.stallMessage(
        of: .worker(0), at: 0, for: time, silent: silent, mayAwaitPrograms: StallWatch().mayAwaitPrograms(after: time))
    }
    #expect(message(after: .seconds(40)).contains("may still be loading their programs"))
    #expect(!message(after: .seconds(40)).contains("check the network"))
    #expect(message(after: .seconds(310)).contains("check the network"))
  }

  @Test func aServerSaysThatItNeedsWorkersOnlyIfTooManyAreSilent() {
    func message(_ silent: [NodeID]) -> String {
      topology.stallMessage(
        of: .server(0), at: 0, for: .seconds(10),
        silent: silent.map { LinkReport.SilentPeer(peer: $0, condition: LinkCondition(.connected)) })
    }
    #expect(message([.server(1), .worker(1), .worker(2)]).contains("s: hears from enough workers, and may be waiting"))
    #expect(message([.worker(0), .worker(1), .worker(2)]).contains("s: needs 5 of 7 workers; silent: worker-0"))
  }

  @Test func aStalledNodeNamesSilentPeersOrItsOwnNetwork() {
    func message(_ silent: [Int]) -> String {
      topology.stallMessage(
        of: .worker(0), at: 7, for: .seconds(30),
        silent: silent.map { LinkReport.SilentPeer(peer: .server($0), condition: LinkCondition(.otherTerms)) })
    }
    #expect(
      message([])
        == "stalled at step 7 for 30 s: hears from enough servers, and may be waiting for slower nodes; no peer is "
        + "silent")
    #expect(
      message([2, 3])
        == "stalled at step 7 for 30 s: needs 4 of 5 servers; silent: server-2 has other terms; server-3 has "
        + "other terms"
    )
    #expect(message([0, 1, 2, 3, 4]).contains("all peers are silent: check the network of this host"))
  }
}
