import ByzProtocol
import ByzText
import ByzTopology

/// `Topology.tolerance(of:)` in words.
extension TopologyReport {
  /// From so many on, the sites that endanger nothing share a line.
  private static let minSharingSites = 6

  /// How many nodes of each role may crash, and how many may lie.
  package var tolerance: String {
    let timing = topology.isSynchronous ? ["if honest messages arrive within quorum.delta_ms"] : []
    return
      (["tolerated nodes that attack or fail:", line(of: .server), line(of: .worker)] + absences + timing + drawbacks)
      .joined(separator: "\n  ")
  }

  /// How many workers may be late or down while the rule keeps 3 f_w + 1 inputs, and what waiting for all changes.
  private var absences: [String] {
    let workers = topology.quorums.workers
    if workers.awaitsAll {
      return [
        "quorum.workers is all, so attackers cannot have an honest worker left out of a step by delaying it",
        "in return, the slowest worker sets the pace, and one that is silent, leaves or is convicted stops the run",
      ]
    }
    let needed = 3 * workers.byzantine + 1
    guard topology.maxLiars(of: .worker) > 0, workers.quorum < needed else { return [] }
    let spare = "workers that may be late or down without reducing the protection: \(max(0, workers.count - needed))"
    let choice = "if quorum.workers were all, no late worker would reduce it, but any worker could stop the run"
    return topology.isSynchronous ? [spare] : [spare, choice]
  }

  /// What the agreed protocol lacks with so few servers.
  private var drawbacks: [String] {
    guard topology.protocolConfiguration.hasFewServers else { return [] }
    let servers = topology.quorums.servers
    let gathers =
      "with fewer than \(4 * servers.byzantine + 1) servers, each gather takes one more message, and waits for "
      + "links that are slower than quorum.delta_ms"
    let spare = "with fewer than \(servers.count + 1) servers, none is spare: to replace one, first add the new one"
    return [gathers] + (servers.count == topology.quorums.minRemainingServers ? [spare] : [])
  }

  private func line(of role: Role) -> String {
    let crashes = topology.maxCrashes(of: role)
    let liars = topology.maxLiars(of: role)
    let start = "\(role.rawValue)s: \(liars) of \(topology.quorums.group(of: role).count)"
    let reason = topology.obstacleToLiars(of: role).map { ", since \($0)" } ?? ""
    return crashes == liars ? start + reason : "\(start) may lie\(reason); \(crashes) may crash"
  }

  /// Which nodes and sites the run tolerates.
  var briefTolerance: String { [tolerance, siteList(isBrief: true)].compactMap(\.self).joined(separator: "\n\n") }

  /// For each site, whether it may lie, and whether it may crash; nil unless there are several.
  var sites: String? { siteList(isBrief: false) }

  private func siteList(isBrief: Bool) -> String? {
    let sites = topology.sites
    let unplaced = topology.quorums.nodeIDs.filter { topology.nodes[$0]?.resolvedSite == nil }
    let namesSite = topology.nodes.values.contains { $0.site != nil }
    guard sites.count > 1 || !unplaced.isEmpty && namesSite else { return nil }
    let critical = sites.filter { site in
      let tolerance = topology.tolerance(of: site.nodes)
      return !tolerance.mayCrash || !tolerance.mayLie
    }
    let safeCount = sites.count - critical.count
    var lines = sites.map(line)
    if isBrief, safeCount >= Self.minSharingSites {
      lines = critical.map(line) + ["each of \(safeCount) sites: tolerated if Byzantine; the run continues without it"]
    }
    if !unplaced.isEmpty {
      lines.append("not counted, since they have no site or host: \(shortList(unplaced.map(\.description)))")
    }
    if let serverHint { lines.append(serverHint) }
    return (["sites, each if all others are honest and running:"] + lines).joined(separator: "\n  ")
  }

  private func line(ofSite name: String, with nodes: [NodeID]) -> String {
    let counts = [Role.server, .worker].map { role in
      let count = nodes.count { $0.role == role }
      return "\(count) \(role.rawValue)\(count == 1 ? "" : "s")"
    }
    let tolerance = topology.tolerance(of: nodes)
    return "\(name.shown()): \(counts.joined(separator: " and ")); \(tolerance.mayLie ? "" : "NOT ")tolerated if "
      + "Byzantine; the run \(tolerance.mayCrash ? "continues" : "STALLS") without it"
  }

  /// The servers that would let any one site lie; nil if the present ones do, or if the sites are too few.
  package var serverHint: String? {
    let sites = topology.sites
    let isEnough = sites.allSatisfy { topology.tolerance(of: $0.nodes.filter { $0.role == .server }).mayLie }
    let advised = TopologyTemplate(hosts: sites.map(\.name), workers: 1)
    guard !isEnough, sites.count > 1, advised.byzantineServers > 0 else { return nil }
    return "hint: with \(advised.servers) servers, spread evenly, and servers.byzantine: \(advised.byzantineServers), "
      + "the servers of any one site may lie"
  }

  /// One line about all sites, such as `any one host may crash, and no host may lie`.
  package var toleranceOfHosts: String {
    let sites = topology.sites
    func subject(_ may: (Tolerance) -> Bool) -> String {
      let names = sites.filter { may(topology.tolerance(of: $0.nodes)) }.map { $0.name.shown() }
      if names.isEmpty { return "no host" }
      if names.count == sites.count { return "any one host" }
      return names.count == 1 ? "only \(names[0])" : "only one of \(shortList(names))"
    }
    let crashing = subject(\.mayCrash)
    let lying = subject(\.mayLie)
    return crashing == lying ? "\(crashing) may crash or lie" : "\(crashing) may crash, and \(lying) may lie"
  }
}
