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
  guard lstat(path, &status) == 0, status.st_size > limit, let owner = try? OwnedDescriptor.updating(path) else {
    return
  }
  let file = owner.borrowed
  // A hole at the start stands for lines from another host, which only the launcher has.
  guard status.st_size - byz_next_data(file.rawValue, 0) > limit / 2 else { return }
  let first = Array(firstLine().utf8)
  var source = Int(status.st_size) - limit / 2
  var target = first.count
  while target < limit {
    guard let bytes = try? owner.read(upTo: 1 << 16, from: source) else { return }
    if bytes.isEmpty { break }
    source += bytes.count
    // The copy begins with a line feed, which ends the first line.
    let part = target > first.count ? bytes[...] : bytes.drop { $0 != UInt8(ascii: "\n") }
    guard let count = try? file.writeAll(toAbsoluteOffset: Int64(target), part) else { return }
    target += count
  }
  guard (try? file.resize(to: Int64(target))) != nil else { return }
  // Written last, so that readers that have seen an intermediate state start again.
  _ = try? owner.borrowed.writeAll(toAbsoluteOffset: 0, first + [UInt8(ascii: "\n")])
}

extension UntrustedFile {
  /// The first bytes. They change when `trimFile` removes lines, which tells readers that their offsets are invalid.
  package var head: Data { (try? part(from: 0, atMost: 256)) ?? Data() }
}
