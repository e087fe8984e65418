import Glibc
import Synchronization

/// Holds the large vectors of a process, each as a `VectorFile`: in memory up to a budget, and on a disk beyond that.
///
/// Whatever peers send, vectors thus take no more memory than the budget. The kernel caches those on the disk as far as
/// there is room, but it also writes nearly all of them to the device.
package final class VectorStore: Sendable {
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

  /// What the store needs from its host.
  package struct Memory: Sendable {
    /// Opens an empty file in memory; -1 on failure.
    let open: @Sendable () -> Int32
    /// Whether the host has so little memory left that vectors should go to the disk.
    let isShort: @Sendable () -> Bool

    package init(open: @escaping @Sendable () -> Int32, isShort: @escaping @Sendable () -> Bool) {
      self.open = open
      self.isShort = isShort
    }
  }

  /// The store of this process; nil if its vectors are in ordinary memory.
  package static var current: VectorStore? {
    get { isSet.load(ordering: .relaxed) ? shared.withLock { $0 } : nil }
    set {
      shared.withLock { $0 = newValue }
      isSet.store(newValue != nil, ordering: .relaxed)
    }
  }

  private static let shared = Mutex<VectorStore?>(nil)
  /// Whether `shared` has a store. It lets a process without one skip the lock.
  private static let isSet = Atomic(false)

  /// Smaller vectors are always in ordinary memory.
  package static let minBytes = 1 << 19

  /// Whether this process keeps a vector of this size in a file.
  package static func takes(_ byteCount: Int) -> Bool { byteCount >= minBytes && current != nil }

  package let settings: Settings
  private let memory: Memory?
  /// The files in memory, whether they are lent or not. Together they stay within the budget.
  private let buffers = Mutex<[VectorFile]>([])
  private let firstFailure = Mutex<String?>(nil)

  /// - Parameter memory: nil to use only the disk.
  package init(_ settings: Settings, memory: Memory? = nil) {
    self.settings = settings
    self.memory = memory
  }

  /// The first reason why a file could not be made; nil if there is none. After a failure, the process should exit,
  /// since vectors fall back to ordinary memory, which the budget does not limit.
  package var failure: String? { firstFailure.withLock { $0 } }

  /// A file with reserved space; nil if the vector is small, or after setting `failure`.
  package func makeFile(byteCount: Int) -> VectorFile? {
    guard byteCount >= Self.minBytes else { return nil }
    // While memory is short, the budget is used only if the node would otherwise end with a full disk.
    if memory?.isShort() == true, hasDiskSpace(for: byteCount) {
      buffers.withLock { $0.removeAll { !$0.isLent } }
      return makeFileOnDisk(byteCount: byteCount)
    }
    return borrowMemory(byteCount: byteCount) ?? makeFileOnDisk(byteCount: byteCount)
  }

  /// A copy of `vector` on disk, if it occupies the memory budget and `Settings.spillsVectors` is set; otherwise
  /// `vector` itself.
  func spilled(_ vector: Vector) -> Vector {
    guard settings.spillsVectors, let file = vector.file, buffers.withLock({ $0.contains(where: file.isLoan) }),
      let copy = makeFileOnDisk(byteCount: file.bytes.count), let base = copy.bytes.baseAddress
    else { return vector }
    copy.bytes.copyMemory(from: vector.storedBytes)
    return Vector(at: base, count: vector.count, quantization: vector.quantization, owner: copy)
  }

  /// A vector in a file that is never reused, written by `body`; nil after setting `failure`.
  package func makeVectorOnDisk(count: Int, _ body: (UnsafeMutableBufferPointer<Float>) -> Void) -> Vector? {
    guard let file = makeFileOnDisk(byteCount: 4 * count), let base = file.bytes.baseAddress else { return nil }
    body(file.bytes.bindMemory(to: Float.self))
    return Vector(at: base, count: count, owner: file)
  }

  /// A loan of an idle or new memory file; nil if the budget has no room, or a system call fails.
  private func borrowMemory(byteCount: Int) -> VectorFile? {
    guard let memory, byteCount <= settings.memoryBytes else { return nil }
    return buffers.withLock { buffers in
      if let idle = buffers.first(where: { $0.bytes.count == byteCount && !$0.isLent }) { return idle.lend() }
      // Any idle buffers have the wrong size. Frees them until a new one fits into the budget.
      while buffers.reduce(byteCount, { $0 + $1.bytes.count }) > settings.memoryBytes {
        guard let idle = buffers.firstIndex(where: { !$0.isLent }) else { return nil }
        buffers.remove(at: idle)
      }
      let descriptor = memory.open()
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

  /// A new file on disk; nil after setting `failure`. These files are not reused, since deleting one cancels the
  /// kernel's pending writes.
  private func makeFileOnDisk(byteCount: Int) -> VectorFile? {
    guard hasDiskSpace(for: byteCount) else { return fail(ENOSPC, byteCount) }
    let descriptor = openOnDisk()
    guard descriptor >= 0 else { return fail(errno, byteCount) }
    let code = Self.reserve(byteCount, in: descriptor)
    guard code == 0 else { return fail(code, byteCount) }
    return VectorFile(owning: descriptor, byteCount: byteCount) ?? fail(ENOMEM, byteCount)
  }

  /// Gives an empty file space for a vector, and a serial number. Writing to a mapped page without space would end the
  /// process.
  ///
  /// - Returns: 0, or an error code after closing the file.
  private static func reserve(_ byteCount: Int, in descriptor: Int32) -> Int32 {
    var code = EINTR
    while code == EINTR { code = posix_fallocate(descriptor, 0, byteCount + VectorFile.serialBytes) }
    if code == 0, VectorFile.writeNewSerial(to: descriptor, byteCount: byteCount) == nil { code = errno }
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
  /// The same elements, for a node that keeps them for several steps.
  ///
  /// If a `VectorStore` has too little memory for all vectors, this is a copy on the disk. That is written once,
  /// whereas the memory can take another vector in each step.
  package var spilled: Vector { VectorStore.current?.spilled(self) ?? self }
}
