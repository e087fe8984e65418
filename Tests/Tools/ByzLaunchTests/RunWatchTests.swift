import ByzCrypto
import ByzNumerics
import ByzProtocol
import ByzRunStore
import ByzSystem
import ByzTopology
import Foundation
import TestSupport
import Testing

@testable import ByzHistory
@testable import ByzLaunch

/// How a launcher judges nodes that end, restart or stay silent.
@Suite struct RunWatchTests {
  private let temporary = TemporaryDirectory()
  private var directory: RunDirectory { RunDirectory(path: temporary["run"]) }
  private let start = MonotonicTime.now
  /// Longer than the timeout after the run is completed.
  private let longWait = 11_000
  private let servers = (0..<5).map { NodeID.server($0) }
  private let workers = (0..<4).map { NodeID.worker($0) }

  private func topology(byzantine: Int = 1, faults: String = "{}", leaves: String = "{}") throws -> Topology {
    try Topology(
      yaml: """
        model: {analytic: quadratic, dimension: 2}
        training: {steps: 3}
        servers: {count: 5, byzantine: \(byzantine)}
        workers: {count: 4, byzantine: \(byzantine)}
        quorum: {linger_ms: 300}
        faults: \(faults)
        simulation: {leaves: \(leaves)}
        """, file: "test.yaml")
  }

  /// Writes summaries with this outcome. Returns the exits of the processes.
  private func end(_ nodes: [NodeID], _ outcome: Outcome, in topology: Topology) throws -> [NodeID: NodeExit] {
    for node in nodes {
      let record = try NodeRecord(of: node, in: topology, directory: directory)
      if outcome == .completed {
        record.note(
          node.role == .server
            ? .updated(step: 3, parameters: Vector([1, 2]), contributors: [.worker(0)], selected: [.worker(0)])
            : .estimated(step: 2, loss: 1, contributors: [.server(0)]))
      }
      _ = try record.finish(outcome, reason: "so says \(node)", traffic: TrafficCounters())
    }
    return Dictionary(uniqueKeysWithValues: nodes.map { ($0, .ended(.exited(outcome == .completed ? 0 : 1))) })
  }

  /// The summary; nil unless the launcher would end now.
  private func result(of watch: RunWatch, in topology: Topology) throws -> RunSummary? {
    guard watch.stage == .over else { return nil }
    watch.writeExits()
    return try directory.summarize(topology)
  }

  /// Lets `node` say that it computes at `step`.
  private func beat(_ node: NodeID, at milliseconds: Int, step: Int = 3) throws {
    try directory.makeDirectory(of: node)
    directory.write(Heartbeat(time: Double(milliseconds), step: step, state: .computing, since: 0), of: node)
  }

  private func later(_ milliseconds: Int) -> MonotonicTime {
    MonotonicTime(milliseconds: start.milliseconds + milliseconds)
  }

  @Test func aSingleNodeCompletesNoRun() throws {
    let topology = try topology()
    var watch = RunWatch(of: topology, in: directory)
    var exits = try end([.server(2), .worker(1)], .completed, in: topology)
    #expect(watch.note(exits, at: 1, now: start).isEmpty)
    #expect(watch.note(exits, at: 1, now: later(100 * longWait)).isEmpty)
    #expect(watch.stage != .over)
    exits.merge(try end(servers + workers, .completed, in: topology)) { $1 }
    #expect(watch.note(exits, at: 3, now: later(101 * longWait)).isEmpty)
    #expect(try result(of: watch, in: topology)?.outcome == .completed)
    #expect(try result(of: watch, in: topology)?.lost == [])
  }

  @Test func aSingleNodeThatDivergedIsLost() throws {
    let topology = try topology()
    var watch = RunWatch(of: topology, in: directory)
    var exits = try end([.server(2), .worker(1)], .diverged, in: topology)
    #expect(watch.note(exits, at: 1).count == 2)
    #expect(watch.stage != .over)
    let others = (servers + workers).filter { exits[$0] == nil }
    exits.merge(try end(others, .completed, in: topology)) { $1 }
    _ = watch.note(exits, at: 3)
    #expect(try result(of: watch, in: topology)?.outcome == .completed)
    #expect(try result(of: watch, in: topology)?.lost == ["server-2", "worker-1"])
  }

