import ByzHistory
import ByzProtocol
import ByzRunStore
import ByzSystem
import ByzText
import ByzTopology
import ByzTransport

/// The links of a site's host, by site: connected with the same terms, or the cause and whose turn it is to act.
///
/// What the host's own nodes see comes first. Partners' claims fill the gaps, always with the names of their sites, and
/// show at which end a link fails: a server that most other sites reach is not to blame. No node acts on this table.
package struct LinkTable: Encodable, Equatable {
  struct Row: Encodable, Equatable {
    let site: String
    var nodes: [NodeID]
    /// Nil if it is unknown.
    let state: LinkState?
    let text: String
    /// The sites of which one has to act; empty if nothing is known to be wrong.
    let turn: [String]
  }

  private(set) var rows: [Row] = []
  /// The sites with which this host lacks a link.
  let missingSites: [String]
  private let ownSite: String

  /// - Parameter views: those of the host's nodes.
  package init?(_ views: [NodeID: LinkView], in topology: Topology) {
    guard let first = views.keys.min() else { return nil }
    let evidence = Evidence(views: views, topology: topology, ownSite: topology.site(of: first))
    ownSite = evidence.ownSite
    missingSites = topology.sites.filter { $0.nodes.contains { evidence.failure(of: $0) != nil } }.map(\.name)
    for row in topology.sites.flatMap(\.nodes).map(evidence.row) {
      if let last = rows.last, (last.site, last.text, last.turn) == (row.site, row.text, row.turn) {
        rows[rows.count - 1].nodes += row.nodes
      } else {
        rows.append(row)
      }
    }
  }

  /// The table of the nodes that run; nil if none is a site's.
  init?(of run: RunHistory, _ diagnosis: Diagnosis) {
    let running = diagnosis.statuses.filter { run.nodes[$0] != nil && !$1.period.state.hasEnded }
    self.init(running.compactMapValues { run.directory.readLinks(of: $0.period.node) }, in: run.topology)
  }

  /// Nil if all links of this host are up.
  package var holdUp: String? {
    let turn = Set(rows.flatMap(\.turn)).sorted().map(name)
    return missingSites.isEmpty ? nil : "links are missing; whose turn: \(shortList(turn))"
  }

  /// Whether this host's own proxy is a cause.
  var hasLocalCause: Bool { rows.contains { $0.state?.isLocal == true } }

  private func name(of site: String) -> String { site == ownSite ? "you" : site.shown() }

  /// The lines for a terminal. If not all rows fit, those without a problem are left out.
  package func view(headedBy head: String, in size: Display.Size) -> [String] {
    var table = self
    if lines(width: size.columns).count >= size.rows { table.rows.removeAll(where: \.turn.isEmpty) }
    return ([head] + table.lines(width: size.columns)).prefix(size.rows).map { String($0.prefix(size.columns)) }
  }

  package func lines(width: Int = 79) -> [String] {
    let cells = rows.map { [$0.site.shown(), nodeRanges($0.nodes), $0.turn.map(name).joined(separator: " or ")] }
    let starts = TextTable([["site", "nodes", "turn"]] + cells).lines
    let indentation = 2 + (starts.map(\.count).max() ?? 0)
    let lines = zip(starts, ["link"] + rows.map(\.text)).map {
      $1.wrapped(to: width, after: $0.padded(to: indentation))
    }
    let caveat = "This finds mistakes, but not forged keys: only the call on the fingerprint does."
    return (lines + [caveat.wrapped(to: width, after: "  ")]).flatMap { $0.split(separator: "\n").map(String.init) }
  }
}

/// What a host knows about the links to each node.
private struct Evidence {
  let views: [NodeID: LinkView]
  let topology: Topology
  let ownSite: String

  /// So many claims alone never decide whose turn it is. Fewer suffice if they confirm what this host sees.
  private var liars: Int { topology.quorums.servers.byzantine }

  /// Why one of the host's nodes has no link with `node`.
  func failure(of node: NodeID) -> LinkCondition? {
    let all = views.sorted { $0.key > $1.key }.compactMap { $0.value.own[node] }.filter { $0.state != .connected }
    // A wrong key also changes the terms.
    return all.first { $0.state == .keyRejected } ?? all.first
  }

  /// What other hosts say about `node`. Each site has one voice, which is that of its best link.
  private func claims(about node: NodeID) -> [String: LinkState] {
    let all = views.values.flatMap(\.claims).filter { views[$0.key] == nil }.sorted { $0.key < $1.key }
    // No site vouches for itself. Its nodes may reach each other even if its port is closed.
    let remote = all.filter { topology.site(of: $0.key) != topology.site(of: node) }
    let states = remote.compactMap { peer, states in states[node].map { (topology.site(of: peer), $0) } }
    let claims = Dictionary(states.filter { !$0.1.isLocal }) { $0.isUp ? $0 : $1 }
    // A server with a closed port misses all workers, which says nothing about them.
    let isRunning = views[node] != nil || claims.values.contains(where: \.isUp)
    return claims.filter { !isRunning || ![.absent, .lost].contains($1) }
  }

