import ByzProtocol

/// More nodes of a role than may be Byzantine, so at least one of them is honest. PBFT calls f + 1 a weak quorum.
package struct WeakQuorum {
  package let role: Role
  /// How many may be Byzantine.
  package let bound: Int
  /// Sorted; more than `bound`.
  package let nodes: [NodeID]
}

extension Topology {
  /// One for each role in which `nodes` has more members than may be Byzantine.
  package func weakQuorums(in nodes: some Collection<NodeID>) -> [WeakQuorum] {
    [(Role.server, quorums.servers), (.worker, quorums.workers)].compactMap { role, group in
      let nodes = nodes.filter { $0.role == role }.sorted()
      return nodes.count > group.byzantine ? WeakQuorum(role: role, bound: group.byzantine, nodes: nodes) : nil
    }
  }
}
