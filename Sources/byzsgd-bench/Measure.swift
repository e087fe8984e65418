import ByzKeys
import ByzLaunch
import ByzRecord
import ByzSystem
import ByzTopology
import Foundation

/// Runs `topology` in real processes, returns its summary, and deletes its files.
///
/// - Parameters:
///   - links: the kind of links between nodes.
///   - attack: starts an attack on the run with its addresses, and returns the function that stops it.
/// - Throws: `Failure`, `Interrupted`, or errors of disk and sockets.
func measure(
  _ topology: Topology, over links: ModeReport.Links = .local, _ executable: String,
  attack: (Topology) -> () -> Void = { _ in {} }
) throws -> RunSummary {
  let addresses = try LocalAddresses()
  defer { addresses.remove() }
  let linked = try topology.linked(links, in: addresses)
  let stopAttack = attack(linked)
  defer { stopAttack() }
  let path = FileManager.default.temporaryDirectory.appending(path: "byzsgd-bench-\(UUID().uuidString)").path
  defer { try? FileManager.default.removeItem(atPath: path) }
  let directory = RunDirectory(path: path)
  let nodeGroup = try LocalNodes(
    linked, in: directory, executable: executable, keys: links == .protected ? addresses.keys : nil,
    policy: StartPolicy(restarts: false))
  let launcher = Launcher(
    nodeGroup.topology, directory: directory, nodeGroup: nodeGroup, display: Display(isQuiet: true))
  let summary = try launcher.run()
  switch summary.outcome {
  case .completed where summary.lost.isEmpty: return summary
  case .completed:
    throw Failure(description: "\(topology.name) lost \(summary.lost.joined(separator: ", ")): nothing was measured")
  case .interrupted: throw Interrupted()
  case .failed, .diverged, .left, .stopped:
    throw Failure(description: "\(topology.name) did not complete: \(summary.reasons.joined(separator: "; "))")
  }
}

extension Topology {
  /// This run with links of the kind `links`. If they are protected, `addresses` gets the secret keys.
  fileprivate func linked(_ links: ModeReport.Links, in addresses: LocalAddresses) throws -> Topology {
    guard links != .local else { return self }
    var nodes = nodes
    for node in quorums.nodeIDs {
      if node.role == .server { nodes[node]?.address = try addresses.next(.tcp) }
      if links == .protected { nodes[node]?.publicKey = try addresses.keys.makeSecretKey(of: "\(node)").publicKey }
    }
    return placing(nodes, security: links == .protected ? .curve : .none)
  }
}
