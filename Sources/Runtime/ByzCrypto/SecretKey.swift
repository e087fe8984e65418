// ByzCrypto has the keys and signatures of nodes, on top of libsodium. A node's identity is one Ed25519 key pair: a
// `SecretKey` and its `PublicKey`. The `LinkKey` that protects its links is derived from that pair, so a topology needs
// only one key for each node. `KeyDirectory` stores secret keys, and `IncrementalHash` hashes bytes that arrive in
// pieces.
//
// Printing a value never shows a secret key in it, and only the owner can read a key's file. This module only computes
// and verifies signatures. ByzProtocol decides what a node may sign.

import CSodium

/// A node's secret key. A process that has it can act as the node.
package struct SecretKey: Sendable {
  static let prefix = "ed25519-secret-"

  /// The node's keys are derived from these 32 bytes, which must never be in a message or a log.
  let seed: [UInt8]
  package let publicKey: PublicKey
  /// The secret CURVE key for the node's links.
  package let linkSecret: [UInt8]
  private let signingKey: [UInt8]

  /// A new random key.
  package init() {
    var seed = [UInt8](repeating: 0, count: PublicKey.length)
    randombytes_buf(&seed, seed.count)
    self = SecretKey(seed: seed) ?? SecretKey()
  }

  package init?(seed: [UInt8]) {
    guard seed.count == PublicKey.length else { return nil }
    var publicBytes = [UInt8](repeating: 0, count: PublicKey.length)
    var signingKey = [UInt8](repeating: 0, count: Int(crypto_sign_SECRETKEYBYTES))
    var linkSecret = [UInt8](repeating: 0, count: PublicKey.length)
    guard crypto_sign_seed_keypair(&publicBytes, &signingKey, seed) == 0,
      crypto_sign_ed25519_sk_to_curve25519(&linkSecret, signingKey) == 0, let publicKey = PublicKey(bytes: publicBytes)
    else { return nil }
    self.seed = seed
    self.publicKey = publicKey
    self.linkSecret = linkSecret
    self.signingKey = signingKey
  }

  package init?(_ text: String) {
    guard let seed = Z85.decode(text, after: Self.prefix) else { return nil }
    self.init(seed: seed)
  }

  package var text: String { Self.prefix + Z85.encode(seed) }

  /// This node's signature of `message`.
  package func sign(_ message: [UInt8]) -> [UInt8] {
    var signature = [UInt8](repeating: 0, count: Signature.length)
    _ = crypto_sign_detached(&signature, nil, message, UInt64(message.count), signingKey)
    return signature
  }
}

/// The password of an unencrypted link is a session key of libsodium's key exchange. Only the two ends can compute it,
/// and it differs if they swap their roles.
extension SecretKey {
  /// The password with which this node logs in at `server`; nil if that is not a valid key.
  package func password(forServer server: LinkKey) -> [UInt8]? {
    var password = [UInt8](repeating: 0, count: Int(crypto_kx_SESSIONKEYBYTES))
    var unused = password
    let status = crypto_kx_client_session_keys(&unused, &password, publicKey.linkKey.bytes, linkSecret, server.bytes)
    return status == 0 ? password : nil
  }

  /// Whether `password` is the one with which `client` logs in at this node.
  package func accepts(_ password: [UInt8], of client: LinkKey) -> Bool {
    var expected = [UInt8](repeating: 0, count: Int(crypto_kx_SESSIONKEYBYTES))
    var unused = expected
    let status = crypto_kx_server_session_keys(&expected, &unused, publicKey.linkKey.bytes, linkSecret, client.bytes)
    return status == 0 && password.count == expected.count && sodium_memcmp(password, expected, expected.count) == 0
  }
}

/// Hides the key when a value that contains it is printed.
extension SecretKey: CustomStringConvertible, CustomReflectable {
  package var description: String { "a secret key" }
  package var customMirror: Mirror { Mirror(self, children: [:]) }
}
