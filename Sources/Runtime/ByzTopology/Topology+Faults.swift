import ByzAdversary
import ByzProtocol

extension Topology {
  /// Whether `node` follows the protocol. A node that only has failures does.
  package func isHonest(_ node: NodeID) -> Bool { faults[node]?.attack == nil }

  package var attackers: [NodeID] { faults.keys.filter { !isHonest($0) }.sorted() }

  /// The injected failures of all nodes, in the order of the nodes.
  package var failures: [InjectedFailure] { faults.sorted { $0.key < $1.key }.flatMap(\.value.failures) }

  /// Whether `node` takes one of the f places of its role: it attacks, or has a failure that the run cannot repair.
  /// With n_ps <= 3 f_ps, servers cannot begin a new generation, so that includes each restart.
  package func countsAsFaulty(_ node: NodeID) -> Bool {
    let failures = faults[node]?.failures ?? []
    return !isHonest(node) || failures.contains { $0.isPermanent || $0.kind == .restart && !quorums.hasServerMajority }
  }

  /// Whether more nodes have faults than the run tolerates.
  package var isBeyondBounds: Bool { !warningsOnBounds().isEmpty }

  /// A sentence for each role with more attackers than may be Byzantine, or more faulty nodes than a quorum can spare.
  ///
  /// - Parameter lost: further nodes that have failed for good.
  package func warningsOnBounds(withLost lost: Set<NodeID> = []) -> [String] {
    weakQuorums(in: lost.union(faults.keys.filter(countsAsFaulty))).compactMap { faulty in
      let attackers = faulty.nodes.count { !isHonest($0) }
      guard attackers > faulty.bound || !tolerance(of: faulty.nodes).mayCrash else { return nil }
      let role = faulty.role.rawValue
      let failing = faulty.nodes.count - attackers
      func clause(_ count: Int, _ verb: String, _ rest: String = "") -> String? {
        count == 0 ? nil : count == 1 ? "1 \(role) \(verb)s\(rest)" : "\(count) \(role)s \(verb)\(rest)"
      }
      let clauses = [clause(attackers, "attack"), clause(failing, "fail", " in a way that counts as faulty")]
      return "\(clauses.compactMap(\.self).joined(separator: " and ")), but \(role)s.byzantine is \(faulty.bound): "
        + "this run exceeds the bounds, and nothing is guaranteed"
    }
  }
}
