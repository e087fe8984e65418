import Glibc

/// An unnamed, memory-mapped file that holds the stored bytes of one vector, followed by a random serial number.
///
/// The contents do not change while the vector is in use. So a node, its links and its Python process can read it at
/// the same time.
///
/// A file on disk disappears when the last process closes it. A file in memory is reused for one vector after another,
/// and each use is a *loan*: an open file description with a shared `flock`. The kernel releases the lock with the
/// loan's last descriptor and mapping, even if their process crashes.
///
/// Python and peers open the file anew, and take no lock. That is safe because a node keeps the loan until Python has
/// answered, and peers check the serial number after they have copied the vector.
package final class VectorFile: @unchecked Sendable {  // Safe: written only before it is shared.
  package let descriptor: Int32
  /// The vector, without the serial number.
  package let bytes: UnsafeMutableRawBufferPointer
  /// Tells this vector from a later one with the same descriptor, or in the same file.
  package let serial: UInt64
  /// The owner of the mapping if this is a loan; otherwise nil.
  private let lender: VectorFile?

  package static let serialBytes = MemoryLayout<UInt64>.size

  /// Maps a file that a process of this node has made, and takes ownership of `descriptor`; nil if that fails.
  package init?(owning descriptor: Int32, byteCount: Int) {
    guard let serial = Self.serial(of: descriptor, byteCount: byteCount),
      let base = mmap(nil, byteCount, PROT_READ | PROT_WRITE, MAP_SHARED, descriptor, 0), base != MAP_FAILED
    else {
      close(descriptor)
      return nil
    }
    self.descriptor = descriptor
    self.serial = serial
    lender = nil
    bytes = UnsafeMutableRawBufferPointer(start: base, count: byteCount)
  }

  private init(owning descriptor: Int32, serial: UInt64, lentBy lender: VectorFile) {
    self.descriptor = descriptor
    self.serial = serial
    self.lender = lender
    bytes = lender.bytes
  }

  deinit {
    if lender == nil { munmap(bytes.baseAddress, bytes.count) }
    close(descriptor)
  }

  /// The path by which other processes of this user open the file, as long as this object lives.
  package var path: String { Self.path(of: descriptor, in: getpid()) }

  package static func path(of descriptor: Int32, in process: pid_t) -> String { "/proc/\(process)/fd/\(descriptor)" }

  /// The serial number of an open file; nil unless it has a vector of this size.
  package static func serial(of descriptor: Int32, byteCount: Int) -> UInt64? {
    var status = stat()
    var serial = UInt64(0)
    guard fstat(descriptor, &status) == 0, status.st_mode & S_IFMT == S_IFREG,
      status.st_size - serialBytes == byteCount, pread(descriptor, &serial, serialBytes, byteCount) == serialBytes
    else { return nil }
    return serial
  }

  /// Writes a random serial number behind the vector, and returns it; nil on failure.
  static func writeNewSerial(to descriptor: Int32, byteCount: Int) -> UInt64? {
    var serial = UInt64.random(in: .min ... .max)
    return pwrite(descriptor, &serial, serialBytes, byteCount) == serialBytes ? serial : nil
  }
}

// MARK: - Loans

extension VectorFile {
  /// Whether any process still has a loan of this file.
  var isLent: Bool {
    guard flock(descriptor, LOCK_EX | LOCK_NB) == 0 else { return true }
    flock(descriptor, LOCK_UN)
    return false
  }

  /// Starts a loan, with a new serial number, so that another vector can reuse this file; nil if it cannot be opened,
  /// locked or written.
  ///
  /// - Precondition: the file is not lent.
  func lend() -> VectorFile? {
    let loan = open("/proc/self/fd/\(descriptor)", O_RDWR | O_CLOEXEC)
    guard loan >= 0 else { return nil }
    guard flock(loan, LOCK_SH | LOCK_NB) == 0, let serial = Self.writeNewSerial(to: loan, byteCount: bytes.count) else {
      close(loan)
      return nil
    }
    return VectorFile(owning: loan, serial: serial, lentBy: self)
  }

  func isLoan(of file: VectorFile) -> Bool { lender === file }
}
