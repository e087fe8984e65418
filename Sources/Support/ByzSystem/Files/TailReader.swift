import CProcess
import Foundation

/// Reads the lines that another process appends to a file. Starts again when `trimFile` has changed the file.
package struct TailReader: Sendable {
  private let path: String
  private let root: String?
  private let limit: Int
  private let last: Int
  private var offset = 0
  private var head = Data()
  /// Why the file, or the rest of it, cannot be read; nil while it is missing.
  package private(set) var problem: ReadFailure?
  /// How often it has started again.
  package private(set) var rewinds = 0

  /// Only the end of a longer line is read. Nodes write shorter ones.
  private static let pieceSize = 1 << 18

  /// - Parameters:
  ///   - path: the file, which may be missing.
  ///   - root: see `UntrustedFile.init`.
  ///   - limit: the most bytes that are read of the file in total.
  ///   - last: how many bytes before the end the first reading begins.
  package init(path: String, beneath root: String? = nil, atMost limit: Int = .max, last: Int = .max) {
    self.path = path
    self.root = root
    self.limit = limit
    self.last = last
  }

  /// Calls `body` with each line completed since the last call, without its line feed.
  ///
  /// - Parameters:
  ///   - portion: after about so many bytes, the rest is left for the next call.
  ///   - body: gets the lines.
  package mutating func read(portion: Int = .max, _ body: (UnsafeRawBufferPointer) -> Void) {
    let file: UntrustedFile
    do {
      file = try UntrustedFile(path, beneath: root)
      problem = nil
    } catch {
      problem = error.isMissing ? nil : error
      return
    }
    let previous = head
    head = file.head
    if file.size < offset || !head.starts(with: previous) {
      offset = 0
      rewinds += 1
    }
    guard file.size > offset else { return }
    if offset == 0 { offset = max(0, file.size - last) }
    let buffer = UnsafeMutableRawBufferPointer.allocate(byteCount: Self.pieceSize, alignment: 1)
    defer { buffer.deallocate() }
    let start = offset
    while offset - start < portion, case let room = min(buffer.count, limit - offset), room > 0,
      case let count = pread(file.descriptor.rawValue, buffer.baseAddress, room, off_t(offset)), count > 0
    {
      var rest = UnsafeRawBufferPointer(rebasing: buffer[..<count])
      while let line = rest.baseAddress, let end = memchr(line, Int32(UInt8(ascii: "\n")), rest.count) {
        let length = UnsafeRawPointer(end) - line
        body(UnsafeRawBufferPointer(start: line, count: length))
        rest = UnsafeRawBufferPointer(rebasing: rest[(length + 1)...])
      }
      if rest.count == buffer.count {
        // Skips holes: a sparse file may have any size.
        offset = Int(byz_next_data(file.descriptor.rawValue, off_t(offset + count)))
      } else if rest.count < count {
        offset += count - rest.count
      } else {
        break
      }
    }
    if file.size > limit { problem = UntrustedFile.tooLarge(limit) }
  }
}
