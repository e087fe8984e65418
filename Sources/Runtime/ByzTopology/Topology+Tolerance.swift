import ByzAggregation
import ByzProtocol
import ByzText

/// What a run tolerates of some nodes, if all other nodes are honest and running.
///
/// The two answers are independent. With `quorum.servers: 2`, one of three servers may crash, but none may lie. A
/// single server that waits for all workers withstands their lies, but not their crashes.
package struct Tolerance: Equatable, Sendable {
  /// Whether the run reaches its last step without these nodes.
  package let mayCrash: Bool
  /// Whether the protocol and the rule limit the harm to the model, whatever these nodes send.
  package let mayLie: Bool
}

extension Topology {
  /// What the run tolerates of all of `nodes` at the same time.
  package func tolerance(of nodes: some Collection<NodeID>) -> Tolerance {
    func areWithin(_ limit: (Role) -> Int) -> Bool {
      [Role.server, .worker].allSatisfy { role in nodes.count { $0.role == role } <= limit(role) }
    }
    return Tolerance(mayCrash: areWithin(maxCrashes), mayLie: areWithin(maxLiars))
  }

  /// How many nodes of `role` may crash: those that a step does not need.
  package func maxCrashes(of role: Role) -> Int {
    let group = quorums.group(of: role)
    let mayLeave = role == .worker && simulatedLoop.mayEndEarly
    return group.count - (mayLeave ? quorums.momentumQuorum(left: 0) : group.quorum)
  }

  /// How many nodes of `role` may lie.
  package func maxLiars(of role: Role) -> Int {
    obstacleToLiars(of: role) == nil ? quorums.group(of: role).byzantine : 0
  }

  /// How many nodes of each role may lie, as a line for the start of a run.
  package var toleranceLine: String {
    let counts = [Role.server, .worker].map { "\(maxLiars(of: $0)) of \(quorums.group(of: $0).count)" }
    return "tolerated attackers: servers \(counts[0]), workers \(counts[1])"
  }

  /// Why no node of `role` may lie, although the topology declares that some may be Byzantine; nil if they may.
  package func obstacleToLiars(of role: Role) -> String? {
    let declared = quorums.group(of: role).byzantine
    if declared == 0 { return nil }
    switch role {
    case .server:
      return quorums.hasServerMajority ? nil : "servers.byzantine: \(declared) needs \(3 * declared + 1) servers"
    case .worker:
      if rule is Average || rule.isWeighted { return "their momentums are only averaged" }
      let proven = guarantee(of: quorums.workers.count)
      return proven.lambda == nil && proven.kappa == nil ? "nothing is proven of this rule" : nil
    }
  }

  /// The nodes of each site, in the order of the sites' names. Nodes without a site or a host are left out.
  package var sites: [(name: String, nodes: [NodeID])] {
    Dictionary(grouping: quorums.nodeIDs) { nodes[$0]?.resolvedSite }
      .compactMap { name, nodes in name.map { (name: $0, nodes: nodes) } }
      .sorted { $0.name < $1.name }
  }

  /// A warning if one of several sites can ruin the model.
  package var toleranceWarnings: [String] {
    let trusted = sites.filter { $0.nodes.count < nodes.count && !tolerance(of: $0.nodes).mayLie }
    if trusted.isEmpty { return [] }
    return [
      "NOT tolerated if Byzantine: \(trusted.map { $0.name.shown() }.joined(separator: ", ")); such a site alone can "
        + "ruin the model, so all others must trust it"
    ]
  }

  /// A sentence for each of the `convicted` nodes without which a run with `quorum.workers: all` cannot continue.
  package func blockages(by convicted: [NodeID]) -> [String] {
    convicted.filter { $0.role == .worker && quorums.workers.awaitsAll }.map {
      "the run cannot continue: quorum.workers is all, and \($0) is convicted; remove that field or that worker from "
        + "the topology, and resume"
    }
  }

  /// A sentence for each role of which the run cannot spare its nodes in `lost`.
  package func lossSentences(about lost: [NodeID]) -> [String] {
    [Role.server, .worker].compactMap { role in
      let nodes = lost.filter { $0.role == role }.sorted()
      if tolerance(of: nodes).mayCrash { return nil }
      let count = quorums.group(of: role).count
      return "lost \(shortList(nodes.map(\.description))): a step needs \(count - maxCrashes(of: role)) of \(count) "
        + "\(role.rawValue)s"
    }
  }
}
