import ByzCrypto
import ByzProtocol
import ByzRunStore
import ByzTopology
import Foundation

/// The nodes of a run directory, on this host. They end with the launcher, even if it is killed.
package final class LocalNodes: NodeGroup {
  /// The topology, with an address for every server.
  package let topology: Topology
  private let nodes: [NodeID]
  private let processes: NodeProcesses
  private let sockets: SocketDirectory

  /// - Parameters:
  ///   - topology: servers without an address get one that only this user can connect to.
  ///   - executable: the program whose `node` command runs a node.
  package init(
    _ topology: Topology, in directory: RunDirectory, executable: String, keys: KeyDirectory? = nil, policy: StartPolicy
  ) throws {
    try directory.makeDirectories(for: topology)
    nodes = directory.ownNodes(in: topology)
    // The nodes of other sites may have kept running.
    if directory.site == nil { try directory.forgetGenerations(of: nodes) }
    sockets = try SocketDirectory()
    self.topology = topology.placing(sockets.addresses(for: topology))
    processes = NodeProcesses(
      in: directory, executable: executable, keys: keys?.path, code: topology.code().map(\.path), policy: policy)
    try directory.write(self.topology)
  }

  package var waker: @Sendable () -> Void { { [wake = processes.wake] in wake.signal() } }

  /// - Precondition: called on the main thread; nodes end with the thread that started them.
  package func start() throws { try processes.start(nodes) }

  package var exits: [NodeID: NodeExit] { processes.exits }

  package var transferring: Set<NodeID> { [] }

  package var unreachable: Set<NodeID> { [] }

  package var outages: [Outage] { [] }

  package func wait(milliseconds: Int) { processes.wait(milliseconds: milliseconds) }

  package func stop(immediately: Bool) {
    processes.stop(immediately: immediately)
    sockets.remove()
  }
}
