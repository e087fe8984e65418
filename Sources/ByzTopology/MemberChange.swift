import ByzProtocol

/// How the members of a resumed run differ from those before.
package struct MemberChange {
  private let previous: Topology
  package let next: Topology
  private let joining: [NodeID]
  private let leaving: [NodeID]
  /// The nodes that have another host, and so lose their checkpoints.
  private let moving: [NodeID]
  private let rekeyed: [NodeID]
  /// The nodes that another organisation takes over.
  private let transferred: [NodeID]

  /// Nil if nodes, keys, hosts, sites and bounds are the same.
  ///
  /// - Parameter usesHosts: whether nodes run on the hosts that the topologies name.
  package init?(from previous: Topology, to next: Topology, usesHosts: Bool) {
    self.previous = previous
    self.next = next
    joining = next.quorums.nodeIDs.filter { !previous.quorums.contains($0) }
    leaving = previous.quorums.nodeIDs.filter { !next.quorums.contains($0) }
    let staying = next.quorums.nodeIDs.filter(previous.quorums.contains)
    moving = staying.filter { usesHosts && previous.nodes[$0]?.resolvedHost != next.nodes[$0]?.resolvedHost }
    rekeyed = staying.filter { next.security == .curve && previous.nodes[$0]?.publicKey != next.nodes[$0]?.publicKey }
    let site = usesHosts ? \NodePlacement.resolvedSite : \.site
    transferred = staying.filter { previous.nodes[$0]?[keyPath: site] != next.nodes[$0]?[keyPath: site] }
    if previous.quorums == next.quorums && moving.isEmpty && rekeyed.isEmpty && transferred.isEmpty { return nil }
  }

  /// The nodes whose directories may have files of another organisation.
  package var newcomers: [NodeID] { joining + transferred }

  /// Why the new servers may be unable to get the model; nil if they can.
  package var problem: String? {
    let servers = next.quorums.servers
    let needed = next.quorums.fewestRemainingServers
    let remaining = servers.count - Set(newcomers + moving).count { $0.role == .server }
    if remaining >= min(needed, servers.count) { return nil }
    return
      "with servers.byzantine: \(servers.byzantine), at least 3 f_ps + 1 = \(needed) servers must keep their id, host "
      + "and site, so that new ones can get the model, and only \(remaining) do"
  }

  /// What changes, for example `joining: worker-7`.
  package var changes: [String] {
    let lists = [
      ("joining", joining), ("leaving", leaving), ("on another host", moving), ("with another key", rekeyed),
      ("of another site", transferred),
    ]
    let nodes = lists.filter { !$1.isEmpty }.map { "\($0): \($1.map(\.description).joined(separator: ", "))" }
    let groups = [("servers", \Quorums.servers), ("workers", \Quorums.workers)].compactMap { name, path -> String? in
      let old = previous.quorums[keyPath: path]
      let new = next.quorums[keyPath: path]
      return old == new ? nil : "\(name): from \(old.text) to \(new.text)"
    }
    return nodes + groups
  }
}

extension Group {
  fileprivate var text: String { "\(count) (\(byzantine) may be Byzantine, quorum \(quorum))" }
}
