import ByzProtocol
import ByzSystem
import ByzTopology
import ByzTransport
import Testing

@testable import ByzReport

/// Four sites, of which the one with the index i runs server-i and worker-i.
@Suite struct LinkTableTests {
  private static let sites = ["alpha", "beta", "gamma", "delta"]
  private let topology: Topology

  init() throws {
    let servers = Self.sites.enumerated().map { "{id: server-\($0), host: \($1), address: 'tcp://\($1):443'}" }
    let workers = Self.sites.enumerated().map { "{id: worker-\($0), host: \($1)}" }
    let text = """
      model: {analytic: quadratic}
      security: none
      servers: {byzantine: 1, nodes: [\(servers.joined(separator: ", "))]}
      workers: {byzantine: 1, nodes: [\(workers.joined(separator: ", "))]}
      """
    topology = try Topology(yaml: text, file: "/sites.yaml")
  }

  /// - Parameters:
  ///   - lie: what the nodes of delta claim of all their links.
  ///   - failure: what a node sees when it dials the server of another site.
  private func table(at site: Int, lie: LinkState? = nil, _ failure: (NodeID, NodeID) -> LinkState?) throws -> LinkTable
  {
    func claim(_ node: NodeID, _ peer: NodeID) -> LinkState {
      if node.index == peer.index { return .connected }
      if peer.role == .server { return failure(node, peer) ?? .connected }
      return failure(peer, node).map { [.otherTerms, .otherVersion].contains($0) ? $0 : .absent } ?? .connected
    }
    var views: [NodeID: LinkView] = [:]
    for node in [NodeID.server(site), .worker(site)] {
      var view = LinkView()
      for peer in topology.quorums.peers(of: node) {
        let isUp = claim(node, peer).isUp || claim(peer, node).isUp
        view.own[peer] = LinkCondition(isUp ? .connected : claim(node, peer))
        for other in topology.quorums.peers(of: peer) where isUp {
          view.claims[peer, default: [:]][other] = (peer.index == 3 ? lie : nil) ?? claim(peer, other)
        }
      }
      views[node] = view
    }
    return try #require(LinkTable(views, in: topology))
  }

  private func blamed(_ table: LinkTable) -> Set<String> { Set(table.rows.flatMap(\.turn)) }

  @Test(arguments: [LinkState.refused, .silent, .unresolved], 0..<4)
  func allSitesNameAServerThatNoneReaches(state: LinkState, site: Int) throws {
    let table = try table(at: site) { $1 == .server(2) ? state : nil }
    #expect(blamed(table) == ["gamma"])
    let row = try #require(table.rows.first { $0.nodes.contains(.server(2)) })
    #expect(row.state == state)
    #expect(row.text.contains("according to alpha") == (site == 2))
  }

  @Test(arguments: [LinkState.otherTerms, .otherVersion], 0..<4)
  func theSiteThatDiffersHasToAct(state: LinkState, site: Int) throws {
    let table = try table(at: site) { $0.index == 1 || $1.index == 1 ? state : nil }
    #expect(blamed(table) == ["beta"])
    #expect(table.rows.contains { $0.state == state })
  }

  @Test(arguments: [LinkState.proxyLogin, .proxyForbids, .unresolved, .silent], 0..<4)
  func aSiteThatAloneCannotReachAServerHasToAct(state: LinkState, site: Int) throws {
    #expect(
      try blamed(table(at: site) { $0.index == 1 && $1 == .server(0) ? state : nil }) == (site < 2 ? ["beta"] : []))
  }

  @Test(arguments: 0..<4) func twoClosedPortsBlameNoWorker(site: Int) throws {
    #expect(try blamed(table(at: site) { $1.index >= 2 ? .refused : nil }) == ["gamma", "delta"])
  }

  @Test(arguments: LinkState.allCases) func aLiarBlamesNoHealthySite(lie: LinkState) throws {
    #expect(try blamed(table(at: 0, lie: lie) { _, _ in nil }) == [])
  }

  @Test func oneLiarCannotGiveThisSiteTheTurnForAbsentOnes() throws {
    let absent = [1, 2]
    let table = try table(at: 0, lie: .connected) {
      absent.contains($0.index) || absent.contains($1.index) ? .refused : nil
    }
    #expect(blamed(table) == ["beta", "gamma"])
  }

  @Test func changingClaimsNeitherHideTheTableNorFillALog() throws {
    let tables = try [LinkState.refused, .silent].map { state in try table(at: 0) { _, _ in state } }
    var announcer = LinkAnnouncer()
    let start = MonotonicTime.now.milliseconds
    let seconds = (0..<86_400).filter {
      announcer.news(in: tables[$0 % 2], at: MonotonicTime(milliseconds: start + 1000 * $0)) != nil
    }
    #expect(try #require(seconds.first) <= 10)
    #expect(seconds.count < 500)
  }

  /// The other sites may not have noticed yet that the host is off.
  @Test func claimsDoNotSayThatALostServerRuns() throws {
    let table = try table(at: 0) { $0.index == 0 && $1 == .server(2) ? .lost : nil }
    let row = try #require(table.rows.first { $0.nodes.contains(.server(2)) })
    #expect(row.text.hasPrefix("is no longer connected; it was recently connected, according to beta"))
  }
}
