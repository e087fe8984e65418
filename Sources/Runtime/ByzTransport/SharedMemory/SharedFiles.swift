import ByzNumerics
import ByzSystem
import Glibc

/// Where a node of this host has the `VectorFile` of a vector. A message carries this in place of the vector.
struct FileReference: Equatable {
  let process: pid_t
  let descriptor: Int32
  let byteCount: Int
  let serial: UInt64

  /// The length of an encoded reference, in bytes.
  static let length = 24
}

extension FileReference {
  init(to file: VectorFile) {
    self.init(process: getpid(), descriptor: file.descriptor, byteCount: file.bytes.count, serial: file.serial)
  }

  init?(_ bytes: UnsafeRawBufferPointer) {
    guard bytes.count == Self.length else { return nil }
    self.init(
      process: bytes.loadUnaligned(as: pid_t.self), descriptor: bytes.loadUnaligned(fromByteOffset: 4, as: Int32.self),
      byteCount: bytes.loadUnaligned(fromByteOffset: 8, as: Int.self),
      serial: bytes.loadUnaligned(fromByteOffset: 16, as: UInt64.self))
  }

  var bytes: [UInt8] {
    var bytes: [UInt8] = []
    for number in [process, descriptor] { bytes.append(littleEndian: number) }
    for number in [UInt64(truncatingIfNeeded: byteCount), serial] { bytes.append(littleEndian: number) }
    return bytes
  }

  /// Calls `body` with the open file; nil if the sender no longer has it, or it is anything but that vector's file.
  fileprivate func withFile<Result>(_ body: (OwnedDescriptor) -> Result?) -> Result? {
    let path = VectorFile.path(of: descriptor, in: process)
    // Opening a device can have effects, and a file with a name may be a key.
    var status = stat()
    guard stat(path, &status) == 0, status.st_mode & S_IFMT == S_IFREG, status.st_nlink == 0 else { return nil }
    guard let file = try? OwnedDescriptor(path, options: [.nonBlocking, .init(rawValue: O_NOCTTY)]) else { return nil }
    return VectorFile.serial(of: file.rawValue, byteCount: byteCount) == serial ? body(file) : nil
  }

  /// A copy of the vector; nil if it is gone, or has none of the sizes `byteCounts`.
  ///
  /// The sender's file is never mapped. It could change after it was checked, and reading a mapping of a truncated file
  /// would end this process.
  func copy(havingOneOf byteCounts: [Int]) -> SharedBytes? {
    guard byteCounts.contains(byteCount) else { return nil }
    return withFile { file in
      var done = 0
      let copy = SharedBytes(count: byteCount) { done = (try? file.fill($0, from: 0)) ?? 0 }
      // The sender gives its storage a new serial number before it writes another vector there.
      return done == byteCount && VectorFile.serial(of: file.rawValue, byteCount: byteCount) == serial ? copy : nil
    }
  }
}

/// Keeps the files that this node has referred to open until peers have had the time to copy them: for R steps.
struct SharedFiles {
  private let retainedSteps: Int
  /// By `SlotLayout.index`.
  private var slots: [Int: (file: VectorFile, step: Int)] = [:]

  init(retaining retainedSteps: Int) { self.retainedSteps = retainedSteps }

  /// Nil if the vector must be sent over the socket: the slot has another file of this step or a newer one, or this
  /// host does not let processes open each other's files.
  mutating func reference(to file: VectorFile, of step: Int, in slot: Int) -> FileReference? {
    let reference = FileReference(to: file)
    if let held = slots[slot], held.step >= step { return held.file === file ? reference : nil }
    guard reference.withFile({ _ in true }) == true else { return nil }
    slots = slots.filter { $0.value.step > step - retainedSteps }
    slots[slot] = (file, step)
    return reference
  }

  mutating func releaseAll() { slots = [:] }
}
