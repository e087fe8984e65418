import ByzHistory
import ByzCrypto
import ByzLaunch
import ByzRunStore
import ByzSystem
import ByzTopology
import Foundation

/// The links between nodes.
enum LinkKind: String {
  case local = "on one host"
  case tcp = "over TCP"
  case protected = "over TCP, protected"
}

/// Runs `topology` in real processes, returns its summary, and deletes its files.
///
/// - Parameters:
///   - links: the kind of links between nodes.
///   - attack: starts an attack on the run with its addresses, and returns the function that stops it.
/// - Throws: `Failure`, `Interrupted`, or errors of disk and sockets.
func measure(
  _ topology: Topology, over links: LinkKind = .local, _ executable: String,
  attack: (Topology) -> () -> Void = { _ in {} }
) throws -> RunSummary {
  let addresses = LocalAddresses()
  defer { addresses.remove() }
  let linked = try addresses.link(topology, by: links)
  let stopAttack = attack(linked)
  defer { stopAttack() }
  let path = FileManager.default.temporaryDirectory.appending(path: "byzsgd-bench-\(UUID().uuidString)").path
  defer { try? FileManager.default.removeItem(atPath: path) }
  let directory = RunDirectory(path: path)
  let nodeGroup = try LocalNodes(
    linked, in: directory, executable: executable, keys: linked.security == .curve ? addresses.keys : nil,
    policy: StartPolicy(restarts: false))
  let launcher = Launcher(
    nodeGroup.topology, directory: directory, nodeGroup: nodeGroup, display: Display(isQuiet: true))
  let summary = try launcher.run()
  switch summary.outcome {
  case .completed where summary.lost.isEmpty: return summary
  case .completed:
    throw Failure(description: "\(topology.name) lost \(summary.lost.joined(separator: ", ")): nothing was measured")
  case .interrupted: throw Interrupted()
  case .failed, .diverged, .uncertified, .left, .stopped:
    throw Failure(description: "\(topology.name) did not complete: \(summary.reasons.joined(separator: "; "))")
  }
}

extension LocalAddresses {
  /// `topology` with links of the kind `links`. If they are protected or nodes sign, `keys` gets the secret keys.
  fileprivate func link(_ topology: Topology, by links: LinkKind) throws -> Topology {
    let hasKeys = links == .protected || topology.areVectorsSigned
    var nodes = topology.nodes
    for node in topology.quorums.nodeIDs {
      if node.role == .server, links != .local { nodes[node]?.address = try next() }
      if hasKeys { nodes[node]?.publicKey = try keys.makeSecretKey(of: "\(node)").publicKey }
    }
    return topology.placing(nodes, security: hasKeys ? .curve : .none)
  }
}

extension Topology {
  /// This run on one host, without faults, after `change`.
  func varied(name: String, _ change: (inout Topology) -> Void = { _ in }) -> Topology {
    onOneHost.with {
      $0.name = name
      $0.faults = [:]
      $0.security = .none
      change(&$0)
    }
  }
}
