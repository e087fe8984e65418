import ByzSystem
import CZlib
import Foundation

/// A file for sequential reading, compressed by gzip or not.
final class GzipFile {
  let path: String
  private let handle: gzFile

  init(path: String) throws(DatasetError) {
    // A topology of another person may name a pipe without a writer, which would block.
    let file: OwnedDescriptor
    do { file = try OwnedDescriptor(path, options: .nonBlocking) } catch {
      throw DatasetError(file: path, problem: "cannot be opened: \(error)")
    }
    guard file.regularFile != nil else { throw DatasetError(file: path, problem: "is not a file") }
    // zlib closes the descriptor that it gets.
    guard let handle = gzdopen(fcntl(file.rawValue, F_DUPFD_CLOEXEC, 0), "rb") else {
      throw DatasetError(file: path, problem: "cannot be opened: \(Errno.last)")
    }
    gzbuffer(handle, 1 << 17)
    self.path = path
    self.handle = handle
  }

  deinit { gzclose_r(handle) }

  static func exists(_ path: String) -> Bool { access(path, F_OK) == 0 }

  func error(_ problem: String) -> DatasetError { DatasetError(file: path, problem: problem) }

  /// Fills `bytes`, less than 2 GiB. Returns false if the file ends before.
  func fill(_ bytes: inout [UInt8]) throws(DatasetError) -> Bool {
    let count = gzread(handle, &bytes, UInt32(bytes.count))
    guard count >= 0 else { throw error("cannot be read: \(status.text)") }
    return count == bytes.count
  }

  /// Reads a big-endian number of four bytes.
  func readWord() throws(DatasetError) -> Int {
    var bytes = [UInt8](repeating: 0, count: 4)
    guard try fill(&bytes) else { throw error("is truncated: it ends in the header") }
    return bytes.reduce(0) { $0 << 8 | Int($1) }
  }

  /// Throws unless the file ends here, with the length and checksum that gzip recorded.
  ///
  /// - Parameter contents: a description of the content, for the error.
  func expectEnd(after contents: String) throws(DatasetError) {
    var byte: [UInt8] = [0]
    guard try !fill(&byte) else { throw error("continues after its \(contents)") }
    // All data are there, but a copy lacks gzip's last bytes.
    guard status.code == Z_OK else { throw error("is truncated: the gzip checksum is missing") }
  }

  private var status: (code: Int32, text: String) {
    var code = Z_OK
    let text = gzerror(handle, &code).map { String(cString: $0) } ?? "zlib error \(code)"
    // zlib prepends its name for a file that it has not opened itself, such as <fd:9>.
    let parts = text.split(separator: ": ", maxSplits: 1)
    return (code, text.hasPrefix("<fd:") ? parts.last.map(String.init) ?? text : text)
  }
}
