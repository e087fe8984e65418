import Glibc
import Synchronization

/// A file in memory for vectors of one length, shared with another process without copies. Slots of released vectors
/// are reused.
package final class SlotFile: Sendable {
  /// The file for new vectors of this process that have its length; nil if no other process needs them.
  package static let shared = Mutex<SlotFile?>(nil)

  /// The number of elements of each vector.
  package let count: Int

  private let descriptor: Int32
  private let slots = Mutex(Slots())

  private struct Slots {
    /// The number of slots in the file, used or not.
    var totalCount = 0
    /// Free slots that still have their pages.
    var warm: [Slot] = []
    /// Free slots whose pages were returned to the kernel.
    var cold: [Slot] = []
  }

  fileprivate struct Slot: @unchecked Sendable {  // Safe: at most one lease uses a slot.
    let offset: Int
    let base: UnsafeMutableRawPointer
  }

  /// Keeps a slot reserved for a vector.
  package final class Lease: @unchecked Sendable {  // Safe: immutable.
    fileprivate let file: SlotFile
    fileprivate let slot: Slot

    fileprivate init(_ slot: Slot, in file: SlotFile) {
      self.file = file
      self.slot = slot
    }

    var base: UnsafeMutableRawPointer { slot.base }

    deinit { file.release(slot) }
  }

  /// A file for vectors of `count` elements.
  ///
  /// - Parameter descriptor: of an empty file in memory. The caller closes it.
  package init(_ descriptor: Int32, count: Int) {
    self.descriptor = fcntl(descriptor, F_DUPFD_CLOEXEC, 0)
    self.count = count
  }

  deinit {
    slots.withLock { for slot in $0.warm + $0.cold { munmap(slot.base, byteCount) } }
    close(descriptor)
  }

  /// The size of a slot: whole pages, of 16 or 64 KiB on some hosts.
  private var byteCount: Int { (4 * count + Self.pageSize - 1) / Self.pageSize * Self.pageSize }

  private static let pageSize = sysconf(Int32(_SC_PAGESIZE))

  /// Reserves a slot; nil if there is no memory.
  func allocate() -> Lease? {
    slots.withLock { slots in
      if let slot = slots.warm.popLast() ?? slots.cold.popLast() { return Lease(slot, in: self) }
      let offset = slots.totalCount * byteCount
      guard ftruncate(descriptor, offset + byteCount) == 0,
        let base = mmap(nil, byteCount, PROT_READ | PROT_WRITE, MAP_SHARED, descriptor, offset), base != MAP_FAILED
      else { return nil }
      slots.totalCount += 1
      return Lease(Slot(offset: offset, base: base), in: self)
    }
  }

  private static let maxWarmSlots = 4

  private func release(_ slot: Slot) {
    slots.withLock { slots in
      if slots.warm.count >= Self.maxWarmSlots {
        madvise(slot.base, byteCount, MADV_REMOVE)
        slots.cold.append(slot)
      } else {
        slots.warm.append(slot)
      }
    }
  }

  /// The offset of `vector` in the file, in bytes; nil if it is not there.
  package func offset(of vector: Vector) -> Int? {
    guard let lease = vector.lease, lease.file === self else { return nil }
    return lease.slot.offset
  }

  /// A vector in the file, written by `body`; nil if there is no memory for it.
  package func makeVector(_ body: (UnsafeMutableBufferPointer<Float>) throws -> Void) rethrows -> Vector? {
    guard let lease = allocate() else { return nil }
    let elements = lease.base.assumingMemoryBound(to: Float.self)
    try body(UnsafeMutableBufferPointer(start: elements, count: count))
    return Vector(borrowing: elements, count: count, owner: lease)
  }
}
