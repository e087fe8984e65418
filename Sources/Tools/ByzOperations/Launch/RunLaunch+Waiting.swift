import ByzSites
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

/// Before a site's nodes start, their launcher tests their links. These tests sign nothing, and run no program.
extension RunLaunch {
  struct Wait {
    let condition: StartCondition
    /// Nil to wait for ever.
    let limit: Duration?
  }

  /// How long the test continues once all sites are there. Peers look once a second, and pass on what they have seen.
  private static let stay = Duration.milliseconds(2_500)

  /// Shows the `LinkTable` until the nodes may start.
  ///
  /// - Returns: nil if they may, and otherwise the exit status.
  func waitForSites(_ wait: Wait, in topology: Topology, terms: Terms, keys: KeyDirectory) throws -> Int32? {
    let links = try topology.nodes(ofSite: site).map { node in
      try require(!keys.isInUse(by: node), "\(node) is running; stop it first")
      let key = try keys.secretKey(of: "\(node)")
      return (node, try Transport(of: node, in: topology, key, terms: terms.hash, isTest: true))
    }
    let display = Display(isQuiet: options.terminal.quiet)
    let interruption = Interruption()
    defer { interruption.cancel() }
    var views: [NodeID: LinkView] = [:]
    var announcer = LinkAnnouncer()
    var table: LinkTable?
    var missing: [String] = []
    let end = wait.limit.map { ContinuousClock.now + $0 }
    var completeSince: ContinuousClock.Instant?
    while !interruption.isRaised, completeSince != nil || end.map({ .now < $0 }) ?? true {
      for (node, transport) in links {
        try transport.poll(atMost: 10) { event in
          guard case .status(.view(let view)) = event else { return }
          views[node] = view
          guard views.count == links.count else { return }
          table = LinkTable(views, in: topology)
          missing = wait.condition.missing(in: views)
        }
      }
      guard let table else { continue }
      completeSince = missing.isEmpty ? completeSince ?? .now : nil
      if let completeSince, .now > completeSince + Self.stay {
        display.finish()
        return nil
      }
      let head = missing.isEmpty ? "starting" : "waiting for \(shortList(missing)) to connect with the same terms"
      display.show(progress: head) { table.view(headedBy: head, in: $0) }
      if !display.isTerminal, !display.isQuiet, !missing.isEmpty, let text = announcer.news(in: table) { note(text) }
    }
    display.finish()
    if let table {
      let lines = table.lines() + [table.holdUp, "no node has started; --without SITE starts without a site\n"]
      let text = lines.compactMap(\.self).joined(separator: "\n")
      try StandardOutput.write(options.terminal.json ? JSON.text(of: table) : Data(text.utf8))
    }
    return interruption.isRaised ? ExitStatus.interrupted : ExitStatus.failed
  }
}
