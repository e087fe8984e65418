import ByzProtocol
import ByzSystem
import Glibc
import Synchronization

final class SharedVectorReader {
  enum Outcome {
    case read(SharedBytes)
    case overwritten
    /// The sender has no such file, or the file has no such slot.
    case missing
  }

  private let directory: SharedDirectory
  private let layout: SlotLayout
  private var files: [NodeID: MappedFile] = [:]

  init(in directory: SharedDirectory, layout: SlotLayout) {
    self.directory = directory
    self.layout = layout
  }

  func read(_ reference: VectorReference, of peer: NodeID) -> Outcome {
    // Empty and partly written slots have the serial number 0.
    guard reference.slot < layout.slotCount, reference.serial != 0 else { return .missing }
    if let file = files[peer], let memory = read(reference, in: file) { return .read(memory) }
    // A restarted peer has a new file.
    files[peer] = MappedFile(
      owning: directory.open(fileOf: peer, .readOnly, options: .nonBlocking), byteCount: layout.fileBytes)
    guard let file = files[peer] else { return .missing }
    return read(reference, in: file).map(Outcome.read) ?? .overwritten
  }

  private func read(_ reference: VectorReference, in file: MappedFile) -> SharedBytes? {
    let offset = layout.offset(of: reference.slot)
    // The serial number is read by a system call, not through the mapping: if memory ran out before this page was
    // written, or the file became shorter, reading the page there would end the process.
    guard file.number(at: offset + layout.serialOffset) == reference.serial else { return nil }
    let slot = file.bytes + offset
    let memory = SharedBytes(count: layout.vectorBytes) {
      $0.copyMemory(from: UnsafeRawBufferPointer(start: slot, count: layout.vectorBytes))
    }
    // If the serial number has not changed, neither has the vector.
    atomicMemoryFence(ordering: .acquiring)
    return slot.load(fromByteOffset: layout.serialOffset, as: UInt64.self) == reference.serial ? memory : nil
  }
}

private final class MappedFile {
  let bytes: UnsafeRawPointer
  private let byteCount: Int
  private let descriptor: OwnedDescriptor

  /// Nil if `descriptor` is no file of this length.
  init?(owning descriptor: OwnedDescriptor?, byteCount: Int) {
    guard let descriptor, let size = descriptor.regularFile?.size, size >= byteCount,
      let memory = mmap(nil, byteCount, PROT_READ, MAP_SHARED, descriptor.rawValue, 0), memory != MAP_FAILED
    else { return nil }
    bytes = UnsafeRawPointer(memory)
    self.byteCount = byteCount
    self.descriptor = descriptor
  }

  deinit { munmap(UnsafeMutableRawPointer(mutating: bytes), byteCount) }

  /// The number at `offset`; nil if the file is shorter.
  func number(at offset: Int) -> UInt64? {
    var number: UInt64 = 0
    let size = MemoryLayout<UInt64>.size
    return pread(descriptor.rawValue, &number, size, offset) == size ? number : nil
  }
}
