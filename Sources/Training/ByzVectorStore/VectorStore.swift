// ByzVectorStore keeps a node's large vectors in files, so that the process with its links and its Python program get
// descriptors instead of copies. `VectorStore` is the node's `VectorAllocator`, and each vector is a `VectorFile`.
//
// The files in memory never exceed the store's budget. A file is reused only after all processes have released it.

import ByzNumerics
import CProcess
import Glibc
import Synchronization

/// Holds the large vectors of a process, each as a `VectorFile`: in memory up to a budget, and on a disk beyond that.
///
/// Whatever peers send, vectors thus take no more memory than the budget. The kernel caches those on the disk as far as
/// there is room, but it also writes nearly all of them to the device.
package final class VectorStore: VectorAllocator {
  package struct Settings: Codable, Equatable, Sendable {
    /// The directory for the vectors that exceed the memory budget.
    package var directory: String
    /// The space in bytes that stays free there, so that a node can still write its checkpoint and its summary.
    package var headroom = 0
    /// The memory budget: the maximum total size of the vectors in memory files, in bytes.
    package var memoryBytes = 0
    /// Whether the budget is too small for all vectors, so that `Vector.spilled` moves vectors to the disk.
    package var spillsVectors = false

    package init(directory: String) { self.directory = directory }
  }

  /// The store of this process; nil if its vectors are on the heap.
  package static var current: VectorStore? {
    get { Vector.allocator.withLock { $0 as? VectorStore } }
    set { Vector.allocator.withLock { $0 = newValue } }
  }

  /// Smaller vectors are always on the heap.
  package static let minBytes = 1 << 19

  /// Whether this process keeps a vector of this size in a file.
  package static func takes(_ byteCount: Int) -> Bool { byteCount >= minBytes && current != nil }

  package let settings: Settings
  private let isMemoryShort: @Sendable () -> Bool
  /// The files in memory, whether they are lent or not. Together they stay within the budget.
  private let buffers = Mutex<[VectorFile]>([])
  private let firstFailure = Mutex<String?>(nil)

  /// - Parameter isMemoryShort: whether the host has so little memory left that vectors should go to the disk.
  package init(_ settings: Settings, isMemoryShort: @escaping @Sendable () -> Bool = { false }) {
    self.settings = settings
    self.isMemoryShort = isMemoryShort
  }

  /// The first reason why a file could not be made; nil if there is none. After a failure, the process should exit,
  /// since vectors fall back to the heap, which the budget does not limit.
  package var failure: String? { firstFailure.withLock { $0 } }

  package func allocate(_ byteCount: Int) -> (base: UnsafeMutableRawPointer, owner: AnyObject)? {
    makeFile(byteCount: byteCount).map { ($0.base, $0) }
  }

  /// A file with reserved space; nil if the vector is small, if no descriptor is free, or after setting `failure`.
  package func makeFile(byteCount: Int) -> VectorFile? {
    guard byteCount >= Self.minBytes else { return nil }
    // While memory is short, the budget is used only if the node would otherwise end with a full disk.
    if isMemoryShort(), hasDiskSpace(for: byteCount) {
      buffers.withLock { $0.removeAll { !$0.isLent } }
      return makeFileOnDisk(byteCount: byteCount)
    }
    return borrowMemory(byteCount: byteCount) ?? makeFileOnDisk(byteCount: byteCount)
  }

  /// A copy of `vector` on disk, if it occupies the memory budget and `Settings.spillsVectors` is set; otherwise
  /// `vector` itself. The copy is written once, whereas the memory can take another vector in each step.
  package func spilled(_ vector: Vector) -> Vector {
    guard settings.spillsVectors, let file = vector.file, buffers.withLock({ $0.contains(where: file.isLoan) }),
      let copy = makeFileOnDisk(byteCount: file.bytes.count)
    else { return vector }
    copy.bytes.copyMemory(from: vector.storedBytes)
    return Vector(at: copy.base, count: vector.count, quantization: vector.quantization, owner: copy)
  }

  /// A loan of an idle or new memory file; nil if the budget has no room, or a system call fails.
  private func borrowMemory(byteCount: Int) -> VectorFile? {
    guard byteCount <= settings.memoryBytes else { return nil }
    return buffers.withLock { buffers in
      if let idle = buffers.first(where: { $0.bytes.count == byteCount && !$0.isLent }) { return idle.lend() }
      // Any idle buffers have the wrong size. Frees them until a new one fits into the budget.
      while buffers.reduce(byteCount, { $0 + $1.bytes.count }) > settings.memoryBytes {
        guard let idle = buffers.firstIndex(where: { !$0.isLent }) else { return nil }
        buffers.remove(at: idle)
      }
      let descriptor = byz_open_memory()
      guard descriptor >= 0, Self.reserve(byteCount, in: descriptor) == 0,
        let buffer = VectorFile(owning: descriptor, byteCount: byteCount)
      else { return nil }
      buffers.append(buffer)
      return buffer.lend()
    }
  }

  /// Whether `byteCount` bytes and the headroom fit on the disk. True if the free space is unknown, since making the
  /// file then fails with a more useful error.
  private func hasDiskSpace(for byteCount: Int) -> Bool {
    var space = statvfs()
    guard statvfs(settings.directory, &space) == 0 else { return true }
    return space.f_bavail * space.f_frsize >= UInt(byteCount + settings.headroom)
  }

  private func openOnDisk() -> Int32 {
    var path = Array("\(settings.directory)/vector-XXXXXX".utf8CString)
    let descriptor = mkstemp(&path)
    guard descriptor >= 0 else { return descriptor }
    unlink(path)
    _ = fcntl(descriptor, F_SETFD, FD_CLOEXEC)
    return descriptor
  }

  /// A new file on disk; nil if no descriptor is free, or after setting `failure`. These files are not reused, since
  /// deleting one cancels the kernel's pending writes.
  package func makeFileOnDisk(byteCount: Int) -> VectorFile? {
    guard hasDiskSpace(for: byteCount) else { return fail(ENOSPC, byteCount) }
    let descriptor = openOnDisk()
    // A flood of connections can take all descriptors for a moment, and must not end the node.
    guard descriptor >= 0 else { return errno == EMFILE ? nil : fail(errno, byteCount) }
    let code = Self.reserve(byteCount, in: descriptor)
    guard code == 0 else { return fail(code, byteCount) }
    return VectorFile(owning: descriptor, byteCount: byteCount) ?? fail(ENOMEM, byteCount)
  }

  /// Gives an empty file space for a vector. Writing to a mapped page without space would end the process.
  ///
  /// - Returns: 0, or an error code after closing the file.
  private static func reserve(_ byteCount: Int, in descriptor: Int32) -> Int32 {
    var code = EINTR
    while code == EINTR { code = posix_fallocate(descriptor, 0, byteCount) }
    if code != 0 { close(descriptor) }
    return code
  }

  private func fail(_ code: Int32, _ byteCount: Int) -> VectorFile? {
    let reason = String(cString: strerror(code))
    let failure = "cannot keep another vector of \(byteCount) bytes in \(settings.directory): \(reason)"
    firstFailure.withLock { $0 = $0 ?? failure }
    return nil
  }
}

extension Vector {
  /// The file that holds this vector; nil if it is not in a `VectorFile`, or is only a part of one.
  package var file: VectorFile? { (owner as? VectorFile).flatMap { $0.bytes.count == storedBytes.count ? $0 : nil } }
}
