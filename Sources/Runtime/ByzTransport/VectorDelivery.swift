import ByzProtocol

/// The way in which the vector of a message arrives.
///
/// | | small vector | large vector |
/// | --- | --- | --- |
/// | over a socket | `whole` | `piece` |
/// | from a node of this host | `slot` | `descriptor` |
enum VectorDelivery {
  /// The frames have all of the message, which may also have no vector, or be invalid. The codec finds that out.
  case whole
  /// The message has one of the vector's `Pieces`.
  case piece(Piece)
  /// The vector is in a slot of the sender's shared memory.
  case slot(VectorReference, of: NodeID)
  /// The vector is a file that the sender has open.
  case descriptor(FileReference)

  /// Borrows the memory of its frames.
  struct Piece {
    /// The header of the vector, with any signature.
    let header: UnsafeRawBufferPointer
    let position: Pieces.Position
    let bytes: UnsafeRawBufferPointer

    var isLast: Bool { position.total - position.offset == bytes.count }
  }

  /// - Parameter isShared: whether the sender is on this host. Other peers must not make a node open files.
  init(of frames: [UnsafeRawBufferPointer], _ codec: Codec, isShared: Bool) {
    self = .whole
    guard frames.count == 2 else { return }
    if codec.usesPieces, let (header, position) = Pieces.split(frames[0]) {
      self = .piece(Piece(header: header, position: position, bytes: frames[1]))
    } else if isShared, let sender = codec.claimedSender(ofVectorIn: frames[0].withoutSignature) {
      if let reference = FileReference(frames[1]) {
        self = .descriptor(reference)
      } else if let reference = VectorReference(frames[1]) {
        self = .slot(reference, of: sender)
      }
    }
  }
}

extension UnsafeRawBufferPointer {
  /// The header with which the first frame of a message begins.
  var withoutSignature: UnsafeRawBufferPointer { UnsafeRawBufferPointer(rebasing: prefix(WireFormat.headerLength)) }
}
