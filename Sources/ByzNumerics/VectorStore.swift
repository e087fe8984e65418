import Glibc
import Synchronization

/// A directory on a disk that holds the large vectors of a process, each as a `VectorFile`.
///
/// The kernel keeps as much of them in memory as there is room for, and takes that memory back when it needs it.
package final class VectorStore: Sendable {
  /// The store of this process; nil if its vectors are in memory.
  package static var current: VectorStore? {
    get { isSet.load(ordering: .relaxed) ? shared.withLock { $0 } : nil }
    set {
      shared.withLock { $0 = newValue }
      isSet.store(newValue != nil, ordering: .relaxed)
    }
  }

  private static let shared = Mutex<VectorStore?>(nil)
  private static let isSet = Atomic(false)

  /// Smaller vectors are always in memory.
  package static let minBytes = 1 << 19

  /// Whether this process keeps a vector of this size in a file.
  package static func takes(_ byteCount: Int) -> Bool { byteCount >= minBytes && current != nil }

  package let directory: String
  /// The space in bytes that stays free, so that a node can still write its checkpoint and its summary.
  package let headroom: Int
  private let firstFailure = Mutex<String?>(nil)

  package init(in directory: String, headroom: Int) { (self.directory, self.headroom) = (directory, headroom) }

  /// Why a file could not be made; nil if all could. The process should then end, since its vectors go to memory.
  package var failure: String? { firstFailure.withLock { $0 } }

  /// A new file with reserved space; nil if the vector is small, or after setting `failure`.
  package func makeFile(byteCount: Int) -> VectorFile? {
    guard byteCount >= Self.minBytes else { return nil }
    var (path, space) = (Array("\(directory)/vector-XXXXXX".utf8CString), statvfs())
    let descriptor = mkstemp(&path)
    guard descriptor >= 0 else { return fail(errno, byteCount) }
    unlink(path)
    _ = fcntl(descriptor, F_SETFD, FD_CLOEXEC)
    let isFull = fstatvfs(descriptor, &space) == 0 && space.f_bavail * space.f_frsize < UInt(byteCount + headroom)
    // Writing to a mapped page without space on the disk would end the process.
    var code = isFull ? ENOSPC : EINTR
    while code == EINTR { code = posix_fallocate(descriptor, 0, byteCount + VectorFile.serialBytes) }
    var serial = UInt64.random(in: .min ... .max)
    if code == 0, pwrite(descriptor, &serial, VectorFile.serialBytes, byteCount) < 0 { code = errno }
    guard code == 0 else {
      close(descriptor)
      return fail(code, byteCount)
    }
    return VectorFile(owning: descriptor, byteCount: byteCount) ?? fail(ENOMEM, byteCount)
  }

  private func fail(_ code: Int32, _ byteCount: Int) -> VectorFile? {
    let reason = String(cString: strerror(code))
    firstFailure.withLock { $0 = $0 ?? "cannot keep another vector of \(byteCount) bytes in \(directory): \(reason)" }
    return nil
  }
}
