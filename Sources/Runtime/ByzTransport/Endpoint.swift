import ByzProtocol

/// A server's address, the address at which it listens, and the way to it.
package struct Endpoint: Hashable, Sendable {
  /// The address that peers connect to, such as `tcp://192.0.2.10:7000`.
  package let address: String
  /// What the server binds, if that is not `address`, such as `tcp://*:7000`.
  package let bind: String?
  /// The proxy through which this node connects to a TCP address, such as `socks5://localhost:1080`.
  package let proxy: String?

  package init(address: String, bind: String? = nil, proxy: String? = nil) {
    self.address = address
    self.bind = bind
    self.proxy = proxy
  }

  /// Whether other hosts may have to reach the server.
  package var isTCP: Bool { address.hasPrefix("tcp://") }

  /// The endpoint for a node on the server's own host; nil if the server listens at the name of an interface.
  package var onOwnHost: Endpoint? {
    guard let bind, let listening = HostAndPort(bind) else { return Endpoint(address: bind ?? address) }
    if listening.host == "*" { return Endpoint(address: "tcp://127.0.0.1:\(listening.port)") }
    return listening.numericHost == nil ? nil : Endpoint(address: bind)
  }
}

/// Which of its two links to each other server a server last used in one direction.
///
/// `InFlight` assumes that messages to a peer take one link. So a change of the link counts as a reconnection, at the
/// sender and at the receiver.
struct LinkChoices {
  private var wasDialed: [NodeID: Bool] = [:]

  /// Returns whether the last message to or from `peer` took the other link.
  mutating func note(_ peer: NodeID, overDialedLink isDialed: Bool) -> Bool {
    wasDialed.updateValue(isDialed, forKey: peer) == !isDialed
  }
}
