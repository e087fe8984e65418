import ByzProtocol
import ByzRunStore
import ByzTopology
import Testing

@testable import ByzNode

/// What a node records, in a run of five servers and four workers.
@Suite struct ActivityWatchTests {
  private struct Driver {
    var watch: ActivityWatch
    let peers: [NodeID]
    var stepSeconds: Double? = 1
    var time = 0.0
    var workingSince: Double?
    var isFinishing = false
    var heartbeat: Heartbeat?

    init(_ id: NodeID) throws {
      let text = "{model: {analytic: quadratic}, servers: {count: 5, byzantine: 1}, workers: {count: 4, byzantine: 1}}"
      let topology = try Topology(yaml: text, file: "test.yaml")
      peers = topology.quorums.peers(of: id)
      watch = ActivityWatch(of: id, in: topology, at: 0)
      _ = watch.noteReadiness(at: 0)
      _ = pass(10, makingSteps: true)
    }

    /// Returns the events of so many seconds, in each of which all peers but the `silent` ones send something.
    mutating func pass(_ seconds: Int, makingSteps: Bool = false, silent: [NodeID] = []) -> [StatusEvent] {
      var events: [StatusEvent?] = []
      for _ in 0..<seconds {
        time += 1
        for peer in peers where !silent.contains(peer) { events.append(watch.noteMessage(from: peer, at: time)) }
        if makingSteps { events.append(watch.note(step: Int(time), at: time)) }
        let seen = ActivityWatch.Observation(
          time: time, stepSeconds: stepSeconds, workingSince: workingSince, isFinishing: isFinishing)
        let result = watch.check(seen) { _ in silent }
        heartbeat = result.heartbeat
        events += result.events
      }
      return events.compactMap(\.self)
    }
  }

  @Test(arguments: [NodeID.server(0), .worker(0)]) func aServerThatMissesStepsIsRecordedOnce(id: NodeID) throws {
    var node = try Driver(id)
    #expect(node.pass(7, makingSteps: true, silent: [.server(1)]) == [])
    #expect(
      node.pass(60, makingSteps: true, silent: [.server(1)]) == [StatusEvent(.silence, at: 10, peers: [.server(1)])])
    #expect(node.pass(60, makingSteps: true) == [StatusEvent(.contact, at: 78, peers: [.server(1)])])
  }

  @Test func aWorkerThatComputesBlamesNoServer() throws {
    var node = try Driver(.worker(0))
    node.workingSince = 10
    #expect(node.pass(100, silent: node.peers) == [StatusEvent(.computing, at: 10, isLate: true)])
  }

  @Test func theCauseIsRecordedBeforeTheWait() throws {
    var node = try Driver(.server(0))
    #expect(node.pass(9, silent: [.worker(1)]) == [StatusEvent(.silence, at: 10, peers: [.worker(1)])])
    #expect(node.pass(90, silent: [.worker(1)]) == [StatusEvent(.waiting, at: 10, peers: [.worker(1)])])
  }

  @Test func workersThatLackAQuorumOfServersAreNotAccused() throws {
    var node = try Driver(.server(0))
    let workers = (0..<4).map(NodeID.worker)
    let events = node.pass(60, silent: [.server(1), .server(2)] + workers) + node.pass(2, silent: workers)
    #expect(events.filter { $0.event == .silence }.map(\.peers) == [[.server(1)], [.server(2)]])
  }

  @Test(arguments: [600, nil] as [Double?]) func aLongRoundIsOnlyInTheHeartbeat(stepSeconds: Double?) throws {
    var node = try Driver(.server(0))
    node.stepSeconds = stepSeconds
    #expect(node.pass(1_200, silent: [.worker(3)]) == [])
    #expect(node.heartbeat?.state == .waiting)
    #expect(node.heartbeat?.peers == [.worker(3)])
  }

  @Test func aNodeThatWasPausedOrHasFinishedBlamesNoPeer() throws {
    var node = try Driver(.server(0))
    node.time += 100
    #expect(node.pass(5, silent: node.peers) == [])
    node.isFinishing = true
    #expect(node.pass(100, silent: node.peers) == [])
  }
}
