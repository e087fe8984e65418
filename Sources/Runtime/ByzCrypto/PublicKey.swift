import CSodium

/// A node's identity: an Ed25519 public key (RFC 8032). The key for its links is derived from it.
///
/// Its text is `ed25519-` and 40 characters of ZeroMQ's Z85 (RFC 32).
package struct PublicKey: Hashable, Codable, Sendable, CustomStringConvertible {
  /// The length of a key, in bytes.
  package static let length = 32

  static let prefix = "ed25519-"

  package let bytes: [UInt8]
  /// The CURVE key that the node proves to own when it connects.
  package let linkKey: LinkKey

  /// Nil if `bytes` are not a valid key.
  package init?(bytes: some Collection<UInt8>) {
    guard bytes.count == Self.length else { return nil }
    self.bytes = Array(bytes)
    var converted = [UInt8](repeating: 0, count: Self.length)
    guard crypto_sign_ed25519_pk_to_curve25519(&converted, self.bytes) == 0, let linkKey = LinkKey(bytes: converted)
    else { return nil }
    self.linkKey = linkKey
  }

  /// Nil if `text` is not a valid key.
  package init?(_ text: String) {
    guard let bytes = Z85.decode(text, after: Self.prefix) else { return nil }
    self.init(bytes: bytes)
  }

  /// Whether `signature` is this node's signature of `message`.
  package func isValidSignature(_ signature: [UInt8], for message: [UInt8]) -> Bool {
    signature.count == Signature.length
      && crypto_sign_verify_detached(signature, message, UInt64(message.count), bytes) == 0
  }

  /// The key as text, without characters that YAML or JSON would escape.
  package var description: String { Self.prefix + Z85.encode(bytes) }

  package init(from decoder: any Decoder) throws {
    let text = try decoder.singleValueContainer().decode(String.self)
    guard let key = PublicKey(text) else {
      throw DecodingError.dataCorrupted(.init(codingPath: decoder.codingPath, debugDescription: "not a public key"))
    }
    self = key
  }

  package func encode(to encoder: any Encoder) throws {
    var container = encoder.singleValueContainer()
    try container.encode(description)
  }
}

/// Ed25519 signatures.
package enum Signature {
  /// The length of a signature, in bytes.
  package static let length = 64
}

/// A public CURVE key of 32 bytes, which protects a link. Its text is 40 characters of Z85.
package struct LinkKey: Hashable, Codable, Sendable, CustomStringConvertible {
  package let bytes: [UInt8]

  /// Nil unless there are 32 bytes.
  package init?(bytes: some Collection<UInt8>) {
    guard bytes.count == PublicKey.length else { return nil }
    self.bytes = Array(bytes)
  }

  package var description: String { Z85.encode(bytes) }
}
