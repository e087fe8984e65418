import ByzProtocol
import ByzRunStore
import Foundation

/// A run's nodes, on this host or on others.
package protocol NodeGroup: AnyObject {
  func start() throws

  /// How nodes ended. Running nodes are missing.
  var exits: [NodeID: NodeExit] { get }

  /// Nodes whose host is sending checkpoints or older files, which may delay their exits.
  var transferring: Set<NodeID> { get }

  /// Nodes whose host the launcher tries to reach again. They may have ended meanwhile.
  var unreachable: Set<NodeID> { get }

  /// When the launcher did not see hosts.
  var outages: [Outage] { get }

  /// Waits for an event, at most `milliseconds`.
  func wait(milliseconds: Int)

  /// Ends `wait` early, from any thread.
  var waker: @Sendable () -> Void { get }

  /// Ends all nodes and waits for them.
  ///
  /// - Parameter immediately: whether to kill them before they save their state.
  func stop(immediately: Bool)
}
