/// What no version may change, so that nodes of any two versions can name each other's:
///
/// - The first frame of every message begins with the magic and the version, in 6 bytes.
/// - A node that dials sends a hello of at most 264 bytes, which fits the frame limit of any run.
/// - A listener answers a message of another version with its own hello. A node that dials never answers one.
extension WireFormat {
  /// Checks the version in the first frame of a message, whatever follows it. Frames without the magic pass.
  static func checkVersion(of frame: UnsafeRawBufferPointer) throws(WireError) {
    guard frame.count >= 6, frame.starts(with: magic) else { return }
    let theirs = UInt16(littleEndian: frame.loadUnaligned(fromByteOffset: 4, as: UInt16.self))
    guard theirs == version else { throw .version(theirs) }
  }

  /// Says of a peer that it has the version `theirs`, and which one this node has.
  package static func mismatch(with theirs: UInt16) -> String {
    "wire format \(theirs) there, \(version) here"
  }
}
