import ByzProtocol
import ByzPythonBridge
import ByzRunStore
import ByzSystem
import ByzText
import ByzTopology
import ByzTransport
import Foundation
import Logging

/// Tells the operator what a node is doing, and which peers it does not hear: in its log, its events and its heartbeat.
final class Watchdog {
  let health: Health
  private let id: NodeID
  private let topology: Topology
  private let links: any Links
  private let log: NodeLog
  private let wasRestarted: Bool
  private var stall = StallWatch()
  private var activity: ActivityWatch
  private let directory: RunDirectory
  private var heartbeatTime = 0.0
  /// Whether the node needs nothing more from its peers.
  var isFinishing = false
  /// When a server on TCP next looks for peers that have never connected; nil once all have.
  private var nextReachCheck: ContinuousClock.Instant?
  private(set) var unconnectedPeers: [NodeID] = []

  /// The time of day, since other processes write events, too.
  private static var now: Double { Date().timeIntervalSince1970 }

  /// A little less than the longest turn of the main loop, so that no turn is skipped.
  private static let heartbeatSeconds = 0.9

  init(
    of id: NodeID, in topology: Topology, directory: RunDirectory, links: any Links, health: Health, log: NodeLog,
    wasRestarted: Bool
  ) {
    self.id = id
    self.topology = topology
    self.links = links
    self.health = health
    self.log = log
    self.wasRestarted = wasRestarted
    self.directory = directory
    stall.usualSteps = topology.settings.usualStepsOfStall
    activity = ActivityWatch(of: id, in: topology, at: Self.now)
  }

  /// The node begins to listen to its peers.
  func start() {
    if topology.endpoints[id]?.isTCP == true { nextReachCheck = .now + StallWatch.timeout }
  }

  /// A short run may complete before the first check is due.
  func noteCompletion() throws { if nextReachCheck != nil { try logUnconnectedPeers() } }

  func noteReadiness() { record(activity.noteReadiness(at: Self.now)) }

  func note(_ event: ProgramEvent) {
    switch event {
    case .restarting(let cause): record(activity.noteProgramFailure(cause, at: Self.now))
    case .started: record(activity.noteProgramStart(at: Self.now))
    }
  }

  func noteMessage(from peer: NodeID) {
    guard let event = activity.noteMessage(from: peer, at: Self.now) else { return }
    record(event)
    log.throttled(.warning, "messages again from \(topology.byHost([peer]))")
  }

  /// A server's requests show which vectors it lacks, also those of peers that send other messages.
  func note(sending message: Message, to receivers: [NodeID]) {
    guard case .request(let kind, _) = message, kind == .momentum || kind == .gatherModel else { return }
    if receivers.allSatisfy({ $0.role == kind.sender }) { activity.noteRequest(to: receivers) }
  }

  func note(awaiting peers: [NodeID]) { activity.noteRequest(to: peers) }

  /// Makes the checks that are due. Called in each turn of the main loop.
  ///
  /// - Parameter workingSince: when a worker began its present gradient or other request; nil if it has none.
  func check(at step: Int, workingSince: MonotonicTime?, writeFailure: @autoclosure () -> String?) throws {
    let now = Self.now
    let workSeconds = workingSince.map { Double(MonotonicTime.now.milliseconds - $0.milliseconds) / 1000 }
    health.note(step: step)
    record(activity.note(step: step, at: now))
    if let time = stall.duration(at: step, now: .now), !isFinishing {
      try logStall(of: time, at: step, workSeconds: workSeconds)
    }
    if let time = nextReachCheck, time <= .now, !isFinishing { try logUnconnectedPeers() }
    guard abs(now - heartbeatTime) >= Self.heartbeatSeconds else { return }
    heartbeatTime = now
    let seen = ActivityWatch.Observation(
      time: now, stepSeconds: stall.usualStep.map { $0 / .seconds(1) }, workingSince: workSeconds.map { now - $0 },
      isFinishing: isFinishing, writeFailure: writeFailure())
    var silent: [LinkReport.SilentPeer] = []
    let (heartbeat, events) = try activity.check(seen) { [links] seconds in
      silent = try links.report(silentFor: .seconds(seconds)).silentPeers
      return silent.map(\.peer)
    }
    for var event in events {
      if event.event == .silence { event.link = silent.first { [$0.peer] == event.peers }?.condition.state }
      record(event)
    }
    directory.write(heartbeat, of: id)
    let lost = events.filter { $0.event == .silence }.flatMap { $0.peers ?? [] }
    if !lost.isEmpty { log.throttled(.warning, topology.silenceMessage(about: lost, among: activity.silent)) }
  }

  private func record(_ event: StatusEvent?) { if let event { directory.record(event, of: id) } }

  private func logUnconnectedPeers() throws {
    let peers = try links.report(silentFor: .zero).unconnectedPeers
    nextReachCheck = peers.isEmpty ? nil : .now + StallWatch.pause
    if !peers.isEmpty, peers != unconnectedPeers { log.logger.warning("\(topology.unconnectedMessage(of: id, peers))") }
    unconnectedPeers = peers
  }

  private func logStall(of time: Duration, at step: Int, workSeconds: Double?) throws {
    let silent = try links.report(silentFor: time).silentPeers
    let isStalled = stall.isStall(
      time, hasQuorum: topology.hasQuorum(for: id, without: silent),
      startGrace: .milliseconds(topology.settings.startGraceMilliseconds))
    if isStalled { health.noteStall(at: step) }
    if let workSeconds, .seconds(2 * workSeconds) > time {
      let subject = !topology.model.hasProcess ? "this worker" : "the program of \(id)"
      return log.logger.notice("still at step \(step): \(subject) has computed for \(Int(workSeconds)) s")
    }
    let message = topology.stallMessage(
      of: id, at: step, for: time, silent: silent, isStalled: isStalled,
      mayAwaitPrograms: topology.model.isUserDefined && stall.mayAwaitPrograms(after: time))
    log.logger.notice("\(message)")
    if isStalled, id.role == .worker, step > 0 || wasRestarted, !topology.hasQuorum(for: id, without: silent) {
      log.logger.notice("\(Topology.adviceAfterMissedEnd)")
    }
    guard !topology.quorums.hasServerMajority, wasRestarted else { return }
    log.logger.notice(
      """
      this node was restarted, and with n_ps <= 3 f_ps the servers cannot agree to start over from their checkpoints. \
      If all nodes wait for each other, stop them, and continue with \(executableName) resume
      """)
  }
}
