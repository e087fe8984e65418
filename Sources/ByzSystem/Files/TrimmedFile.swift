import CProcess
import Foundation

/// Removes the oldest lines of a file that is larger than `limit` bytes, and keeps half as many bytes. Ignores
/// failures.
///
/// The file is changed in place, because other processes append to it, and because that needs no free space. If this
/// process is killed meanwhile, the newest lines are still at the end. A line that another process appends between the
/// last reading and the truncation is lost.
///
/// - Parameters:
///   - path: the file.
///   - limit: the size in bytes up to which nothing is removed.
///   - firstLine: replaces the removed lines; short, and without a line feed. It must differ each time: see
///     `UntrustedFile.head`.
package func trimFile(at path: String, above limit: Int, firstLine: @autoclosure () -> String) {
  var status = stat()
  guard lstat(path, &status) == 0, status.st_size > limit, let file = try? openOrCreate(at: path, mode: 0o666) else {
    return
  }
  defer { close(file) }
  // A hole at the start stands for lines from another host, which only the launcher has.
  guard status.st_size - byz_next_data(file, 0) > limit / 2 else { return }
  let first = Array(firstLine().utf8)
  var buffer = [UInt8](repeating: 0, count: 1 << 16)
  var source = Int(status.st_size) - limit / 2
  var target = first.count
  while target < limit, case let count = pread(file, &buffer, buffer.count, off_t(source)), count != 0 {
    guard count > 0 else { return }
    source += count
    // The copy begins with a line feed, which ends the first line.
    let part = target > first.count ? buffer[..<count] : buffer[..<count].drop { $0 != UInt8(ascii: "\n") }
    guard part.withUnsafeBytes({ pwrite(file, $0.baseAddress, $0.count, off_t(target)) }) == part.count else { return }
    target += part.count
  }
  guard ftruncate(file, off_t(target)) == 0 else { return }
  // Written last, so that readers that have seen an intermediate state start again.
  let line = first + [UInt8(ascii: "\n")]
  pwrite(file, line, line.count, 0)
}

extension UntrustedFile {
  /// The first bytes. They change when `trimFile` removes lines, which tells readers that their offsets are invalid.
  package var head: Data { (try? part(from: 0, atMost: 256)) ?? Data() }
}
