import ByzProtocol
import ByzTopology
import ByzTransport
import Logging

/// Tells the operator when a node stalls, when peers fall silent, and which peers have never connected.
final class Watchdog {
  let health: Health
  private let id: NodeID
  private let topology: Topology
  private let links: any Links
  private let log: NodeLog
  private let wasRestarted: Bool
  private var stall = StallWatch()
  private var peers = PeerWatch()
  /// When a server on TCP next looks for peers that have never connected; nil once all have.
  private var nextReachCheck: ContinuousClock.Instant?
  private(set) var unconnectedPeers: [NodeID] = []

  init(of id: NodeID, in topology: Topology, links: any Links, health: Health, log: NodeLog, wasRestarted: Bool) {
    self.id = id
    self.topology = topology
    self.links = links
    self.health = health
    self.log = log
    self.wasRestarted = wasRestarted
  }

  /// The node begins to listen to its peers.
  func start() {
    if topology.endpoints[id]?.isTCP == true { nextReachCheck = .now + StallWatch.timeout }
  }

  /// A short run may complete before the first check is due.
  func noteCompletion() throws { if nextReachCheck != nil { try logUnconnectedPeers() } }

  /// Makes the checks that are due. Called in each turn of the main loop.
  func check(at step: Int) throws {
    if let time = stall.duration(at: step, now: .now) { try logStall(of: time, at: step) }
    if let time = nextReachCheck, time <= .now { try logUnconnectedPeers() }
    if let time = peers.silence(at: step, now: .now) {
      // Servers send each other vectors only in Gather rounds, which can be minutes apart.
      let silent = try links.report(silentFor: time).silentPeers.map(\.peer).filter { $0.role != id.role }
      for line in peers.changes(silent: silent, in: topology) {
        log.throttled(.warning, line)
      }
    }
  }

  private func logUnconnectedPeers() throws {
    let peers = try links.report(silentFor: .zero).unconnectedPeers
    nextReachCheck = peers.isEmpty ? nil : .now + StallWatch.pause
    if !peers.isEmpty, peers != unconnectedPeers { log.logger.warning("\(topology.unconnectedMessage(of: id, peers))") }
    unconnectedPeers = peers
  }

  private func logStall(of time: Duration, at step: Int) throws {
    let silent = try links.report(silentFor: time).silentPeers
    let isStalled = stall.isStall(
      time, hasQuorum: topology.hasQuorum(for: id, without: silent),
      startGrace: .milliseconds(topology.settings.startGraceMilliseconds))
    if isStalled { health.noteStall(at: step) }
    let message = topology.stallMessage(
      of: id, at: step, for: time, silent: silent, isStalled: isStalled,
      mayAwaitPrograms: topology.model.python != nil && stall.mayAwaitPrograms(after: time))
    log.logger.notice("\(message)")
    if isStalled, id.role == .worker, step > 0 || wasRestarted, !topology.hasQuorum(for: id, without: silent) {
      log.logger.notice("\(Topology.adviceAfterMissedEnd)")
    }
    guard !topology.quorums.hasServerMajority, wasRestarted else { return }
    log.logger.notice(
      """
      this node was restarted, and with n_ps <= 3 f_ps the servers cannot agree to start over from their checkpoints. \
      If all nodes wait for each other, stop them, and continue with byzsgd resume
      """)
  }
}