  /// Otherwise one host could end a run that tolerates its silence.
  @Test func noWorkerLeavesARunWithoutScripts() throws {
    let topology = try topology()
    var watch = RunWatch(of: topology, in: directory)
    let exits = try end([.worker(0)], .left, in: topology)
    #expect(!watch.note(exits, at: 1, now: start).contains { $0.hasPrefix("worker-0 left") })
    #expect(directory.readSummary(of: .worker(0), in: topology) == nil)
  }

  /// The servers only know of one worker that left, and would serve forever.
  @Test func aRunThatStallsAfterAWorkerLeftIsEnded() throws {
    let topology = try topology(leaves: "{worker-0: 1}")
    var watch = RunWatch(of: topology, in: directory)
    let exits = try end([.worker(0)], .left, in: topology).merging(end([.worker(1)], .failed, in: topology)) { $1 }
    _ = watch.note(exits, at: 1, now: start)
    #expect(watch.stage != .over)
    _ = watch.note(exits, at: 1, now: later(longWait))
    _ = try end(servers + workers[2...], .interrupted, in: topology)
    #expect(try result(of: watch, in: topology)?.outcome == .stopped)
    #expect(try result(of: watch, in: topology)?.lost == ["worker-1"])
  }

  @Test func withoutByzantineNodesOneSuffices() throws {
    let topology = try topology(byzantine: 0)
    var watch = RunWatch(of: topology, in: directory)
    _ = watch.note(try end([.worker(2)], .diverged, in: topology), at: 1)
    #expect(try result(of: watch, in: topology)?.outcome == .diverged)
  }

