import ByzNumerics
import CSodium

extension Vector {
  /// The BLAKE2b-256 hash of the elements as little-endian binary32, as `b2sum -l 256` computes it.
  package var hash: [UInt8] { decoded.withUnsafeBufferPointer { blake2b(of: UnsafeRawBufferPointer($0)) } }
}

/// BLAKE2b (RFC 7693) with a result of 32 bytes. `key` has at most 64 bytes.
func blake2b(of bytes: UnsafeRawBufferPointer, key: [UInt8] = []) -> [UInt8] {
  _ = sodiumStatus
  var hash = [UInt8](repeating: 0, count: 32)
  let start = bytes.baseAddress?.assumingMemoryBound(to: UInt8.self)
  let status = crypto_generichash_blake2b(&hash, hash.count, start, UInt64(bytes.count), key, key.count)
  precondition(status == 0, "the key is too long")
  return hash
}

/// libsodium uses the processor's vector instructions only once it is initialized.
private let sodiumStatus = sodium_init()
