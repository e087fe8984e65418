import ByzProtocol
import CProcess
import Glibc

/// Closes the TCP connections of a socket that could make this node use too much memory.
///
/// libzmq bounds frames, handshakes and sometimes (`SocketLimits`) queued messages, but neither the frames of an
/// unfinished message nor the number of connections. So this closes connections
/// - with an unfinished message that is larger than any valid one;
/// - with messages at a higher rate than any node needs;
/// - of a peer that has newer ones, or more undelivered bytes than an honest peer has in flight. A restarted node
///   connects again while its old connection still seems open;
/// - without a known peer, if they are silent for long, or too many, or use too much memory together.
///
/// The number of received bytes is known only for TCP.
struct Connections {
  enum Violation: String {
    case endlessMessage, flood, silent, tooManyUnknown, tooManyOfOne
  }

  struct Connection {
    let serial: Int
    /// When the connection was opened, or last seen to receive bytes. Its first message may take minutes to arrive.
    var lastActivityAt: ContinuousClock.Instant
    var receivedBytes: Int64 = 0
    /// The peer's IP address; nil if the connection ended before it was read.
    let address: String?
    let port: Int32
    var peer: NodeID?
    /// The routing ID, if the peer has dialed this node.
    var route: [UInt8]?
    /// Whether the authenticator has admitted the connection. Only its first message tells for which peer.
    var isAuthenticated = false
    /// Bytes delivered as messages, including protocol overhead; at most `receivedBytes`.
    var consumedBytes: UInt64 = 0
    /// Since the last check.
    var messages = 0
    /// At how many checks in a row it held more than a message, and had delivered none.
    var stuckChecks = 0
    /// Whether the other end answers, but has no room for more bytes.
    var isBackedUp = false

    /// The undelivered bytes that libzmq held at the last check; 0 if unknown.
    var heldBytes: UInt64 { UInt64(receivedBytes) - min(consumedBytes, UInt64(receivedBytes)) }
  }

  static let maxUnknown = 256
  static let maxPerPeer = 3
  static let timeout = Duration.seconds(10)
  /// The most messages of a connection in each `checkInterval`. The fastest runs need a tenth.
  static let maxMessages = 2_000
  /// How many routing IDs of a peer are remembered. `ConnectionRate` admits so many connections in 20 s.
  private static let maxRoutes = 60
  /// Four times what a peer sends in a CURVE handshake.
  private static let maxHandshakeBytes: Int64 = 2_400
  /// A CURVE server writes a greeting of 64 bytes and a WELCOME of 170 to anyone. Then it writes an ERROR of 12 bytes,
  /// or, if the authenticator admits the key, a READY of 67 (ZeroMQ RFC 26). libzmq has no event that names the
  /// descriptor of an admitted connection.
  private static let maxBytesToOutsider: Int64 = 64 + 170 + 32

  /// The most connections without a known peer: before authentication, and again after it. In large runs, all peers
  /// connect together at the start.
  private let unknownLimit: Int
  /// The most bytes of one unfinished message, with the handshake and libzmq's buffer.
  private let maxUnfinishedBytes: UInt64
  /// The most undelivered bytes of all connections of a peer.
  private let maxHeldBytes: UInt64
  /// The most undelivered bytes of all connections without a known peer.
  private let maxHeldBytesOfUnknown: UInt64
  private let isProtected: Bool
  /// The time between two checks.
  let interval: Duration
  private var limiter = HandshakeLimiter()
  /// The routing IDs of each peer's last connections, open or not.
  private var routes: [NodeID: [[UInt8]]] = [:]
  private var connections: [Int32: Connection] = [:]
  private var opened = 0
  private var checked: ContinuousClock.Instant?

