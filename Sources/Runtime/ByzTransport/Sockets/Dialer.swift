import CZeroMQ

/// Connects a socket to a server: directly, to each address of its name in turn, or through a proxy.
///
/// libzmq retries one address by itself. This object gives it another one after an attempt has failed.
final class Dialer {
  /// The monitor's events that `nextEvent` needs.
  private static let events =
    ZMQ_EVENT_CONNECTED | ZMQ_EVENT_HANDSHAKE_SUCCEEDED | ZMQ_EVENT_DISCONNECTED | ZMQ_EVENT_CONNECT_RETRIED
    | ZMQ_EVENT_CONNECT_DELAYED
  /// The least time for each address. It limits the rate of attempts.
  private static let turn = Duration.milliseconds(250)

  let socket: ZeroMQSocket
  let monitor: SocketMonitor
  private let endpoint: Endpoint
  /// Nil unless the server's host is a name that this node resolves.
  private let addresses: HostAddresses?
  private let relay: ProxyRelay?
  /// The address that libzmq has; nil before the first attempt.
  private var current: String?
  private var dialedAt = ContinuousClock.now
  /// Failed attempts at `current`, or -1 while a connection works: its address gets another attempt when it ends.
  private var failures = 0
  private var isConnected = false
  /// When the present attempt sent its first packet.
  private var attemptedAt = ContinuousClock.now
  private var lastEvent: Int32?
  /// Why each of the last attempts got no connection, the newest last.
  private var outcomes: [Outcome] = []

  /// libzmq reports no error number, but only a refusal comes before the timeout.
  private enum Outcome { case noRoute, refusal, timeout }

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
    guard let target, let proxy = endpoint.proxy.flatMap({ Proxy($0) }) else {
      addresses = target.flatMap { $0.numericHost == nil ? HostAddresses(of: $0) : nil }
      relay = nil
      return
    }
    let relay = try ProxyRelay(to: target, through: proxy)
    addresses = nil
    self.relay = relay
    context.relays.append(relay)
    try socket.set(ZMQ_HANDSHAKE_IVL, to: Int32(ProxyRelay.timeout + 5) * 1_000)
  }

  /// Whether `update` may replace the address, which discards the messages that libzmq has queued.
  var mayChangeAddress: Bool { addresses != nil }

  /// Why attempts get no connection to the server's port; nil if they do, or none has ended.
  var failure: LinkCondition? {
    if let relay { return relay.failure }
    if let problem = addresses?.problem { return LinkCondition(.unresolved, "\(endpoint.address): \(problem)") }
    // Several attempts count: the addresses of a name may differ, and the kernel ends some attempts early.
    let isRefused = !endpoint.isTCP || outcomes.contains(.refusal) && !outcomes.contains(.timeout)
    return outcomes.isEmpty ? nil : LinkCondition(isRefused ? .refused : .silent, endpoint.address)
  }

  /// Records and returns the next event of the socket's monitor; nil if there is none.
  func nextEvent() throws -> (number: Int32, value: Int32)? {
    let event = try monitor.next()
    switch event?.number {
    case ZMQ_EVENT_CONNECT_DELAYED: attemptedAt = .now
    case ZMQ_EVENT_CONNECTED:
      isConnected = true
      outcomes = []
    case ZMQ_EVENT_HANDSHAKE_SUCCEEDED: failures = -1
    case ZMQ_EVENT_DISCONNECTED: isConnected = false
    case ZMQ_EVENT_CONNECT_RETRIED:
      if lastEvent != ZMQ_EVENT_DISCONNECTED {
        let isEarly = ContinuousClock.now - attemptedAt < .milliseconds(SocketLimits.connectMilliseconds) * 0.75
        let outcome: Outcome = lastEvent != ZMQ_EVENT_CONNECT_DELAYED ? .noRoute : isEarly ? .refusal : .timeout
        outcomes = outcomes.suffix(3) + [outcome]
      }
      failures += 1
      isConnected = false
    default: break
    }
    lastEvent = event?.number ?? lastEvent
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
    guard let addresses else { return socket.privatePeer?.address ?? relay?.address ?? endpoint.address }
    return addresses.next()?.url
  }

  private func dial(_ address: String) throws {
    if let current { try socket.disconnect(from: current) }
    try socket.connect(to: address)
    current = address
    isConnected = false
  }
}
