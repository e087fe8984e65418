import ByzProtocol
import ByzSystem
import ByzTopology
import ByzTransport

/// When a site's host may start its nodes: once all sites have accepted the same terms.
///
/// Quorums would let a run begin without f honest nodes, so a proposer could leave sites out by giving them another
/// proposal. Any site can therefore block the start. But none can keep a single host waiting while the others train:
/// of f + 1 servers that have started, one is honest, and has seen all sites.
package struct StartCondition {
  private let required: Set<NodeID>
  private let byzantineServers: Int

  /// - Parameter absent: the sites or hosts for which the user does not want to wait.
  package init(in topology: Topology, without absent: [String]) throws {
    required = try Set(topology.quorums.nodeIDs).subtracting(absent.flatMap { try topology.nodes(ofSite: $0) })
    byzantineServers = topology.quorums.servers.byzantine
  }

  /// Whether any node but those of `own` is needed.
  package func needsOthers(than own: [NodeID]) -> Bool { !required.isSubset(of: own) }

  /// What this host still waits for, as in `server-1` or `worker-2 at server-3`; empty if it may start.
  ///
  /// - Parameter views: those of all nodes of this host.
  package func missing(in views: [NodeID: LinkView]) -> [String] {
    let started = Set(views.values.flatMap(\.started)).count { $0.role == .server }
    if started > byzantineServers { return [] }
    let unlinked = required.filter { peer in views.values.contains { $0.own[peer]?.state.isUp == false } }
    guard unlinked.isEmpty else { return unlinked.sorted().map(\.description) }
    // Workers have no links with each other, so only servers can tell which of them are there.
    let servers = required.filter { $0.role == .server && views[$0] == nil }.sorted()
    return servers.flatMap { server in
      let workers = required.filter { worker in
        worker.role == .worker && !views.values.contains { $0.claims[server]?[worker]?.isUp == true }
      }
      return workers.sorted().map { "\($0) at \(server)" }
    }
  }
}