  /// Nodes are down one after the other, so the run never loses more than one.
  @Test func restartedNodesCountAgain() throws {
    let topology = try topology()
    var watch = RunWatch(of: topology, in: directory)
    for node in servers + workers {
      let messages = watch.note([node: .ended(.signalled(9))], at: 1)
      #expect(
        messages.last?.hasPrefix("\(node) was killed by signal 9 (Killed) at step 1") == true && watch.stage != .over)
      #expect(watch.note([:], at: 1) == ["\(node) was restarted"])
    }
    #expect(watch.note(try end(servers + workers, .completed, in: topology), at: 3).isEmpty)
    #expect(try result(of: watch, in: topology)?.outcome == .completed)
    #expect(try result(of: watch, in: topology)?.lost == [])
  }

  /// After the launcher's own network is back, hosts are reached one after the other.
  @Test func unreachableNodesGetMoreTime() throws {
    let topology = try topology()
    var watch = RunWatch(of: topology, in: directory)
    let exits = try end(Array(servers.dropLast() + workers), .completed, in: topology)
    for time in [0, 50_000] { #expect(watch.note(exits, at: 3, unreachable: [.server(4)], now: later(time)).isEmpty) }
    #expect(watch.note(exits, at: 3, unreachable: [.server(4)], now: later(51_000)).count == 1)
    #expect(try result(of: watch, in: topology)?.outcome == .completed)
    #expect(try result(of: watch, in: topology)?.lost == ["server-4"])
  }

  /// Workers that are paused after their last update delay only the end of the service.
  @Test func theResultComesBeforeLateNodesAreServed() throws {
    let topology = try topology()
    var watch = RunWatch(of: topology, in: directory)
    _ = try end(servers + workers.prefix(2), .completed, in: topology)
    _ = watch.note([:], at: 3, now: start)
    #expect(watch.stage == .training)
    _ = watch.note([:], at: 3, now: later(3_000))
    #expect(watch.stage == .serving(late: [.worker(2), .worker(3)]))
    let early = try directory.summarize(topology, late: [.worker(2), .worker(3)])
    #expect(early.outcome == .completed)
    #expect(early.lost == [])
    _ = try end([.worker(2), .worker(3)], .completed, in: topology)
    _ = watch.note([:], at: 3, now: later(4_000))
    #expect(watch.stage == .over)
  }

  @Test(arguments: [NodeExit.ended(.signalled(9)), .returning(.signalled(9))])
  func aProcessThatHasExitedIsNotWaitedFor(exit: NodeExit) throws {
    let topology = try topology()
    var watch = RunWatch(of: topology, in: directory)
    var exits = try end(servers.prefix(3) + workers, .completed, in: topology)
    exits[.server(3)] = exit
    exits[.server(4)] = exit
    _ = watch.note(exits, at: 3, now: start)
    #expect(try result(of: watch, in: topology)?.outcome == .completed)
  }

  @Test func aNodeWithAnInjectedRestartIsWaitedFor() throws {
    let topology = try topology(faults: "{server-4: 'restart:step=3'}")
    var watch = RunWatch(of: topology, in: directory)
    var exits = try end(servers.prefix(4) + workers, .completed, in: topology)
    exits[.server(4)] = .returning(.signalled(9))
    _ = watch.note(exits, at: 3, now: start)
    #expect(watch.stage != .over)
    exits.merge(try end([.server(4)], .completed, in: topology)) { $1 }
    _ = watch.note(exits, at: 3, now: later(1_000))
    #expect(try result(of: watch, in: topology)?.lost == [])
  }

  /// Nodes that serve only one that has crashed would not end by themselves.
  @Test(arguments: [(true, RunWatch.Stage.over), (false, .training)])
  func nodesGetAMomentToEndUnlessOneIsGone(hasCrashed: Bool, stage: RunWatch.Stage) throws {
    let topology = try topology()
    var watch = RunWatch(of: topology, in: directory)
    _ = try end(servers.prefix(hasCrashed ? 4 : 5) + workers, .completed, in: topology)
    _ = watch.note(hasCrashed ? [.server(4): .ended(.signalled(9))] : [:], at: 3, now: start)
    #expect(watch.stage == stage)
  }

  @Test func theResultWaitsForTheLastEvaluation() throws {
    let topology = try topology()
    var watch = RunWatch(of: topology, in: directory)
    let exits = try end(servers + workers.dropLast(), .completed, in: topology)
    for time in [0, 60_000] {
      try beat(.worker(3), at: time, step: 3)
      #expect(watch.note(exits, at: 3, now: later(time)).isEmpty)
    }
    #expect(watch.stage == .training)
    // Its heartbeats have stopped.
    _ = watch.note(exits, at: 3, now: later(63_000))
    #expect(watch.stage == .serving(late: [.worker(3)]))
    _ = watch.note(exits, at: 3, now: later(60_000 + longWait))
    #expect(try result(of: watch, in: topology)?.lost == ["worker-3"])
  }

  @Test func aWorkerThatHangsInAnEarlierStepDelaysNothing() throws {
    let topology = try topology()
    var watch = RunWatch(of: topology, in: directory)
    let exits = try end(servers + workers.dropLast(), .completed, in: topology)
    let stages = try [0, 3_000, longWait].map { time in
      try beat(.worker(3), at: time, step: 1)
      _ = watch.note(exits, at: 3, now: later(time))
      return watch.stage
    }
    #expect(stages == [.training, .serving(late: [.worker(3)]), .over])
  }

  @Test func aSiteWaitsForItsWorkerAsLongAsThatIsBusy() throws {
    let text = """
      model: {analytic: quadratic, dimension: 2}
      training: {steps: 3}
      servers: {nodes: [{id: server-0, site: own, address: "tcp://127.0.0.1:7000"}]}
      workers: {nodes: [{id: worker-0, site: own}]}
      quorum: {linger_ms: 300}
      """
    let topology = try Topology(yaml: text, file: "site.yaml")
    try directory.mark(asOfSite: "own")
    let exits = try end([.server(0)], .completed, in: topology)
    try directory.makeDirectory(of: .worker(0))
    let hour = 3_600_000
    var watch = RunWatch(of: topology, in: directory)
    for time in [0, hour] {
      directory.write(Heartbeat(time: Double(time), step: 3, state: .computing, since: 0), of: .worker(0))
      _ = watch.note(exits, at: 3, now: later(time))
    }
    _ = watch.note(exits, at: 3, now: later(hour + 1_000))
    #expect(watch.stage != .over)
    _ = watch.note(exits, at: 3, now: later(hour + longWait))
    #expect(try result(of: watch, in: topology)?.lost == ["worker-0"])
  }

  @Test func silentNodesAreLostInTheEnd() throws {
    let topology = try topology()
    var watch = RunWatch(of: topology, in: directory)
    let exits = try end(Array(servers.dropLast() + workers.dropLast()), .completed, in: topology)
    #expect(watch.note(exits, at: 3, now: start).isEmpty)
    #expect(watch.note(exits, at: 3, now: later(10_000)).isEmpty)
    #expect(watch.stage != .over)
    #expect(
      watch.note(exits, at: 3, now: later(longWait)) == [
        "server-4 counts as lost: others completed the run 10 s ago",
        "worker-3 counts as lost: others completed the run 10 s ago",
      ])
    #expect(try result(of: watch, in: topology)?.outcome == .completed)
    // The exit is recorded, and overrides the outcome that the nodes report.
    _ = try end([.server(4), .worker(3)], .interrupted, in: topology)
    watch.writeExits()
    let summary = try directory.summarize(topology)
    #expect(summary.outcome == .completed)
    #expect(summary.lost == ["server-4", "worker-3"])
  }

  /// Also if the launcher has seen only the last steps, since the run was resumed or is followed.
  @Test func slowStepsExtendTheTimeout() throws {
    let topology = try topology()
    var watch = RunWatch(of: topology, in: directory)
    var time = 0.0
    for server in servers.dropLast() {
      let record = try NodeRecord(of: server, in: topology, directory: directory, clock: .virtual { time })
      for step in 1...3 {
        time += 60
        record.note(.updated(step: step, parameters: Vector([1, 2]), contributors: [], selected: []))
      }
      _ = try record.finish(.completed, reason: nil, traffic: TrafficCounters())
    }
    var exits = try end(workers, .completed, in: topology)
    for server in servers.dropLast() { exits[server] = .ended(.exited(0)) }
    #expect(watch.note(exits, at: 3, now: start).isEmpty)
    #expect(watch.note(exits, at: 3, now: later(240_000)).isEmpty)
    #expect(watch.stage != .over)
    #expect(
      watch.note(exits, at: 3, now: later(251_000)) == ["server-4 counts as lost: others completed the run 250 s ago"]
    )
  }

  /// The exit of a node may arrive after a large checkpoint.
  @Test func sendingCheckpointsExtendsTheTimeout() throws {
    let topology = try topology()
    var watch = RunWatch(of: topology, in: directory)
    let exits = try end(Array(servers.dropLast(2) + workers.dropLast()), .completed, in: topology)
    #expect(watch.note(exits, at: 3, now: start).isEmpty)
    let messages = watch.note(exits, at: 3, transferring: [.server(3), .server(4)], now: later(longWait))
    #expect(messages == ["worker-3 counts as lost: others completed the run 10 s ago"])
    #expect(watch.stage != .over)
  }

  /// The run has taken a day. server-3 needs an hour more, and server-4 may only pretend to be busy.
  @Test(arguments: [(false, 10_000), (true, 600_000)])
  func theLastNodeCannotDelayTheEndForLong(hasFinished: Bool, rest: Int) throws {
    let topology = try topology()
    var watch = RunWatch(of: topology, in: directory)
    var exits = try end(Array(servers.prefix(3) + workers), .completed, in: topology)
    let busy = Set(servers.suffix(2))
    func isOver(after milliseconds: Int) throws -> Bool {
      let now = later(86_400_000 + milliseconds)
      for node in busy where hasFinished { try beat(node, at: milliseconds) }
      _ = watch.note(exits, at: 3, transferring: busy, now: now)
      return watch.stage == .over
    }
    #expect(try !isOver(after: 0))
    #expect(try !isOver(after: 3_600_000))
    exits.merge(try end([.server(3)], .completed, in: topology)) { $1 }
    #expect(try !isOver(after: 3_600_000))
    #expect(try !isOver(after: 3_600_000 + rest))
    #expect(try isOver(after: 3_601_000 + rest))
    // It was honest, and its exit arrives with the files that are fetched at the end.
    for (node, nodeExit) in try end([.server(4)], .completed, in: topology) { directory.write(nodeExit, of: node) }
    watch.writeExits()
    #expect(try directory.summarize(topology).lost.isEmpty)
  }

  /// While its host is unreachable, it is unknown whether a node that has failed is started again.
  @Test(arguments: [true, false]) func anOutageIsNoRestart(isRestarted: Bool) throws {
    var watch = RunWatch(of: try topology(), in: directory)
    let exits: [NodeID: NodeExit] = [.server(4): .ended(.exited(1))]
    #expect(watch.note(exits, at: 1).count == 1)
    #expect(watch.note([:], at: 1, unreachable: [.server(4)]).isEmpty)
    #expect(watch.note([:], at: 1, transferring: [.server(4)]).isEmpty)
    #expect(watch.note(isRestarted ? [:] : exits, at: 1) == (isRestarted ? ["server-4 was restarted"] : []))
  }

  @Test func tooFewServersWithTheFinalModelAreAFailure() throws {
    let topology = try topology()
    var watch = RunWatch(of: topology, in: directory)
    let exits = try end(Array(servers.prefix(2) + workers), .completed, in: topology)
    _ = watch.note(exits, at: 3, now: start)
    _ = watch.note(exits, at: 3, now: later(longWait))
    #expect(try result(of: watch, in: topology)?.outcome == .failed)
    #expect(
      try result(of: watch, in: topology)?.reasons.first?.hasPrefix(
        "lost server-2, server-3, server-4: a step needs 4 of 5 servers") == true
    )
  }

  /// A topology with keys, whose servers have all saved the final model, and have no signatures.
  private func uncertifiedRun() throws -> Topology {
    let keys = Dictionary(uniqueKeysWithValues: (servers + workers).map { ($0, SecretKey().publicKey) })
    let topology = try topology().protected(by: keys)
    for server in servers {
      try directory.makeDirectory(of: server)
      try directory.write(Checkpoint(step: 3, model: Vector([1, 2])), of: server, in: topology)
    }
    return topology
  }

  /// A certificate needs four of the five servers.
  @Test func aRunWithTooFewSignersEndsAfterTheTimeout() throws {
    let topology = try uncertifiedRun()
    var watch = RunWatch(of: topology, in: directory)
    let exits = try end([.server(3), .server(4)], .interrupted, in: topology)
    _ = watch.note(exits, at: 3, now: start)
    _ = watch.note(exits, at: 3, now: later(10_000))
    #expect(watch.stage == .training)
    _ = watch.note(exits, at: 3, now: later(longWait))
    #expect(try result(of: watch, in: topology)?.outcome == .uncertified)
  }

  @Test func aRunWithEnoughSignersWaitsForItsCertificate() throws {
    let topology = try uncertifiedRun()
    var watch = RunWatch(of: topology, in: directory)
    let exits = try end([.server(4)], .interrupted, in: topology)
    _ = watch.note(exits, at: 3, now: start)
    _ = watch.note(exits, at: 3, now: later(100 * longWait))
    #expect(watch.stage == .training)
  }
}
