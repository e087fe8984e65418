import ByzCrypto
import ByzLaunch
import ByzNode
import ByzProtocol
import ByzReport
import ByzSystem
import ByzText
import ByzTopology
import ByzTransport
import Foundation

/// `launch --test-links`: the links of a site's nodes, without the nodes.
extension RunLaunch {
  /// How long a test continues once its links are up. Peers look once a second, and pass on what they have seen.
  private static let stay = Duration.seconds(6)

  /// Shows the `LinkTable` until this host's links are up, or `limit` has passed. Returns the exit status.
  func testLinks(for limit: Duration) throws -> Int32 {
    let (topology, links) = try checkingUsage(openTestLinks)
    let display = Display(isQuiet: options.terminal.quiet)
    let interruption = Interruption()
    defer { interruption.cancel() }
    var views: [NodeID: LinkView] = [:]
    var announcer = LinkAnnouncer()
    var table: LinkTable?
    let start = ContinuousClock.now
    var upSince: ContinuousClock.Instant?
    while !interruption.isRaised, .now < upSince.map({ $0 + Self.stay }) ?? start + limit {
      for (node, transport) in links {
        try transport.poll(atMost: 10) { event in
          guard case .status(.view(let view)) = event else { return }
          views[node] = view
          if views.count == links.count { table = LinkTable(views, in: topology) }
        }
      }
      guard let table else { continue }
      upSince = table.holdUp == nil ? upSince ?? .now : nil
      let head = "testing the links for up to \(limit.components.seconds) s"
      display.show(progress: head) { table.view(headedBy: head, in: $0) }
      if !display.isTerminal, !display.isQuiet, upSince == nil, let text = announcer.news(in: table) { note(text) }
    }
    display.finish()
    guard let table else { return ExitStatus.failed }
    let lines = table.lines() + [table.holdUp ?? "all links of this host are up, with the same terms", ""]
    try StandardOutput.write(options.terminal.json ? JSON.text(of: table) : Data(lines.joined(separator: "\n").utf8))
    return table.holdUp == nil ? ExitStatus.completed : ExitStatus.failed
  }

  private func openTestLinks() throws -> (Topology, [(NodeID, Transport)]) {
    try checkOwnKeys()
    let (topology, consent) = try options.code.read(
      topologyPath, overriding: options.assignments, faults: options.overrides.faults)
    let nodes = try topology.nodes(ofSite: site)
    let terms = try unwrap(admission().terms(of: topology, for: nodes, by: consent), Self.missingTerms)
    // A second listener would take a socket file from a running server.
    try require(
      topology.endpoints.values.allSatisfy { ($0.bind ?? $0.address).hasPrefix("tcp://") },
      "--test-links needs TCP addresses")
    let keys = try admission().keys()
    for node in nodes {
      try require(!keys.isInUse(by: node), "\(node) is running; \(executableName) status shows its links")
    }
    let links = try nodes.map { node in
      (node, try Transport(of: node, in: topology, keys.secretKey(of: "\(node)"), terms: terms.hash, isTest: true))
    }
    return (topology, links)
  }
}
