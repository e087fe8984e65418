import Glibc

/// An unnamed, memory-mapped file that holds the stored bytes of one vector.
///
/// The contents do not change while the vector is in use. So a node, its links and its Python process can read it at
/// the same time.
///
/// A file on disk disappears when the last process closes it. A file in memory is reused for one vector after another,
/// and each use is a *loan*: an open file description with a shared `flock`. The kernel releases the lock with the
/// loan's last descriptor and mapping, even if their process crashes.
///
/// Python opens the file anew, and takes no lock. That is safe because a node keeps the loan until Python has answered.
package final class VectorFile: @unchecked Sendable {  // Safe: written only before it is shared.
  package let descriptor: Int32
  package let base: UnsafeMutableRawPointer
  package let bytes: UnsafeMutableRawBufferPointer
  /// The owner of the mapping if this is a loan; otherwise nil.
  private let lender: VectorFile?

  /// Maps a file that a process of this node has made, and takes ownership of `descriptor`; nil if that fails.
  package init?(owning descriptor: Int32, byteCount: Int) {
    var status = stat()
    // All pages will be used, and mapping them at once saves a page fault for each.
    let flags = MAP_SHARED | MAP_POPULATE
    guard fstat(descriptor, &status) == 0, status.st_size == byteCount,
      let base = mmap(nil, byteCount, PROT_READ | PROT_WRITE, flags, descriptor, 0), base != MAP_FAILED
    else {
      close(descriptor)
      return nil
    }
    self.descriptor = descriptor
    self.base = base
    lender = nil
    bytes = UnsafeMutableRawBufferPointer(start: base, count: byteCount)
  }

  private init(owning descriptor: Int32, lentBy lender: VectorFile) {
    self.descriptor = descriptor
    self.lender = lender
    base = lender.base
    bytes = lender.bytes
  }

  deinit {
    if lender == nil { munmap(base, bytes.count) }
    close(descriptor)
  }

  /// The path by which this process opens the file anew, as long as this object lives.
  package var path: String { "/proc/self/fd/\(descriptor)" }
}

// MARK: - Loans

extension VectorFile {
  /// Whether any process still has a loan of this file.
  var isLent: Bool {
    guard flock(descriptor, LOCK_EX | LOCK_NB) == 0 else { return true }
    flock(descriptor, LOCK_UN)
    return false
  }

  /// Starts a loan, so that another vector can reuse this file; nil if it cannot be opened or locked.
  ///
  /// - Precondition: the file is not lent.
  func lend() -> VectorFile? {
    let loan = open(path, O_RDWR | O_CLOEXEC)
    guard loan >= 0 else { return nil }
    guard flock(loan, LOCK_SH | LOCK_NB) == 0 else {
      close(loan)
      return nil
    }
    return VectorFile(owning: loan, lentBy: self)
  }

  func isLoan(of file: VectorFile) -> Bool { lender === file }
}
