import ByzProtocol
import CZeroMQ

/// A node's role on the channel over which Byzantine servers send honest workers' momentums to Byzantine workers.
package enum AdversaryBus: Sendable {
  case none
  /// A Byzantine server that publishes the momentums at this address.
  case publishing(at: String)
  /// A Byzantine worker that subscribes to the servers at these addresses, through its proxy if it has one.
  case subscribing(to: [NodeID: String], proxy: String? = nil)
}

/// The sockets of an `AdversaryBus`. Messages on it are not authenticated, and slow subscribers miss some.
struct BusSockets {
  private var publisher: ZeroMQSocket?
  private(set) var subscriptions: [Dialer] = []

  init(_ bus: AdversaryBus, in context: ZeroMQContext, keys: LinkKeys?, limits: SocketLimits, usesPieces: Bool) throws {
    switch bus {
    case .none:
      break
    case .publishing(let address):
      let socket = try ZeroMQSocket(ZMQ_PUB, in: context, under: limits)
      try keys?.protect(socket, listeningAt: Endpoint(address: address), as: .bus)
      try socket.set(ZMQ_LINGER, to: Int32(0))
      try Self.bind(socket, to: address)
      publisher = socket
    case .subscribing(let addresses, let proxy):
      subscriptions = try addresses.sorted { $0.key < $1.key }.map { server, address in
        let socket = try ZeroMQSocket(ZMQ_SUB, in: context, under: limits)
        let endpoint = Endpoint(address: address, proxy: proxy)
        try keys?.protect(socket, dialing: server, at: endpoint)
        // Pieces wait at the publisher, which has their vectors anyway.
        if usesPieces { try socket.set(ZMQ_RCVHWM, to: Int32(Pieces.window)) }
        try socket.subscribeToAll()
        return try Dialer(socket, named: "bus-\(server)", to: endpoint, in: context)
      }
      try check(at: .now)
    }
  }

  /// Turns to a server's next address if an attempt has failed.
  func check(at now: ContinuousClock.Instant) throws {
    for dialer in subscriptions {
      while try dialer.nextEvent() != nil {}
      try dialer.update(at: now)
    }
  }

  /// Listens at `address`, or on every interface if this host does not have the address, for example behind a proxy.
  private static func bind(_ socket: ZeroMQSocket, to address: String) throws {
    do {
      try socket.bind(to: address)
    } catch {
      guard address.hasPrefix("tcp://"), let port = address.split(separator: ":").last else { throw error }
      try socket.bind(to: "tcp://*:\(port)")
    }
  }

  func publish(_ message: OutgoingMessage) throws {
    for offset in stride(from: 0, to: message.divided?.bytes.count ?? 1, by: Pieces.length) {
      _ = try publisher?.send(message.piece(at: offset, sequence: 0))
    }
  }
}
