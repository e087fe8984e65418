import ByzNumerics
import CSodium

extension Vector {
  /// The BLAKE2b-256 hash of the elements as little-endian binary32, as `b2sum -l 256` computes it. It is computed
  /// once.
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
  /// The BLAKE2b-256 hash (RFC 7693) of the elements of all `vectors`.
  init(of vectors: [Vector]) {
    _ = sodiumStatus
    let memory = UnsafeMutableRawPointer.allocate(byteCount: crypto_generichash_blake2b_statebytes(), alignment: 64)
    defer { memory.deallocate() }
    let state = OpaquePointer(memory)
    crypto_generichash_blake2b_init(state, nil, 0, Self.length)
    // In parts, since a vector in half precision must be decoded.
    let partLength = 1 << 16
    for vector in vectors {
      for start in stride(from: 0, to: vector.count, by: partLength) {
        let part = start..<min(start + partLength, vector.count)
        withElements(of: [vector], in: part) { rows in
          let bytes = UnsafeRawPointer(rows[0])?.assumingMemoryBound(to: UInt8.self)
          crypto_generichash_blake2b_update(state, bytes, UInt64(4 * part.count))
        }
      }
    }
    var bytes = [UInt8](repeating: 0, count: 32)
    crypto_generichash_blake2b_final(state, &bytes, bytes.count)
    self.init(bytes)
  }
}

/// libsodium uses the processor's vector instructions only once it is initialized.
private let sodiumStatus = sodium_init()
