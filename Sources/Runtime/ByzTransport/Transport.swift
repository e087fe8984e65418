// ByzTransport carries the protocol's messages between real nodes, over ZeroMQ. A node uses it through `Links`.
// `Transport` implements that with sockets in this process. `RemoteLinks` keeps the sockets in another process, so that
// the node survives if libzmq aborts. `Codec` turns messages into the bytes of `WireFormat`, and back. Large vectors
// travel in `Pieces`.
//
// Any peer may be hostile. The sender that a message names is checked against its link, and invalid messages are
// counted and dropped. The memory for each peer is bounded, whatever it sends. Lost links are reopened, but messages
// can be lost with them.

import ByzCrypto
import ByzNumerics
import ByzProtocol
import Glibc

/// A node's links to its peers over libzmq.
///
/// Servers listen. Workers connect to all servers, and each server to those with lower numbers. Over TCP, a server also
/// connects to those with higher numbers that do not connect to it, so two servers have a link if either can reach the
/// other. A site's server always does, which tests their ports. Lost links are reopened. Except for `waker`, only one
/// thread may use this object.
///
/// Memory is bounded for each peer, whatever it sends: libzmq queues a few messages in each direction, a `SendQueue`
/// keeps the newest R vectors of each kind, an `Assembly` one unfinished vector, and `Connections` closes
/// connections that exceed their bounds.
package final class Transport: Links {
  package let waker: Waker
  package internal(set) var counters = TrafficCounters()

  var codec: Codec
  var assemblies: [Inlet: Assembly] = [:]
  let listener: Listener?
  let dialed: [DialedLink]
  let bus: BusSockets
  let authenticator: Authenticator?
  /// Socket and monitor of each dialed link, those of the listener, the bus subscriptions, and the authenticator.
  let sockets: [ZeroMQSocket]
  /// Those of `sockets`, then the waker's.
  let descriptors: [pollfd]
  /// The shortest time between two checks of any socket's connections.
  let checkMilliseconds: Int
  /// The nodes that may connect to this one.
  let admitted: Set<NodeID>
  var accepted: AcceptedLinks
  var sending = LinkChoices()
  var receiving = LinkChoices()
  /// Nil if this node accepts no TCP connections.
  var nextHeartbeat: ContinuousClock.Instant?
  var session: Session
  var reportedTopologies: Set<NodeID?> = []
  var versions = PeerVersions()
  /// The peers whose last message had other terms or another version.
  var mismatches: [NodeID: LinkCondition] = [:]
  var exchange = ClaimExchange()
  let isTest: Bool
  var reportedRejections: Set<String> = []
  var lastReceived: [NodeID: ContinuousClock.Instant] = [:]

  static let maxReportedRejections = 32

  /// Opens the links of `codec.node`.
  ///
  /// - Parameters:
  ///   - codec: the run's message format, for this node.
  ///   - endpoints: the endpoints of all servers.
  ///   - keys: the keys that protect the links; nil if links are not protected.
  ///   - adversaryBus: the node's part on the channel between Byzantine nodes.
  ///   - isHonest: whether the node has no fault. A faulty node may resend vectors that are in flight.
  ///   - host: settings of a process that only runs links (`LinkHost`); nil in the node's own process.
  ///   - isTest: whether no node runs, and the links only exchange claims.
  /// - Throws: `LinkFailure`, which names the address that cannot be bound or connected to.
  package init(
    _ codec: Codec, endpoints: [NodeID: Endpoint], keys: LinkKeys? = nil, bus adversaryBus: AdversaryBus = .none,
    isHonest: Bool = true, host: HostedLinks? = nil, isTest: Bool = false
  ) throws {
    self.codec = codec
    self.isTest = isTest
    waker = try Waker()
    let context = try ZeroMQContext(linkCount: 2 * endpoints.count)
    let window = codec.usesPieces ? Pieces.window : 0
    let limits = SocketLimits(
      maxFrameBytes: codec.maxFrameBytes, queuedMessages: codec.maxBurst + window, isProtected: keys != nil,
      hasUnboundedReceiveQueue: host != nil, firstVectors: max(2, window))
    let isOnTCP = endpoints[codec.node]?.isTCP == true
    nextHeartbeat = isOnTCP ? .now + DialedLink.heartbeat : nil
    let mutual = endpoints.filter { isOnTCP && $0.value.isTCP && $0.key != codec.node }
    let admitted = Set(codec.connectingPeers).union(mutual.keys)
    self.admitted = admitted
    authenticator = try keys.map { try Authenticator(admitting: admitted, with: $0, in: context) }
    listener = try endpoints[codec.node].map {
      try Listener(on: $0, in: context, keys: keys, limits: limits, peerCount: admitted.count)
    }
    dialed = try endpoints.filter { $0.key < codec.node || mutual[$0.key] != nil }.sorted { $0.key < $1.key }
      .map { peer, endpoint in
        let hello = try isTest ? nil : OutgoingMessage(header: codec.hello)
        let link = try DialedLink(
          to: peer, at: endpoint, hello: hello, in: context, keys: keys, limits: limits,
          isRestart: host?.isRestart == true, handlingTime: codec.handlingTime)
        if peer < codec.node || codec.hasTerms { try link.open() }
        return link
      }
    let intervals = dialed.map(\.connections.interval) + [listener?.connections.interval].compactMap(\.self)
    checkMilliseconds = Int(intervals.reduce(Connections.localCheckInterval, min) / .milliseconds(1))
    let signer = codec.areVectorsSigned ? keys.map { KeySigner($0, run: codec.topologyDigest) } : nil
    session = Session(of: codec.node, in: codec.configuration, signingBy: signer, isHonest: isHonest)
    accepted = AcceptedLinks(knowing: host?.isRestart == true ? Array(admitted) : [])
    // The queues have room for the momentums of two steps.
    let pieces = codec.usesPieces ? 4 * codec.dimension / Pieces.length + 1 : 1
    let busLimits = SocketLimits(
      maxFrameBytes: codec.maxFrameBytes, queuedMessages: 2 * codec.configuration.quorums.workers.count * pieces,
      isProtected: keys != nil)
    bus = try BusSockets(adversaryBus, in: context, keys: keys, limits: busLimits, usesPieces: codec.usesPieces)
    sockets =
      dialed.flatMap { [$0.socket, $0.dialer.monitor.socket] }
      + (listener.map { [$0.socket, $0.monitor.socket] } ?? [])
      + bus.subscriptions.map(\.socket) + (authenticator.map { [$0.socket] } ?? [])
    descriptors = (sockets.map(\.descriptor) + [waker.readEnd]).map {
      pollfd(fd: $0, events: Int16(POLLIN), revents: 0)
    }
  }

  package func countDropped(from peer: NodeID?, _ reason: String) {
    counters.countDropped(from: peer, reason)
  }
}

// MARK: - Status

extension Transport {
  package var linkCPUSeconds: Double { 0 }

  package func report(silentFor time: Duration) -> LinkReport {
    let start = ContinuousClock.now - time
    let others = listener == nil ? [] : codec.connectingPeers
    let silent = (dialed.map(\.peer).filter { $0 < codec.node } + others).filter { isSilent($0, since: start) }
    return LinkReport(
      counters: counters, silentPeers: silent.map { LinkReport.SilentPeer(peer: $0, condition: condition(of: $0)) },
      unconnectedPeers: others.filter { !accepted.hasEverConnected($0) }, isSending: isSending)
  }

  private var isSending: Bool {
    dialed.contains { $0.problem == nil && $0.connections.isSending(to: $0.peer, from: $0.queue) }
      || admitted.contains { listener?.connections.isSending(to: $0, from: accepted.queues[$0]) == true }
  }

  func isSilent(_ peer: NodeID, since start: ContinuousClock.Instant) -> Bool {
    let connections = dialed.map(\.connections) + [listener?.connections].compactMap(\.self)
    return (lastReceived[peer].map { $0 < start } ?? true)
      && !connections.contains { $0.isReceiving(from: peer, since: start) }
  }
}
