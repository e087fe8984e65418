import ByzCrypto
import ByzProtocol

/// A node's links to its peers. The sockets are in this process (`Transport`) or in another one (`RemoteLinks`).
package protocol Links: AnyObject {
  /// Ends a wait in `poll` from any thread.
  var waker: Waker { get }

  /// Sends `message` to `receivers`. Never blocks: a message that a peer does not accept yet is queued.
  ///
  /// - Parameters:
  ///   - message: the message to send.
  ///   - signed: the author's signed statement, if the message forwards another node's vector.
  ///   - receivers: the peers to send to.
  func send(_ message: Message, _ signed: SignedStatement?, to receivers: [NodeID]) throws

  /// Sends and accepts the messages of `generation` from now on.
  func enter(generation: Int)

  /// Waits for events, and passes them to `handle`.
  ///
  /// - Parameters:
  ///   - milliseconds: the longest wait; nil for no limit.
  ///   - handle: called for each event before this function returns.
  func poll(atMost milliseconds: Int?, _ handle: LinkHandler) throws

  /// Counts a dropped message; `peer` is nil if the sender is unknown.
  func countDropped(from peer: NodeID?, _ reason: String)

  /// The traffic so far, and the peers that sent no valid message for `time`.
  func report(silentFor time: Duration) throws -> LinkReport

  /// CPU seconds of the separate process with the sockets, as last reported.
  var linkCPUSeconds: Double { get }
}

/// Called for each event of the links.
package typealias LinkHandler = (LinkEvent) throws -> Void

/// An event of the links.
package enum LinkEvent: Sendable {
  /// An event for the node's machine: a valid message, or one that another Byzantine node published.
  case event(Event)
  /// A change of a link.
  case status(LinkStatus)
}

/// A change of a link.
package enum LinkStatus: Codable, Sendable {
  /// A peer is connected again.
  case reconnected(NodeID)
  /// A peer's topology has another digest, `theirs`. Reported once for each peer; nil stands for nodes outside the run.
  case differingTopology(of: NodeID?, theirs: [UInt8])
  /// A peer uses the version `theirs` of the wire format. `name` is its node, or its address on links without keys.
  /// Reported once for each peer, and for a limited number of addresses.
  case differingVersion(name: String, theirs: UInt16)
  /// A connection was rejected because of its key, which belongs to a node that does not connect to this one, or to no
  /// node (nil). Reported once for each key and address, up to a limit.
  case rejected(LinkKey, of: NodeID?, address: String)
  /// What a site's node knows about the links has changed. Reported at most once a second.
  case view(LinkView)
  /// The process with the sockets was replaced.
  case restarted(reason: String)
  /// That process could not make a file for a vector.
  case storeFailed(reason: String)
}

/// The state of a node's links.
package struct LinkReport: Codable, Sendable {
  package struct SilentPeer: Codable, Sendable {
    package let peer: NodeID
    package let condition: LinkCondition
  }

  package var counters = TrafficCounters()
  package var silentPeers: [SilentPeer] = []
  /// The peers that should connect to this server, and never have.
  package var unconnectedPeers: [NodeID] = []
  /// Whether messages to connected peers are under way, which closing the links could lose.
  package var isSending = false
  /// The CPU time of the separate process with the sockets, if there is one.
  package var cpuSeconds = 0.0
}
