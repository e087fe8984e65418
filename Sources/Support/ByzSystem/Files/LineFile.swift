import CProcess
import Foundation
import Synchronization

/// Appends whole lines to a file on a disk that may be full temporarily.
///
/// A line that does not fit is dropped. A partially written line is completed before the next one, since a reader may
/// already have its beginning.
package final class LineFile: Sendable {
  private let file: OwnedDescriptor
  /// The unwritten end of a line.
  private let rest: Mutex<[UInt8]>

  /// - Parameter file: opened for reading and appending.
  package init(_ file: OwnedDescriptor) {
    self.file = file
    let lineFeed = UInt8(ascii: "\n")
    var last = lineFeed
    let end = lseek(file.rawValue, 0, SEEK_END)
    if end > 0 { pread(file.rawValue, &last, 1, end - 1) }
    // Ends a line that a killed process has left incomplete.
    rest = Mutex(last == lineFeed ? [] : [lineFeed])
  }

  /// Appends `line`, which must end with a line feed. Throws the disk's error if the line is dropped.
  package func append(_ line: String) throws {
    try rest.withLock { rest in
      while !rest.isEmpty { rest.removeFirst(try rest.withUnsafeBytes { try file.borrowed.write($0) }) }
      var line = line
      rest = try line.withUTF8 { Array($0.dropFirst(try file.borrowed.write(UnsafeRawBufferPointer($0)))) }
    }
  }

  /// Sets disk space aside, so that so many more bytes fit even if the disk fills up. Not all file systems can.
  package func reserve(bytes: Int) { byz_reserve_space(file.rawValue, off_t(bytes)) }
}
