import ByzNumerics
import CCrypto

extension Vector {
  /// The SHA-256 hash of the bytes in which the vector travels. It is computed once.
  package var hash: Statement.Hash {
    knownHash.withLock { known in
      let hash = known.map(Statement.Hash.init) ?? Statement.Hash(of: [self])
      known = hash.words
      return hash
    }
  }

  /// Saves the computation of a hash that is known already.
  package func remember(_ hash: Statement.Hash) { knownHash.withLock { $0 = hash.words } }
}

extension Statement.Hash {
  /// The SHA-256 hash of the bytes of all `vectors`.
  ///
  /// Hashing is a server's largest cost. OpenSSL uses the processor's SHA instructions, which libsodium does not.
  init(of vectors: [Vector]) {
    var state = SHA256_CTX()
    SHA256_Init(&state)
    for vector in vectors { vector.scan { SHA256_Update(&state, $0.baseAddress, $0.count) } }
    var bytes = [UInt8](repeating: 0, count: Self.length)
    SHA256_Final(&bytes, &state)
    self.init(bytes)
  }
}
