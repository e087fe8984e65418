import ByzProtocol
import ByzSchema
import ByzSystem
import ByzText

extension TopologyDraft {
  /// The topology without the nodes of `sites`. All other nodes keep their ids and keys, and both roles keep their
  /// number of Byzantine nodes, also if the file omits it.
  ///
  /// - Parameters:
  ///   - assignments: those with which this draft was read.
  ///   - defaults: likewise.
  /// - Throws: if a site is unknown, or if too few nodes remain. The message then has the option that would help.
  package func dropping(_ sites: [String], overriding assignments: [String], assuming defaults: [String]) throws
    -> Topology
  {
    let dropped = Set(try sites.flatMap { try topology.nodes(ofSite: topology.site(typed: $0)) })
    let root = try Topology.tree(in: text, of: path)
    func field(_ key: String, in tree: Tree?) -> Tree? { tree?.entries?.first { $0.key == key }?.value }
    let lists = try Set(dropped.map(\.role)).map { role in
      let kept = (field("nodes", in: field("\(role.rawValue)s", in: root))?.items ?? []).filter { node in
        field("id", in: node)?.text.flatMap { NodeID($0.lowercased()) }.map(dropped.contains) != true
      }
      guard !kept.isEmpty else { throw Failure(description: "--drop: no \(role.rawValue) would remain") }
      return "\(role.rawValue)s.nodes=[\(kept.map(\.flowText).joined(separator: ", "))]"
    }
    func read(servers: Int, workers: Int) throws -> Topology {
      let bounds = ["servers.byzantine=\(servers)", "workers.byzantine=\(workers)"]
      return try TopologyDraft(yaml: text, file: path, overriding: lists + assignments + bounds, assuming: defaults)
        .topology
    }
    let wanted = (servers: topology.quorums.servers.byzantine, workers: topology.quorums.workers.byzantine)
    // Any other problem remains without attackers.
    let quorums = try ((try? read(servers: wanted.servers, workers: wanted.workers)) ?? read(servers: 0, workers: 0))
      .quorums
    let servers = (0...wanted.servers).last { (try? read(servers: $0, workers: 0)) != nil } ?? 0
    // Fewer than 3 f + 1 workers may be valid, but protect less than the run did.
    let maxWorkers = min(wanted.workers, (quorums.workers.count - 1) / 3)
    let workers = (0...maxWorkers).last { (try? read(servers: servers, workers: $0)) != nil } ?? 0
    if (servers, workers) == wanted { return try read(servers: servers, workers: workers) }
    let options = [("servers", servers, wanted.servers), ("workers", workers, wanted.workers)].filter { $1 < $2 }
    throw Failure(
      description:
        "--drop: the remaining \(quorums.servers.count) servers and \(quorums.workers.count) workers are too few "
        + "for \(options.map { "\($0.0).byzantine: \($0.2)" }.joined(separator: " and ")). Repair the site instead, or "
        + "tolerate fewer attackers: \(options.map { "--set \($0.0).byzantine=\($0.1)" }.joined(separator: " "))")
  }
}