  /// - Parameters:
  ///   - limits: the limits of the socket.
  ///   - peerCount: how many peers may connect.
  ///   - address: that of the socket; nil stands for TCP.
  init(under limits: SocketLimits, from peerCount: Int, at address: String? = nil) {
    interval = address?.hasPrefix("ipc:///") == true ? Self.localCheckInterval : Self.checkInterval
    unknownLimit = max(Self.maxUnknown, 2 * peerCount)
    let message = UInt64(limits.maxFrameBytes) + 1024
    maxUnfinishedBytes = message + 65_536
    // Twice what an honest peer has in flight: libzmq's thread receives bytes that this one has not counted yet.
    maxHeldBytes = 2 * UInt64(limits.queuedMessages + 2) * message + 65_536
    maxHeldBytesOfUnknown = UInt64(peerCount) * (UInt64(limits.firstVectors) * message + 65_536)
    isProtected = limits.isProtected
  }

  mutating func opened(_ descriptor: Int32, of peer: NodeID? = nil, at now: ContinuousClock.Instant) {
    opened += 1
    let (address, port) = peerAddress(of: descriptor)
    connections[descriptor] = Connection(serial: opened, lastActivityAt: now, address: address, port: port, peer: peer)
  }

  /// Returns the connection if its peer never became known, and it was not closed by `check`.
  mutating func closed(_ descriptor: Int32) -> Connection? {
    connections.removeValue(forKey: descriptor).flatMap { $0.peer == nil ? $0 : nil }
  }

  /// libzmq sends no event for a connection that ends because its socket disconnects.
  mutating func forgetAll() { connections = [:] }

  func isConnected(to peer: NodeID) -> Bool { connections.values.contains { $0.peer == peer } }

  /// Whether an earlier message over `route` has come from this open connection.
  func knows(_ route: [UInt8], on descriptor: Int32) -> Bool { connections[descriptor]?.route == route }

  /// When a connection was last opened or received bytes; nil if none is open, or the kernel does not count bytes.
  var lastActivityAt: ContinuousClock.Instant? {
    connections.values.filter { $0.receivedBytes > 0 }.map(\.lastActivityAt).max()
  }

  /// Whether a part of a long message of `peer` has arrived since `start`.
  func isReceiving(from peer: NodeID, since start: ContinuousClock.Instant) -> Bool {
    connections.values.contains {
      $0.peer == peer && $0.lastActivityAt >= start && $0.heldBytes > UInt64(Self.maxHandshakeBytes)
    }
  }

  /// Whether `peer` is connected, and messages to it wait in `queue` or in the kernel.
  ///
  /// libzmq's own queue lies between the two. It cannot be seen, but on a slow link it keeps the kernel's full.
  func isSending(to peer: NodeID, from queue: SendQueue?) -> Bool {
    connections.contains { descriptor, connection in
      connection.peer == peer && (queue?.isIdle == false || byz_has_unacknowledged_bytes(descriptor))
    }
  }

  /// Counts a message, whose sender is nil if it is not known.
  ///
  /// - Parameter route: the routing ID, if the peer has dialed this node.
  /// - Returns: whether the message is the first of its sender over `route`.
  mutating func received(_ frames: [ReceivedFrame], from peer: NodeID?, over route: [UInt8]? = nil) -> Bool {
    guard let descriptor = frames.first?.descriptor else { return false }
    let bytes = frames.reduce(0) { $0 + bytesOnWire($1.bytes.count) }
    return received(bytes: bytes, on: descriptor, from: peer, over: route)
  }

  mutating func received(bytes: UInt64, on descriptor: Int32, from peer: NodeID?, over route: [UInt8]?) -> Bool {
    var isFirst = false
    if let peer, let route, connections[descriptor]?.route != route {
      // Messages outlive their connection, and another peer's connection may have the descriptor by now.
      guard routes[peer]?.contains(route) != true else { return false }
      routes[peer] = routes[peer, default: []].suffix(Self.maxRoutes - 1) + [route]
      connections[descriptor]?.peer = peer
      connections[descriptor]?.route = route
      if let address = connections[descriptor]?.address { limiter.note(peer, at: address) }
      isFirst = true
    }
    connections[descriptor]?.consumedBytes += bytes
    connections[descriptor]?.messages += 1
    return isFirst
  }

