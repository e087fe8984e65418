import ByzProtocol
import CZeroMQ

/// A link to a peer that this node dials. It has its own socket, so that ZeroMQ reports when this peer accepts
/// messages.
final class DialedLink {
  /// How often a server sends its hello over each TCP connection that it has accepted.
  ///
  /// The kernel's heartbeats reach only the next forwarder, which may keep a connection open after it has lost the
  /// server.
  static let heartbeat = Duration.seconds(5)
  /// A TCP connection that delivers no byte for so long, and for `Codec.handlingTime`, is replaced.
  static let maxSilence = Duration.seconds(30)

  let peer: NodeID
  let socket: ZeroMQSocket
  let address: String
  /// Nil while the link works.
  private(set) var problem: LinkState? = .absent
  private var connectedAt = ContinuousClock.now
  /// A peer that cannot make a handshake closes the connection within this time. A server that still loads its program
  /// lets the handshake time out, which takes longer.
  private static let maxRefusalTime = Duration.seconds(4)
  var connections: Connections
  /// Whether the link has begun to connect.
  private(set) var isOpen = false
  private let hello: OutgoingMessage?
  let dialer: Dialer
  var queue = SendQueue()
  private let maxSilence: Duration
  private var wasConnected: Bool
  /// Whether the connection ended, and libzmq has not announced that it will reconnect.
  private var isAbandoned = false
  /// Whether messages wait in `queue` until the next handshake. They then follow the hello, and are not lost with an
  /// address that does not answer.
  private var isHolding: Bool
  private var checkedAt = ContinuousClock.now
  /// When this process last continued after a pause, in which it could receive nothing.
  private var awakeSince = ContinuousClock.now

  /// - Parameters:
  ///   - hello: the first message of each connection. It names this node, so that the peer can send first. A test
  ///     of the links has none.
  ///   - isRestart: whether an earlier process of this node had this link.
  ///   - handlingTime: how long the server's links may be busy with a vector.
  init(
    to peer: NodeID, at endpoint: Endpoint, hello: OutgoingMessage?, in context: ZeroMQContext,
    keys: LinkKeys?, limits: SocketLimits, isRestart: Bool, handlingTime: Duration = .zero
  ) throws {
    self.peer = peer
    wasConnected = isRestart
    maxSilence = Self.maxSilence + handlingTime
    self.hello = hello
    address = endpoint.address
    connections = Connections(under: limits, from: 1, at: address)
    socket = try ZeroMQSocket(ZMQ_DEALER, in: context, under: limits)
    try keys?.protect(socket, dialing: peer, at: endpoint)
    dialer = try Dialer(socket, named: "\(peer)", to: endpoint, in: context, events: ZMQ_EVENT_HANDSHAKE_FAILED_AUTH)
    isHolding = dialer.mayChangeAddress
  }

  /// Begins to connect.
  func open() throws {
    isOpen = true
    try dialer.update(at: .now)
  }

  /// Why the link does not work; nil if it does.
  var failure: LinkCondition? { problem.map { dialer.failure ?? LinkCondition($0, address) } }

  var hasUnsentMessages: Bool { !isHolding && queue.isReady }

  func send(_ message: OutgoingMessage, in slot: Message.Slot, atMost maxCount: Int) throws {
    queue.put(message, in: slot, atMost: maxCount)
    try flush()
  }

  func flush() throws {
    if !isHolding { try queue.flush { [socket] in try socket.send($0) != .full } }
  }

  /// libzmq reconnects lost links, except after a protocol error, for example if another program had the peer's address
  /// for a while. Then the next message to the peer reconnects, which limits the rate of attempts.
  func redialIfAbandoned() throws {
    if isAbandoned { try redial() }
  }

  private func redial() throws {
    // The messages that libzmq had queued are lost, so the next connection counts as a reconnection.
    isAbandoned = false
    wasConnected = true
    isHolding = true
    connections.forgetAll()
    try dialer.redial()
  }

