import CZeroMQ

/// Connects a socket to a server: directly, to each address of its name in turn, or through a proxy.
///
/// libzmq retries one address by itself. This object gives it another one after an attempt has failed.
final class Dialer {
  /// The monitor's events that `nextEvent` needs.
  private static let events =
    ZMQ_EVENT_CONNECTED | ZMQ_EVENT_HANDSHAKE_SUCCEEDED | ZMQ_EVENT_DISCONNECTED | ZMQ_EVENT_CONNECT_RETRIED
  /// The least time for each address. It limits the rate of attempts.
  private static let turn = Duration.milliseconds(250)

  let socket: ZeroMQSocket
  let monitor: SocketMonitor
  private let endpoint: Endpoint
  /// Nil unless the server's host is a name that this node resolves.
  private let addresses: HostAddresses?
  private let relay: SocksRelay?
  /// The address that libzmq has; nil before the first attempt.
  private var current: String?
  private var dialedAt = ContinuousClock.now
  /// Failed attempts at `current`, or -1 while a connection works: its address gets another attempt when it ends.
  private var failures = 0
  private var isConnected = false

  /// - Parameters:
  ///   - name: that of the socket's monitor.
  ///   - events: further events for the caller of `nextEvent`.
  init(_ socket: ZeroMQSocket, named name: String, to endpoint: Endpoint, in context: ZeroMQContext, events: Int32 = 0)
    throws
  {
    self.socket = socket
    monitor = try SocketMonitor(of: socket, named: name, in: context, events: Self.events | events)
    self.endpoint = endpoint
    let target = HostAndPort(endpoint.address)
    guard let target, let proxy = endpoint.proxy.flatMap({ HostAndPort($0, scheme: "socks5") }) else {
      addresses = target.flatMap { $0.numericHost == nil ? HostAddresses(of: $0) : nil }
      relay = nil
      return
    }
    let relay = try SocksRelay(to: target, through: proxy)
    addresses = nil
    self.relay = relay
    context.relays.append(relay)
    try socket.set(ZMQ_HANDSHAKE_IVL, to: Int32(SocksRelay.timeout + 5) * 1_000)
  }

  /// Whether `update` may replace the address, which discards the messages that libzmq has queued.
  var mayChangeAddress: Bool { addresses != nil }

  /// Why the server's address cannot be tried, if the resolver or the proxy is the reason.
  var problem: String? {
    if let problem = addresses?.problem { return "has no known IP address: \(problem)" }
    return relay?.problem.map { "is behind the proxy \(endpoint.proxy ?? ""), which \($0)" }
  }

  /// Records and returns the next event of the socket's monitor; nil if there is none.
  func nextEvent() throws -> (number: Int32, value: Int32)? {
    let event = try monitor.next()
    switch event?.number {
    case ZMQ_EVENT_CONNECTED: isConnected = true
    case ZMQ_EVENT_HANDSHAKE_SUCCEEDED: failures = -1
    case ZMQ_EVENT_DISCONNECTED: isConnected = false
    case ZMQ_EVENT_CONNECT_RETRIED:
      failures += 1
      isConnected = false
    default: break
    }
    return event
  }

  /// Makes the first attempt, or turns to the next address if it is time.
  func update(at now: ContinuousClock.Instant) throws {
    guard current == nil || (mayChangeAddress && failures > 0 && !isConnected && now - dialedAt >= Self.turn) else {
      return
    }
    guard let next = nextAddress() else { return }
    if next != current { try dial(next) }
    failures = 0
    dialedAt = now
  }

  /// Closes the connection, discards the messages that libzmq has queued, and connects again.
  func redial() throws {
    if let next = nextAddress() { try dial(next) }
    failures = 0
    dialedAt = .now
  }

  private func nextAddress() -> String? {
    guard let addresses else { return relay?.address ?? endpoint.address }
    return addresses.next()?.url
  }

  private func dial(_ address: String) throws {
    if let current { try socket.disconnect(from: current) }
    try socket.connect(to: address)
    current = address
    isConnected = false
  }
}