  private func bytesOnWire(_ count: Int) -> UInt64 {
    // CURVE adds a command name, a nonce, flags and an authenticator.
    let body = count + (isProtected ? 33 : 0)
    return UInt64(body + (body > 255 ? 9 : 2))
  }

  /// Closes and returns the connections that violate a limit. Does nothing if the last check was recent.
  ///
  /// Between two calls, the caller must read `messagesPerTurn` messages of the socket, if so many wait.
  mutating func check(at now: ContinuousClock.Instant) -> [(peer: NodeID?, address: String?, violation: Violation)] {
    guard isCheckDue(at: now) else { return [] }
    checked = now
    for descriptor in Array(connections.keys) { measure(descriptor, at: now) }
    var violations = violationsOfSingles(at: now)
    let rest = connections.filter { violations[$0.key] == nil }.sorted { $0.value.serial > $1.value.serial }
    for (peer, owned) in Dictionary(grouping: rest, by: \.value.peer) {
      violations.merge(peer == nil ? violationsOfUnknown(owned) : violationsOfPeer(owned)) { first, _ in first }
    }
    for descriptor in Array(connections.keys) { connections[descriptor]?.messages = 0 }
    return violations.map { descriptor, violation in
      let connection = connections.removeValue(forKey: descriptor)
      // libzmq notices the shutdown and closes the descriptor. If it already has, another file may have the number.
      if peerAddress(of: descriptor) == (connection?.address, connection?.port ?? 0) {
        shutdown(descriptor, Int32(SHUT_RDWR))
      }
      return (connection?.peer, connection?.address, violation)
    }
  }

  func isCheckDue(at now: ContinuousClock.Instant) -> Bool { checked.map { now - $0 >= interval } ?? true }

  /// An unfinished message wakes no thread of ours, and grows by this much of the link's bandwidth between two checks.
  /// So they cannot be rarer while a run waits.
  static let checkInterval = Duration.milliseconds(50)
  /// Strangers cannot reach a socket in the file system, and the kernel does not count its bytes.
  static let localCheckInterval = Duration.seconds(1)
  static let messagesPerTurn = 16
}

// MARK: - Limits

extension Connections {
  /// Connections with their descriptors, the newest first.
  private typealias Entries = [(key: Int32, value: Connection)]

  private func violationsOfSingles(at now: ContinuousClock.Instant) -> [Int32: Violation] {
    // libzmq delivers the messages of all connections in turn. So by then, a complete one would have been read.
    let maxStuckChecks = 3 + 2 * connections.values.count { !isInHandshake($0) } / Self.messagesPerTurn
    let maxMessages = Self.maxMessages * Int(interval / Self.checkInterval)
    return connections.compactMapValues { connection in
      if connection.messages > maxMessages { return .flood }
      if connection.heldBytes > maxHeldBytes || connection.stuckChecks > maxStuckChecks { return .endlessMessage }
      if isInHandshake(connection), connection.receivedBytes > Self.maxHandshakeBytes { return .endlessMessage }
      return connection.peer == nil && now - connection.lastActivityAt > Self.timeout ? .silent : nil
    }
  }

  private func violationsOfPeer(_ owned: Entries) -> [Int32: Violation] {
    let surplus = owned.dropFirst(Self.maxPerPeer).map(\.key) + exceeding(maxHeldBytes, of: owned)
    return Dictionary(surplus.map { ($0, .tooManyOfOne) }) { first, _ in first }
  }