  /// Turns to the next address if an attempt has failed, and replaces a connection without heartbeats.
  func check(at now: ContinuousClock.Instant) throws {
    if now - checkedAt > Self.heartbeat { awakeSince = now }
    checkedAt = now
    if problem != nil {
      if isOpen { try dialer.update(at: now) }
    } else if address.hasPrefix("tcp://"), now - max(awakeSince, connections.lastActivityAt ?? now) > maxSilence {
      problem = .mute
      try redial()
    }
  }

  /// Reads libzmq's events. Returns whether a lost link works again.
  func updateStatus(at now: ContinuousClock.Instant) throws -> Bool {
    var reconnected = false
    while let event = try dialer.nextEvent() {
      switch event.number {
      case ZMQ_EVENT_CONNECTED:
        isAbandoned = false
        connectedAt = now
        if problem != .keyRejected && problem != .wrongKey { problem = .unanswered }
        connections.opened(event.value, of: peer, at: now)
        enlargeBuffers(of: event.value, at: address)
      case ZMQ_EVENT_HANDSHAKE_SUCCEEDED:
        reconnected = wasConnected
        if reconnected { queue.reconnect() }
        wasConnected = true
        isAbandoned = false
        isHolding = false
        problem = nil
        // The hello names this node to the peer. If the queue is full, the messages in it do so.
        if let hello { _ = try socket.send(hello) }
      case ZMQ_EVENT_HANDSHAKE_FAILED_AUTH:
        problem = .keyRejected
      case ZMQ_EVENT_DISCONNECTED:
        _ = connections.closed(event.value)
        // A long vector before the next hello would delay the server's heartbeats.
        isAbandoned = true
        isHolding = true
        if problem == .unanswered || problem == .wrongKey {
          problem = now - connectedAt < Self.maxRefusalTime ? .wrongKey : .unanswered
        }
        problem = problem ?? .lost
      case ZMQ_EVENT_CONNECT_DELAYED: break
      default:
        // A connection may have opened just before the dialer left its address.
        connections.forgetAll()
        isAbandoned = false
        problem = problem ?? .lost
      }
    }
    return reconnected
  }
}

/// The connections to this node, and the peer of each.
///
/// On protected links, the authenticator identifies the peer. Otherwise, the first valid message of a connection names
/// it for good, and anyone who can connect can claim any name. A restarted node connects again while its old connection
/// still seems open. Messages to it use the connection that it last sent on.
struct AcceptedLinks {
  private var peers: [[UInt8]: NodeID] = [:]
  /// The routing IDs of each peer's connections, the last used first.
  private var routes: [NodeID: [[UInt8]]] = [:]
  private var known: Set<NodeID>
  var queues: [NodeID: SendQueue] = [:]

  init(knowing peers: [NodeID]) { known = Set(peers) }

  func peer(over route: [UInt8]) -> NodeID? { peers[route] }
  func route(to peer: NodeID) -> [UInt8]? { routes[peer]?.first }
  func hasEverConnected(_ peer: NodeID) -> Bool { known.contains(peer) }
  /// The routing IDs of all connections.
  var allRoutes: [[UInt8]] { Array(peers.keys) }

  /// Returns whether the connection `route` is new, and `peer` had another one before.
  mutating func bind(_ route: [UInt8], to peer: NodeID) -> Bool {
    let isNew = peers.updateValue(peer, forKey: route) != peer
    var others = (routes[peer] ?? []).filter { $0 != route }
    while others.count >= Connections.maxPerPeer { peers[others.removeLast()] = nil }
    routes[peer] = [route] + others
    queues[peer]?.reconnect()
    return isNew && !known.insert(peer).inserted
  }

  mutating func removeRoute(to peer: NodeID) {
    guard let route = routes[peer]?.first else { return }
    peers[route] = nil
    routes[peer]?.removeFirst()
  }
}
