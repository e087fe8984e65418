import CZeroMQ
import Glibc

/// The socket that peers connect to.
final class Listener {
  let socket: ZeroMQSocket
  var connections: Connections
  private let address: String
  let monitor: SocketMonitor
  /// Open connections that the authenticator rejected, by address.
  private var rejected: [String: Int] = [:]

  private static let events = ZMQ_EVENT_ACCEPTED | ZMQ_EVENT_DISCONNECTED

  init(on endpoint: Endpoint, in context: ZeroMQContext, keys: LinkKeys?, limits: SocketLimits, peerCount: Int) throws {
    address = endpoint.bind ?? endpoint.address
    connections = Connections(under: limits, from: peerCount, at: address)
    // libzmq aborts the process if a peer claims the routing ID that it assigns next. It counts IDs from an unseeded
    // `rand`, whose later values show in the times of reconnections. So the IDs have their own seed.
    srand(.random(in: .min ... .max))
    socket = try ZeroMQSocket(ZMQ_ROUTER, in: context, under: limits)
    srand(.random(in: .min ... .max))
    try keys?.protect(socket, listeningAt: endpoint, as: .links)
    // Otherwise libzmq silently drops what it cannot send.
    try socket.set(ZMQ_ROUTER_MANDATORY, to: Int32(1))
    monitor = try SocketMonitor(of: socket, named: "listener", in: context, events: Self.events)
    try socket.bind(to: address)
  }

  func noteRejection(of address: String) {
    // Connections that this node closes leave their entries in `rejected`. This bounds their number.
    if rejected.count >= Connections.maxUnknown { rejected = [:] }
    rejected[address, default: 0] += 1
  }

  /// Calls `failed` with the address, if known, of each connection that ended before its peer was known.
  func updateConnections(at now: ContinuousClock.Instant, _ failed: (String?) -> Void) throws {
    while let event = try monitor.next() {
      switch event.number {
      case ZMQ_EVENT_ACCEPTED:
        connections.opened(event.value, at: now)
        enlargeBuffers(of: event.value, at: address)
      case ZMQ_EVENT_DISCONNECTED:
        if let stranger = connections.closed(event.value), !wasRejected(stranger) { failed(stranger.address) }
      default:
        break
      }
    }
  }

  private func wasRejected(_ stranger: Connections.Connection) -> Bool {
    guard let address = stranger.address, let count = rejected[address] else { return false }
    rejected[address] = count > 1 ? count - 1 : nil
    return true
  }
}
