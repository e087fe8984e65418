import CSodium

/// The BLAKE2b-256 hash of bytes that arrive in pieces, as `b2sum -l 256` computes it.
package final class IncrementalHash {
  private static let hashBytes = 32
  private static let stateBytes = crypto_generichash_statebytes()

  /// libsodium requires this alignment, which Swift gives to no variable.
  private let state = UnsafeMutableRawPointer.allocate(byteCount: stateBytes, alignment: 64)

  package init() {
    // libsodium uses the processor's vector instructions only once it is initialized.
    _ = sodium_init()
    crypto_generichash_init(OpaquePointer(state), nil, 0, Self.hashBytes)
  }

  deinit { state.deallocate() }

  package func append(_ bytes: UnsafeRawBufferPointer) {
    let start = bytes.baseAddress?.assumingMemoryBound(to: UInt8.self)
    crypto_generichash_update(OpaquePointer(state), start, UInt64(bytes.count))
  }

  /// Returns the hash. Nothing may be appended afterwards.
  package func finish() -> [UInt8] {
    var hash = [UInt8](repeating: 0, count: Self.hashBytes)
    withExtendedLifetime(self) { _ = crypto_generichash_final(OpaquePointer(state), &hash, Self.hashBytes) }
    return hash
  }
}
