import ByzCrypto
import ByzLaunch
import ByzProtocol
import ByzRunStore
import ByzSites
import ByzSystem
import ByzText
import ByzTopology

/// How a launcher reaches its hosts, and which keys their nodes get. The help of `launch` explains each property.
package struct HostRequest {
  package var keys: String?
  package var reach = RemoteShellSettings(ssh: nil, program: nil)
  package var detach = false
  package var dryRun = false
  package var port: UInt16?
  package var hostCount: Int?
  package var script = false

  package init() {}

  func keyDirectory(for path: String) -> KeyDirectory {
    KeyDirectory(path: RunDirectory.absolute(keys ?? KeyDirectory.beside(topology: path).path))
  }

  /// The nodes' secret keys; none if links are not protected.
  ///
  /// - Parameter directory: nil for `keyDirectory(for:)`.
  /// - Throws: `UsageFailure` that names all missing and wrong keys.
  func readKeys(of topology: Topology, at path: String, in directory: KeyDirectory? = nil) throws -> [NodeID: SecretKey]
  {
    guard topology.security == .curve else {
      try require(
        keys == nil,
        "--keys: the links of \(path) are not protected by keys; add keys with \(executableName) keys, or omit --keys"
      )
      return [:]
    }
    let directory = directory ?? keyDirectory(for: path)
    try require(
      !directory.isOfSite,
      "\(directory.path) has the keys of one site, which are only for the terms that it has accepted; start its nodes "
        + "with \(executableName) accept --launch or \(executableName) node")
    var found: [NodeID: SecretKey] = [:]
    var problems: [String] = []
    for node in topology.quorums.nodeIDs {
      do { found[node] = try directory.key(of: node, in: topology, at: path) } catch { problems.append("\(error)") }
    }
    try require(problems.isEmpty, problems.joined(separator: "\n"))
    return found
  }
}
