import ByzCrypto
import ByzProtocol
import CZeroMQ

/// Decides which peers may connect to a node.
///
/// libzmq asks it by ZAP (ZeroMQ RFC 27), after a peer has proved that it owns its key, or has sent a password as that
/// proof. libzmq then marks all messages of the connection with the key's owner, whatever sender they claim.
final class Authenticator {
  struct Rejection {
    enum Reason: String {
      case unknownKey
      /// The key belongs to a node that should not connect to this one.
      case unexpectedKey
      /// The key's owner connects too often, or sends nothing.
      case tooOften
    }

    let key: LinkKey
    /// Nil if no node of this run has the key, or the password is wrong.
    let owner: NodeID?
    let address: String
    let reason: Reason
  }

  let socket: ZeroMQSocket
  private let keys: LinkKeys
  private let peers: Set<NodeID>
  private var connectionRates: [NodeID: ConnectionRate] = [:]

  /// - Parameter peers: the nodes that may connect to this node's listener.
  init(admitting peers: Set<NodeID>, with keys: LinkKeys, in context: ZeroMQContext) throws {
    self.peers = peers
    self.keys = keys
    socket = try ZeroMQSocket(ZMQ_REP, in: context)
    try socket.set(ZMQ_LINGER, to: Int32(0))
    // libzmq looks for the authenticator at this address. Without it, all connections are admitted.
    try socket.bind(to: "inproc://zeromq.zap.01")
  }

  /// Answers libzmq's requests to admit connections. Calls `handle` for each rejected connection.
  func serve(at now: ContinuousClock.Instant, _ handle: (Rejection) throws -> Void) throws {
    while let frames = try socket.receive(atMost: 8)?.map({ Array($0.bytes) }) {
      // The frames are version, request ID, domain, address, routing ID, mechanism, key, and for PLAIN the password.
      guard frames.count >= 7, let key = LinkKey(bytes: frames[6]) else {
        try reply(frames.count > 1 ? frames[1] : [], to: nil, rejecting: .unknownKey)
        continue
      }
      let ownsKey = frames[5] == Array("CURVE".utf8) || frames.count == 8 && keys.secretKey.accepts(frames[7], of: key)
      let owner = ownsKey ? keys.owners[key] : nil
      let reason = rejectionReason(of: owner, at: ZAPDomain(rawValue: String(decoding: frames[2], as: UTF8.self)), now)
      try reply(frames[1], to: owner, rejecting: reason)
      if let reason {
        let address = String(decoding: frames[3], as: UTF8.self)
        try handle(Rejection(key: key, owner: owner, address: address, reason: reason))
      }
    }
  }

  func noteFirstMessage(from peer: NodeID) { connectionRates[peer]?.noteFirstMessage() }

  private func rejectionReason(
    of owner: NodeID?, at domain: ZAPDomain?, _ now: ContinuousClock.Instant
  ) -> Rejection.Reason? {
    guard let owner else { return .unknownKey }
    guard mayConnect(owner, to: domain) else { return .unexpectedKey }
    return connectionRates[owner, default: ConnectionRate()].admits(at: now) ? nil : .tooOften
  }

  private func mayConnect(_ peer: NodeID, to domain: ZAPDomain?) -> Bool {
    switch domain {
    case .links: peers.contains(peer)
    case .bus: peer.role == .worker
    case nil: false
    }
  }

  private func reply(_ request: [UInt8], to owner: NodeID?, rejecting reason: Rejection.Reason?) throws {
    let (code, text, name) =
      switch reason {
      case nil: ("200", "", owner?.description ?? "")
      // A temporary error: the peer retries.
      case .tooOften: ("300", "too often", "")
      case .unknownKey, .unexpectedKey: ("400", "no key of a peer", "")
      }
    try socket.send(frames: [Array("1.0".utf8), request] + [code, text, name].map { Array($0.utf8) } + [[]])
  }
}

/// Limits how often a peer connects to this node. An honest peer connects once, and again after a restart or a lost
/// link, and sends a message immediately.
///
/// This slows a memory leak: libzmq never delivers or frees the messages of a connection that claims another's routing
/// ID. The network can cut an honest peer's connections before their first message, too, so the wait is short.
struct ConnectionRate {
  private static let limit = (count: 30, within: Duration.seconds(10))
  /// Connections that deliver no message: so many at once, and then one after each pause.
  private static let silentLimit = (count: 8, pause: Duration.seconds(30))

  private var all: [ContinuousClock.Instant] = []
  /// When the pauses of all connections without a message will have passed, one after the other.
  private var forgivenAt: ContinuousClock.Instant?

  mutating func admits(at now: ContinuousClock.Instant) -> Bool {
    all.removeAll { now - $0 > Self.limit.within }
    let end = max(forgivenAt ?? now, now) + Self.silentLimit.pause
    guard all.count < Self.limit.count, end - now <= Self.silentLimit.pause * Self.silentLimit.count else {
      return false
    }
    all.append(now)
    forgivenAt = end
    return true
  }

  /// Call this for the first message of a connection, valid or not.
  mutating func noteFirstMessage() { forgivenAt = forgivenAt?.advanced(by: .zero - Self.silentLimit.pause) }
}

extension ReceivedFrame {
  /// The node that the authenticator found to own the connection's key; nil on links without keys.
  var authenticatedNode: NodeID? { property("User-Id").flatMap { NodeID($0) } }
}
