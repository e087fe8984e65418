import ByzNumerics
import CCrypto

extension Vector {
  /// The hash of the bytes in which the vector travels. It is computed once.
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
  /// The hash of `vectors`: SHA-256 over these parts of each, in this order.
  ///
  /// 1. The number of its stored bytes, as a little-endian integer of 8 bytes.
  /// 2. The SHA-256 hash of each *chunk*: of each 4,096 of these bytes, and of any rest.
  ///
  /// The length tells how many hashes follow, so two lists with the same hash would reveal a collision of SHA-256.
  /// Unlike the blocks of a single hash, chunks can be hashed side by side. Linux's fs-verity hashes files similarly.
  init(of vectors: [Vector], by hasher: ChunkHasher = .current) {
    var state = SHA256_CTX()
    SHA256_Init(&state)
    for vector in vectors {
      var length = UInt64(vector.storedBytes.count).littleEndian
      SHA256_Update(&state, &length, MemoryLayout<UInt64>.size)
      vector.scan(by: ChunkHasher.batchBytes) { batch in
        let hashes = hasher.hashes(ofChunksIn: batch)
        SHA256_Update(&state, hashes, hashes.count)
      }
    }
    var bytes = [UInt8](repeating: 0, count: Self.length)
    SHA256_Final(&bytes, &state)
    self.init(bytes)
  }
}
