/// The generations that a node must remember across restarts. Neither number ever falls.
package struct GenerationRecord: Hashable, Sendable {
  /// The generation that the node is in.
  package var entered: Int
  /// The highest generation that a server is ready to enter; at least `entered`.
  package var ready: Int

  package init(entered: Int = 0, ready: Int = 0) {
    self.entered = entered
    self.ready = max(entered, ready)
  }
}

/// A node's message about generations (`GenerationAgreement`).
package struct GenerationVote: Hashable, Sendable {
  package var record: GenerationRecord
  /// Whether the sender was restarted in its generation, or may not sign in it.
  package var isRestarted: Bool
  /// Whether the sender, a server, wants to leave its generation.
  package var isComplaining: Bool
  /// Whether the sender wants the receiver's vote.
  package var isWaiting: Bool
  /// Whether the sender has left or stopped in its generation.
  package var isLingering = false

  package init(
    _ record: GenerationRecord, isRestarted: Bool = false, isComplaining: Bool = false, isWaiting: Bool = false
  ) {
    self.record = record
    self.isRestarted = isRestarted
    self.isComplaining = isComplaining
    self.isWaiting = isWaiting
  }
}

/// The payload: `entered` and `ready` as little-endian numbers of 4 bytes, and a byte whose bits 0 to 3 are
/// `isRestarted`, `isComplaining`, `isWaiting` and `isLingering`.
extension GenerationVote {
  package static let length = 9

  package var bytes: [UInt8] {
    let flags = [isLingering, isWaiting, isComplaining, isRestarted].reduce(0) { 2 * $0 + ($1 ? 1 : 0) }
    let numbers = UInt64(UInt32(record.ready)) << 32 | UInt64(UInt32(record.entered))
    return (0..<Self.length).map { $0 < 8 ? UInt8(truncatingIfNeeded: numbers >> (8 * $0)) : UInt8(flags) }
  }

  /// Reads a payload; nil if no honest node sends it.
  package init?(_ bytes: UnsafeRawBufferPointer) {
    guard bytes.count == Self.length, bytes[8] < 16 else { return nil }
    let numbers = [0, 4].map { Int(UInt32(littleEndian: bytes.loadUnaligned(fromByteOffset: $0, as: UInt32.self))) }
    guard numbers[0] <= numbers[1] else { return nil }
    self.init(
      GenerationRecord(entered: numbers[0], ready: numbers[1]), isRestarted: bytes[8] & 1 != 0,
      isComplaining: bytes[8] & 2 != 0, isWaiting: bytes[8] & 4 != 0)
    isLingering = bytes[8] & 8 != 0
  }
}
