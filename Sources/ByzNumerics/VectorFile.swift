import Glibc

/// A mapped file without a name, with one vector as it travels, and then a random serial number.
///
/// It is written once and never reused. So a node, its links and its Python can use it at the same time, and it
/// disappears with the last of them, however that ends.
package final class VectorFile: @unchecked Sendable {  // Safe: written only before it is shared.
  package let descriptor: Int32
  /// The vector, without the serial number.
  package let bytes: UnsafeMutableRawBufferPointer
  /// Tells this file from a later one with the same descriptor.
  package let serial: UInt64

  package static let serialBytes = MemoryLayout<UInt64>.size

  /// Maps a file that a process of this node has made, and takes ownership of `descriptor`; nil if that fails.
  package init?(owning descriptor: Int32, byteCount: Int) {
    guard let serial = Self.serial(of: descriptor, byteCount: byteCount),
      let base = mmap(nil, byteCount, PROT_READ | PROT_WRITE, MAP_SHARED, descriptor, 0), base != MAP_FAILED
    else {
      close(descriptor)
      return nil
    }
    (self.descriptor, self.serial) = (descriptor, serial)
    bytes = UnsafeMutableRawBufferPointer(start: base, count: byteCount)
  }

  deinit {
    munmap(bytes.baseAddress, bytes.count)
    close(descriptor)
  }

  /// The path by which other processes of this user open the file, as long as this object lives.
  package var path: String { Self.path(of: descriptor, in: getpid()) }

  package static func path(of descriptor: Int32, in process: pid_t) -> String { "/proc/\(process)/fd/\(descriptor)" }

  /// The serial number of an open file; nil unless it has a vector of this size.
  package static func serial(of descriptor: Int32, byteCount: Int) -> UInt64? {
    var (status, serial) = (stat(), UInt64(0))
    guard fstat(descriptor, &status) == 0, status.st_mode & S_IFMT == S_IFREG,
      status.st_size - serialBytes == byteCount, pread(descriptor, &serial, serialBytes, byteCount) == serialBytes
    else { return nil }
    return serial
  }
}
