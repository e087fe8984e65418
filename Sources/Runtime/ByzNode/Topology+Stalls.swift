import ByzProtocol
import ByzTopology
import ByzTransport

/// What a node's log says about peers that it does not hear.
extension Topology {
  /// - Parameters:
  ///   - lost: the peers that have just fallen silent.
  ///   - silent: these, and those that were silent before.
  func silenceMessage(about lost: [NodeID], among silent: Set<NodeID>) -> String {
    let margins = [Role.server, .worker].compactMap { role in
      let missing = silent.count { $0.role == role }
      let margin = max(0, maxCrashes(of: role) - missing)
      return missing == 0 ? nil : "\(margin) more \(role.rawValue)\(margin == 1 ? "" : "s")"
    }
    return "no messages from \(byHost(lost)); the run can lose \(margins.joined(separator: " and "))"
  }

  /// `nodes` by host, as in `beta (server-1, worker-1), worker-5`. Nodes of one host are usually lost together.
  func byHost(_ nodes: [NodeID]) -> String {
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
      + "run, open that port for them: see Documentation/organisations.md#behind-a-firewall"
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
    let purpose = node.role == .worker && step == training.steps ? " for the final model" : ""
    let cause =
      if step == training.steps, agreesOnInputs {
        "needs the signatures of \(quorums.certificateSize) servers for the final model"
      } else if hasQuorum(for: node, without: silent) {
        "hears from enough \(needed.rawValue)s\(purpose), and may be waiting for slower nodes"
      } else {
        "needs \(group.quorum) of \(group.count) \(needed.rawValue)s\(purpose)"
      }
    let stall = "\(isStalled ? "stalled" : "still") at step \(step) for \(time.components.seconds) s: \(cause)"
    let peers = quorums.nodeIDs.count { $0 != node && ($0.role == .server || node.role == .server) }
    let names = silent.map { "\($0.peer) \($0.condition.text)" }.joined(separator: "; ")
    if silent.isEmpty { return "\(stall); no peer is silent" }
    if mayAwaitPrograms {
      return "\(stall); nodes may still be loading their programs, which can take minutes; silent: \(names)"
    }
    guard isStalled, silent.count == peers, peers > 1 else { return "\(stall); silent: \(names)" }
    return "\(stall); all peers are silent: check the network of this host, and whether the other nodes run: \(names)"
  }
}
