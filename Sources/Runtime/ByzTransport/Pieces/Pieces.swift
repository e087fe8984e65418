import ByzCrypto

/// How large vectors travel: as a series of messages with `length` bytes each, and a shorter last one.
///
/// Each repeats the vector's header and signature, followed by its `Position`. libzmq holds every message in memory, so
/// a sender has at most `window` pieces under way, and the receiver grants more as it reads them. No link then needs
/// memory in proportion to the model, and a receiver that is busy never closes its TCP window.
enum Pieces {
  /// In bytes. CURVE is fastest with frames that fit into a cache.
  static let length = 1 << 18
  /// Vectors up to this size in full precision travel in one frame.
  static let maxWholeBytes = 1 << 20
  /// 8 MiB: enough for 1 Gbit/s with round trips of 50 ms.
  static let window = 32
  /// A receiver acknowledges the pieces whose sequence number is a multiple of this.
  static let creditInterval: UInt64 = 8

  static func areUsed(for dimension: Int) -> Bool { 4 * dimension > maxWholeBytes }

  /// Three unsigned little-endian integers of 8 bytes.
  struct Position: Equatable {
    /// Of the piece in the vector, and the vector's size, in bytes.
    let offset: Int, total: Int
    /// Counts the sender's pieces on this link.
    let sequence: UInt64

    static let length = 24

    var bytes: [UInt8] {
      [UInt64(offset), UInt64(total), sequence].reduce(into: []) { $0.append(littleEndian: $1) }
    }
  }
}

/// One of the `Pieces` of a vector. It borrows the memory of its frames.
struct Piece {
  /// The header of the vector, with any signature.
  let header: UnsafeRawBufferPointer
  let position: Pieces.Position
  let bytes: UnsafeRawBufferPointer

  /// Nil for the frames of another message.
  init?(_ frames: [UnsafeRawBufferPointer]) {
    guard frames.count == 2 else { return nil }
    let end = frames[0].count - Pieces.Position.length
    guard end == WireFormat.headerLength || end == WireFormat.headerLength + Signature.length else { return nil }
    let numbers = (0..<3).map {
      UInt64(littleEndian: frames[0].loadUnaligned(fromByteOffset: end + 8 * $0, as: UInt64.self))
    }
    header = UnsafeRawBufferPointer(rebasing: frames[0][..<end])
    position = .init(offset: Int(clamping: numbers[0]), total: Int(clamping: numbers[1]), sequence: numbers[2])
    bytes = frames[1]
  }

  var isLast: Bool { position.total - position.offset == bytes.count }
}
