import ByzProtocol
import ByzTopology
import ByzTransport

/// Notices that a step takes much longer than usual.
struct StallWatch {
  private var step: Int?
  private var stepTimes = RecentTimes()
  private var since = ContinuousClock.now
  private var nextMessage = ContinuousClock.now

  /// How long a node is at one step before it logs that it is stalled, if that is more than `usualSteps` usual steps;
  /// and then until it logs this again.
  static let timeout = Duration.seconds(10)
  static let usualSteps = 4
  static let pause = Duration.seconds(30)

  /// The first step can take any time, and a worker's includes no waiting for servers.
  private var knowsUsualStep: Bool { stepTimes.count > 1 }

  /// For how long Python programs may take to import their libraries and to read their data.
  private static let maxLoadingTime = Duration.seconds(300)

  /// Whether `time` at the node's step may have passed because programs are loading.
  func mayAwaitPrograms(after time: Duration) -> Bool { !knowsUsualStep && time < Self.maxLoadingTime }

  /// Whether the node has stalled after `time` at its step, or may be in one of the first steps of a slow run.
  ///
  /// - Parameters:
  ///   - hasQuorum: whether enough peers have sent anything meanwhile.
  ///   - startGrace: for how long peers may be loading their programs.
  func isStall(_ time: Duration, hasQuorum: Bool, startGrace: Duration) -> Bool {
    knowsUsualStep || (!hasQuorum && time >= stepTimes.median.map { $0 * Self.usualSteps } ?? startGrace)
  }

  /// For how long the node has been stalled at `step`; nil if no log line is due.
  mutating func duration(at step: Int, now: ContinuousClock.Instant) -> Duration? {
    if self.step != step {
      if self.step != nil { stepTimes.record(now - since) }
      self.step = step
      since = now
      nextMessage = now + max(Self.timeout, (knowsUsualStep ? stepTimes.median ?? .zero : .zero) * Self.usualSteps)
    }
    guard now >= nextMessage else { return nil }
    nextMessage = now + Self.pause
    return now - since
  }
}

/// Detects peers that fall silent while the run continues.
///
/// A peer is silent if nothing has come from it for 10 s, and for three completed steps: where steps take minutes, so
/// do honest nodes.
struct PeerWatch {
  private var step: Int?
  private var completionTimes: [ContinuousClock.Instant] = []
  private var nextCheck: ContinuousClock.Instant?
  private var silent: Set<NodeID> = []

  static let timeout = Duration.seconds(10)
  static let steps = 3
  static let pause = Duration.seconds(5)

  /// For how long a peer must have been silent to be reported; nil if no check is due. Without a new step no check is
  /// due, since `StallWatch` then reports silent peers.
  mutating func silence(at step: Int, now: ContinuousClock.Instant) -> Duration? {
    guard self.step != step else { return nil }
    self.step = step
    completionTimes = completionTimes.suffix(Self.steps - 1) + [now]
    guard completionTimes.count == Self.steps, now >= nextCheck ?? now else { return nil }
    nextCheck = now + Self.pause
    return max(Self.timeout, now - completionTimes[0])
  }

  /// Log lines about what has changed since the last check.
  mutating func changes(silent current: [NodeID], in topology: Topology) -> [String] {
    let lost = Set(current).subtracting(silent).sorted()
    let back = silent.subtracting(current).sorted()
    silent = Set(current)
    var lines: [String] = []
    if !lost.isEmpty {
      let groups = [(Role.server, topology.quorums.servers), (.worker, topology.quorums.workers)]
      let margins = groups.compactMap { role, group in
        let missing = silent.count { $0.role == role }
        let margin = max(0, group.count - group.quorum - missing)
        return missing == 0 ? nil : "\(margin) more \(role.rawValue)\(margin == 1 ? "" : "s")"
      }
      lines.append("no messages from \(topology.byHost(lost)); the run can lose \(margins.joined(separator: " and "))")
    }
    if !back.isEmpty { lines.append("messages again from \(topology.byHost(back))") }
    return lines
  }
}

extension Topology {
  /// `nodes` by host, as in `beta (server-1, worker-1), worker-5`. Nodes of one host are usually lost together.
  fileprivate func byHost(_ nodes: [NodeID]) -> String {
    var hosts: [String] = []
    for host in nodes.compactMap({ self.nodes[$0]?.host }) where !hosts.contains(host) { hosts.append(host) }
    let grouped = hosts.map { host in
      "\(host) (\(nodes.filter { self.nodes[$0]?.host == host }.map(\.description).joined(separator: ", ")))"
    }
    return (grouped + nodes.filter { self.nodes[$0]?.host == nil }.map(\.description)).joined(separator: ", ")
  }

  /// Says that `peers` have never connected to `server`, what follows from it, and what to do.
  func unconnectedMessage(of server: NodeID, _ peers: [NodeID]) -> String {
    let placement = nodes[server]
    let workers = quorums.workers
    let listening = placement?.bind.map { ", for which it listens at \($0)" } ?? ""
    let reaching = workers.count - peers.count { $0.role == .worker }
    let consequence =
      reaching >= workers.quorum
      ? ""
      : " A step needs \(workers.quorum) workers, and \(reaching) have connected: this server can only copy the other "
        + "servers' models, and counts as a faulty one."
    return
      "\(byHost(peers)) never reached this server at \(placement?.address ?? "")\(listening).\(consequence) If they "
      + "run, open that port for them, or forward it, for example with ssh -R: see Documentation/hosts/firewalls.md"
  }

  /// Whether `node` hears from a quorum of the other role, if these peers are `silent`.
  func hasQuorum(for node: NodeID, without silent: [LinkReport.SilentPeer]) -> Bool {
    let group = node.role == .worker ? quorums.servers : quorums.workers
    return group.count - silent.count { $0.peer.role != node.role } >= group.quorum
  }

  /// - Parameters:
  ///   - isStalled: false if the step may merely be slow.
  ///   - mayAwaitPrograms: whether the nodes may still be loading their Python programs.
  func stallMessage(
    of node: NodeID, at step: Int, for time: Duration, silent: [LinkReport.SilentPeer], isStalled: Bool = true,
    mayAwaitPrograms: Bool = false
  ) -> String {
    let needed = node.role == .worker ? Role.server : .worker
    let group = node.role == .worker ? quorums.servers : quorums.workers
    let stall =
      "\(isStalled ? "stalled" : "still") at step \(step) for \(time.components.seconds) s: "
      + "needs \(group.quorum) of \(group.count) \(needed.rawValue)s"
      + (node.role == .worker && step == training.steps ? " for the final model" : "")
    let peers = quorums.nodeIDs.count { $0 != node && ($0.role == .server || node.role == .server) }
    let names = silent.map { "\($0.peer) (\($0.reason))" }.joined(separator: ", ")
    if silent.isEmpty { return "\(stall); no peer is silent" }
    if mayAwaitPrograms {
      return "\(stall); nodes may still be loading their programs, which can take minutes; silent: \(names)"
    }
    guard isStalled, silent.count == peers, peers > 1 else { return "\(stall); silent: \(names)" }
    return "\(stall); all peers are silent: check the network of this host, and whether the other nodes run: \(names)"
  }
}
