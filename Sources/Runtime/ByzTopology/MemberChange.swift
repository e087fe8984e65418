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
  /// - Parameters:
  ///   - previous: the topology with which the run has stopped.
  ///   - next: the one with which it continues.
  ///   - usesHosts: whether the launcher starts nodes on the hosts that the topologies name.
  ///   - isOfOneSite: whether each site launches its own nodes. A host then stands for a missing site, too.
  package init?(from previous: Topology, to next: Topology, usesHosts: Bool, isOfOneSite: Bool = false) {
    self.previous = previous
    self.next = next
    joining = next.quorums.nodeIDs.filter { !previous.quorums.contains($0) }
    leaving = previous.quorums.nodeIDs.filter { !next.quorums.contains($0) }
    let staying = next.quorums.nodeIDs.filter(previous.quorums.contains)
    moving = staying.filter { usesHosts && previous.nodes[$0]?.resolvedHost != next.nodes[$0]?.resolvedHost }
    rekeyed = staying.filter { next.security == .curve && previous.nodes[$0]?.publicKey != next.nodes[$0]?.publicKey }
    let site: KeyPath<NodePlacement, String?> = usesHosts || isOfOneSite ? \.resolvedSite : \.site
    transferred = staying.filter { previous.nodes[$0]?[keyPath: site] != next.nodes[$0]?[keyPath: site] }
    let changed = moving + rekeyed + transferred
    if previous.quorums == next.quorums && changed.isEmpty { return nil }
  }

  /// The nodes whose directories may have files of another organisation.
  package var newcomers: [NodeID] { joining + transferred }

  /// Why a site would get the state of another, and what to do instead; nil if none would.
  ///
  /// This applies only to nodes on other hosts, where the launcher cannot move their files away.
  package var remoteFilesProblem: String? {
    guard let node = transferred.first(where: { !moving.contains($0) }) else { return nil }
    let unused = max(previous.quorums.group(of: node.role).indexLimit, next.quorums.group(of: node.role).indexLimit)
    return
      "\(node) has another site, which would continue with the files of the previous one on its host. Keep the site, "
      + "or give the new site an id that the run has never had, such as \(NodeID(node.role, unused)); ids may have gaps"
  }

  /// Says which nodes keep their id, but not their state; nil if there are none.
  package var warning: String? {
    let nodes = Set(transferred + moving).sorted().map(\.description).joined(separator: ", ")
    if nodes.isEmpty { return nil }
    return "\(nodes): a node with another site or host starts anew, without checkpoints, local layers and optimizer"
  }

  /// Why the new servers may be unable to get the model; nil if they can.
  package var problem: String? {
    let servers = next.quorums.servers
    let needed = next.quorums.minRemainingServers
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
      return old.text == new.text ? nil : "\(name): from \(old.text) to \(new.text)"
    }
    return nodes + groups
  }
}

extension Group {
  fileprivate var text: String { "\(count) (\(byzantine) may be Byzantine, quorum \(quorum))" }
}
