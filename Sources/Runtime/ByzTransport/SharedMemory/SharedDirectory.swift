import ByzProtocol
import ByzSystem
import Glibc

/// A directory in memory where the nodes of a host share vectors, in one file for each node.
///
/// A socket would copy a vector into the kernel and out again for each receiver. Here its sender writes it once, each
/// receiver copies it, and the message contains only a reference. Receivers never use the sender's memory in place:
/// what was checked could change afterwards.
///
/// A file has the same slots for vectors as the send queue (`Message.slot`), with the newest vector and its
/// serial number. The number is 0 while a vector is written, and receivers read it last, so they notice if the vector
/// was replaced.
struct SharedDirectory: Equatable {
  let path: String
  private let directory: PrivateDirectory

  /// Sharing smaller vectors gains nothing.
  private static let minBytes = 32 << 10

  /// Nil if there is no directory for the socket at `address`, or vectors of `dimension` elements are too small.
  init?(besideSocketAt address: String, dimension: Int) {
    guard address.hasPrefix("ipc:///"), 4 * dimension >= Self.minBytes, let end = address.lastIndex(of: "/") else {
      return nil
    }
    let parent = String(address[..<end].dropFirst("ipc://".count))
    let memory = Transport.memoryDirectory(ofSocketsIn: parent)
    if let directory = PrivateDirectory("\(parent)/\(Transport.vectorDirectory)") {
      path = "\(parent)/\(Transport.vectorDirectory)"
      self.directory = directory
    } else if let directory = PrivateDirectory(memory).flatMap({ PrivateDirectory(Transport.vectorDirectory, in: $0) })
    {
      path = "\(memory)/\(Transport.vectorDirectory)"
      self.directory = directory
    } else {
      return nil
    }
  }

  /// The directory of a run with `endpoints`; nil if there are several, because senders would refer to files that some
  /// receivers do not find.
  init?(besideSocketsAt endpoints: some Collection<Endpoint>, dimension: Int) {
    let directories = endpoints.compactMap { SharedDirectory(besideSocketAt: $0.address, dimension: dimension) }
    guard let first = directories.first, directories.allSatisfy({ $0 == first }) else { return nil }
    self = first
  }

  static func == (left: SharedDirectory, right: SharedDirectory) -> Bool { left.path == right.path }

  /// Returns -1 on failure.
  func open(fileOf node: NodeID, _ mode: FileDescriptor.AccessMode, options: FileDescriptor.OpenOptions)
    -> OwnedDescriptor?
  {
    try? OwnedDescriptor(
      "\(node)", mode, options: options.union(.noFollow), permissions: 0o600, in: directory.descriptor)
  }

  func remove(fileOf node: NodeID) { unlinkat(directory.descriptor.rawValue, "\(node)", 0) }
}

/// A directory that only this user can change. It stays open, so changes of its path have no effect.
package final class PrivateDirectory: Sendable {
  package let descriptor: OwnedDescriptor

  /// Nil if `path` is no directory, is a link, or can be changed by other users.
  ///
  /// - Parameter parent: the directory that `path` starts from; nil for the current one.
  package init?(_ path: String, in parent: PrivateDirectory? = nil) {
    guard let opened = try? OwnedDescriptor(path, options: [.directory, .noFollow], in: parent?.descriptor),
      let status = try? opened.borrowed.stat(), status.userID.rawValue == geteuid(),
      status.permissions.isDisjoint(with: [.groupWrite, .otherWrite])
    else { return nil }
    descriptor = opened
  }
}

extension Transport {
  /// Lets nodes with sockets in the directory at `path`, which should be in memory, share vectors there.
  package static func shareVectors(besideSocketsIn path: String) { mkdir("\(path)/\(vectorDirectory)", 0o700) }

  /// The directory in memory for nodes with sockets in the directory at `path`. Both have the same name.
  package static func memoryDirectory(ofSocketsIn path: String) -> String {
    "/dev/shm/\(path.split(separator: "/").last ?? "")"
  }

  package static let vectorDirectory = "vectors"
}

/// The location of a vector in its sender's file.
struct VectorReference: Equatable {
  let slot: Int
  let serial: UInt64

  /// The length of an encoded reference, in bytes.
  static let length = 16
}

extension VectorReference {
  init?(_ bytes: UnsafeRawBufferPointer) {
    guard bytes.count == Self.length else { return nil }
    serial = UInt64(littleEndian: bytes.loadUnaligned(as: UInt64.self))
    slot = Int(UInt32(littleEndian: bytes.loadUnaligned(fromByteOffset: 8, as: UInt32.self)))
  }

  var bytes: [UInt8] {
    withUnsafeBytes(of: serial.littleEndian) { Array($0) }
      + withUnsafeBytes(of: UInt64(slot).littleEndian) { Array($0) }
  }
}

/// The layout of a node's file. Slots start on a page, and contain a vector and its serial number.
struct SlotLayout {
  let dimension: Int
  let slotCount: Int

  var vectorBytes: Int { 4 * dimension }
  private var slotBytes: Int { (serialOffset + MemoryLayout<UInt64>.size + 4095) / 4096 * 4096 }
  var fileBytes: Int { slotCount * slotBytes }

  /// The index in a file of a slot of the send queue; nil unless that is for the sender's own vectors.
  static func index(of slot: Message.Slot) -> Int? {
    guard case .vector(let kind, let step) = slot else { return nil }
    return step * VectorKind.allCases.count + Int(kind.rawValue - 1)
  }

  func offset(of slot: Int) -> Int { slot * slotBytes }

  /// The offset of the serial number in its slot: after the vector, aligned.
  var serialOffset: Int { (vectorBytes + 7) / 8 * 8 }
}
