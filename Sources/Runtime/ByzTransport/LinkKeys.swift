import ByzCrypto
import ByzProtocol
import CZeroMQ

/// The keys that protect a node's links.
///
/// Both ends are authenticated (CurveZMQ, ZeroMQ RFC 26): peers that dial a server accept only its public key, and a
/// server admits only the owners of these keys (`Authenticator`).
///
/// The exception is a `PrivateSocket`, whose directory authenticates the server. There a node logs in by PLAIN (RFC
/// 24), with its public key as its name. Each link has its own password, so a server cannot pose as its peers.
package struct LinkKeys: Sendable {
  let secretKey: SecretKey
  let publicKeys: [NodeID: PublicKey]
  let owners: [LinkKey: NodeID]

  /// - Parameters:
  ///   - secretKey: the node's own key.
  ///   - publicKeys: the keys of all nodes, no two of them equal.
  package init(secretKey: SecretKey, publicKeys: [NodeID: PublicKey]) {
    self.secretKey = secretKey
    self.publicKeys = publicKeys
    owners = Dictionary(publicKeys.map { ($1.linkKey, $0) }) { first, _ in first }
  }

  func protect(_ socket: ZeroMQSocket, listeningAt endpoint: Endpoint, as domain: ZAPDomain) throws {
    try socket.set(ZMQ_ZAP_DOMAIN, to: Array(domain.rawValue.utf8))
    guard PrivateSocket(endpoint) == nil else { return try socket.set(ZMQ_PLAIN_SERVER, to: Int32(1)) }
    try socket.set(ZMQ_CURVE_SERVER, to: Int32(1))
    try socket.set(ZMQ_CURVE_SECRETKEY, to: secretKey.linkSecret)
  }

  func protect(_ socket: ZeroMQSocket, dialing peer: NodeID, at endpoint: Endpoint) throws {
    // A peer without a key is no node of the run. The random key keeps the link from connecting.
    let key = (publicKeys[peer] ?? SecretKey().publicKey).linkKey
    if let server = PrivateSocket(endpoint), let password = secretKey.password(forServer: key) {
      socket.privatePeer = server
      try socket.set(ZMQ_PLAIN_USERNAME, to: secretKey.publicKey.linkKey.bytes)
      try socket.set(ZMQ_PLAIN_PASSWORD, to: password)
    } else {
      try socket.set(ZMQ_CURVE_SERVERKEY, to: key.bytes)
      try socket.set(ZMQ_CURVE_PUBLICKEY, to: secretKey.publicKey.linkKey.bytes)
      try socket.set(ZMQ_CURVE_SECRETKEY, to: secretKey.linkSecret)
    }
  }
}

/// Names the listening sockets to the authenticator.
enum ZAPDomain: String {
  case links
  case bus
}