  /// How many more sites say that they reach `node` than that they do not.
  private func support(of node: NodeID) -> Int { claims(about: node).values.reduce(0) { $0 + ($1.isUp ? 1 : -1) } }

  func row(of node: NodeID) -> LinkTable.Row {
    let site = topology.site(of: node)
    let claims = claims(about: node)
    func row(_ state: LinkState?, _ text: String, turn: [String] = []) -> LinkTable.Row {
      LinkTable.Row(site: site, nodes: [node], state: state, text: text.sanitized, turn: turn)
    }
    func according(to isIncluded: (LinkState) -> Bool) -> String {
      "according to \(shortList(claims.filter { isIncluded($1) }.keys.sorted()))"
    }
    if let failure = failure(of: node) {
      let turn = site == ownSite ? [site] : turn(for: node, after: failure.state)
      var text = failure.text
      if failure.state == .absent, node.role == .worker { text += " to your server; only its own host sees why" }
      if !failure.state.isUp, claims.values.contains(.connected) {
        text += "; it was recently connected, \(according { $0 == .connected })"
      }
      return row(failure.state, text, turn: turn)
    }
    let isOwn = views[node] != nil
    if !isOwn, views.values.contains(where: { $0.own[node] != nil }) {
      return row(.connected, "connected with the same terms")
    }
    // Only partners can tell whether the own port is open, and only servers have links with workers.
    let states = LinkState.allCases.filter { claims.values.contains($0) && $0.isUp == (support(of: node) >= 0) }
    let state = states.max { one, other in claims.count { $1 == one } < claims.count { $1 == other } }
    if isOwn, state?.isUp != false { return row(.connected, "on this host") }
    guard let state else { return row(nil, "unknown: no connected server reports on it") }
    let doubted = support(of: node) < -liars ? [] : claims.filter { !$1.isUp }.keys.sorted()
    return row(state, "\(state.text), \(according { $0 == state })", turn: state == .connected ? [] : [site] + doubted)
  }

  private func turn(for node: NodeID, after state: LinkState) -> [String] {
    let site = topology.site(of: node)
    if state.isLocal { return [ownSite] }
    if state == .testing || support(of: node) < 0 { return [site] }
    if node.role == .worker, !state.isMismatch {
      // Its own network keeps it from this server, unless other sites fail here, too.
      let ownSupport = views.keys.filter { $0.role == .server }.map(support).min() ?? 0
      if ownSupport < -liars { return [ownSite] }
      let isSiteDown = topology.nodes.keys.contains {
        topology.site(of: $0) == site && failure(of: $0)?.state == .refused
      }
      if ownSupport > 0 || isSiteDown { return [site] }
    } else if support(of: node) > liars {
      return [ownSite]
    }
    let differing = topology.sites.count { $0.nodes.contains { failure(of: $0)?.state.isMismatch == true } }
    if state.isMismatch, 2 * differing > topology.sites.count { return [ownSite] }
    return state == .refused ? [site] : [ownSite, site]
  }
}

extension Topology {
  fileprivate func site(of node: NodeID) -> String { nodes[node]?.resolvedSite ?? "" }
}

/// Decides when a changed table is worth printing. Claims lag behind, so a table must first settle.
package struct LinkAnnouncer {
  private var latest: (table: LinkTable, since: MonotonicTime)?
  package private(set) var shown: LinkTable?
  private var upToDateAt = MonotonicTime.now
  private var count = 0

  private static let settlingMilliseconds = 2_500
  /// A partner whose claims keep changing can neither hide the table, nor fill a log: later tables wait longer.
  private static let maxDelayMilliseconds = 8_000
  private static let promptTables = 20

  package init() {}

  /// The text of `table` if it is due.
  package mutating func news(in table: LinkTable, onlyOfOwnLinks: Bool = false, at now: MonotonicTime = .now) -> String?
  {
    if table != latest?.table { latest = (table, now) }
    if onlyOfOwnLinks ? table.missingSites == shown?.missingSites ?? [] : table == shown { upToDateAt = now }
    let delay = now.milliseconds - upToDateAt.milliseconds - 1000 * max(0, count - Self.promptTables)
    let hasSettled = now.milliseconds - (latest?.since ?? now).milliseconds >= Self.settlingMilliseconds
    guard delay >= (hasSettled ? Self.settlingMilliseconds : Self.maxDelayMilliseconds) else { return nil }
    shown = table
    upToDateAt = now
    count += 1
    return table.lines().joined(separator: "\n")
  }
}
