import CProcess
import Foundation
import Synchronization

/// Appends whole lines to a file on a disk that may be full temporarily.
///
/// A line that does not fit is dropped. A partially written line is completed before the next one, since a reader may
/// already have its beginning.
package final class LineFile: Sendable {
  private let file: FileHandle
  /// The unwritten end of a line.
  private let rest: Mutex<[UInt8]>

  /// - Parameter file: opened for reading and appending.
  package init(_ file: FileHandle) {
    self.file = file
    let lineFeed = UInt8(ascii: "\n")
    var last = lineFeed
    let end = lseek(file.fileDescriptor, 0, SEEK_END)
    if end > 0 { pread(file.fileDescriptor, &last, 1, end - 1) }
    // Ends a line that a killed process has left incomplete.
    rest = Mutex(last == lineFeed ? [] : [lineFeed])
  }

  /// Appends `line`, which must end with a line feed. Returns false and sets errno if the line is dropped.
  package func append(_ line: String) -> Bool {
    rest.withLock { rest in
      if !rest.isEmpty { rest.removeFirst(rest.withUnsafeBytes(write)) }
      guard rest.isEmpty else { return false }
      var line = line
      return line.withUTF8 { bytes in
        let count = write(UnsafeRawBufferPointer(bytes))
        if count > 0 { rest = Array(bytes[count...]) }
        return count > 0
      }
    }
  }

  /// Sets disk space aside, so that so many more bytes fit even if the disk fills up. Not all file systems can.
  package func reserve(bytes: Int) { byz_reserve_space(file.fileDescriptor, off_t(bytes)) }

  private func write(_ bytes: UnsafeRawBufferPointer) -> Int { writePrefix(of: bytes, to: file.fileDescriptor) }
}