  /// Outsiders compete only with connections that are not authenticated yet. Among the others the oldest lose, since
  /// `ConnectionRate` lets no attacker open new ones at will.
  private func violationsOfUnknown(_ unknown: Entries) -> [Int32: Violation] {
    let strangers = unknown.filter { !$0.value.isAuthenticated }.map {
      HandshakeLimiter.Member(descriptor: $0.key, address: $0.value.address, hasSent: $0.value.receivedBytes > 0)
    }
    var generator = SystemRandomNumberGenerator()
    var surplus = limiter.surplus(of: strangers, over: unknownLimit, using: &generator)
    surplus += unknown.filter(\.value.isAuthenticated).dropFirst(unknownLimit).map(\.key)
    let senders = unknown.filter { !isInHandshake($0.value) }
    let modestFirst =
      senders.filter { !holdsMoreThanAMessage($0.value) } + senders.filter { holdsMoreThanAMessage($0.value) }
    surplus += exceeding(maxHeldBytesOfUnknown, of: modestFirst)
    return Dictionary(surplus.map { ($0, .tooManyUnknown) }) { first, _ in first }
  }

  /// The connections whose undelivered bytes do not fit into `limit`, if earlier ones have precedence.
  private func exceeding(_ limit: UInt64, of entries: Entries) -> [Int32] {
    var room = limit
    return entries.compactMap { descriptor, connection in
      guard connection.heldBytes <= room else { return descriptor }
      room -= connection.heldBytes
      return nil
    }
  }

  private func isInHandshake(_ connection: Connection) -> Bool {
    isProtected && connection.peer == nil && !connection.isAuthenticated
  }

  private func holdsMoreThanAMessage(_ connection: Connection) -> Bool { connection.heldBytes > maxUnfinishedBytes }
}

// MARK: - The kernel's view

extension Connections {
  private mutating func measure(_ descriptor: Int32, at now: ContinuousClock.Instant) {
    guard var connection = connections[descriptor] else { return }
    let receivedBytes = byz_bytes_read(descriptor)
    guard receivedBytes >= 0 else { return }
    if receivedBytes > connection.receivedBytes { connection.lastActivityAt = now }
    connection.receivedBytes = receivedBytes
    connection.consumedBytes = min(connection.consumedBytes, UInt64(receivedBytes))
    // Measured second: a peer sends more than a handshake only after this is true.
    if isInHandshake(connection) {
      connection.isAuthenticated = byz_bytes_written(descriptor) > Self.maxBytesToOutsider
    }
    let isStuck = connection.messages == 0 && holdsMoreThanAMessage(connection)
    connection.stuckChecks = isStuck ? connection.stuckChecks + 1 : 0
    connections[descriptor] = connection
    adaptTimeout(of: descriptor)
  }

  /// Gives a connection two minutes while the other end has no room.
  ///
  /// Linux applies the timeout for acknowledgements to a closed window, too. A forwarder in front of a slow link closes
  /// its window for seconds, and a large vector would never get through.
  private mutating func adaptTimeout(of descriptor: Int32) {
    var info = tcp_info()
    var length = socklen_t(MemoryLayout<tcp_info>.size)
    guard getsockopt(descriptor, Int32(IPPROTO_TCP), TCP_INFO, &info, &length) == 0 else { return }
    let isBackedUp = info.tcpi_backoff > 0 && info.tcpi_unacked == 0
    guard isBackedUp != connections[descriptor]?.isBackedUp else { return }
    connections[descriptor]?.isBackedUp = isBackedUp
    var milliseconds = isBackedUp ? 120_000 : SocketLimits.unacknowledgedMilliseconds
    setsockopt(descriptor, Int32(IPPROTO_TCP), TCP_USER_TIMEOUT, &milliseconds, 4)
  }

  /// Nil and 0 for a local socket.
  private func peerAddress(of descriptor: Int32) -> (String?, Int32) {
    var text = [CChar](repeating: 0, count: 64)
    let port = byz_peer_address(descriptor, &text, text.count)
    guard port >= 0 else { return (nil, 0) }
    let address = String(decoding: text.prefix { $0 != 0 }.map { UInt8(bitPattern: $0) }, as: UTF8.self)
    return (TrafficCounters.withoutMapping(address), port)
  }
}
