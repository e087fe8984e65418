import ByzSystem
import Foundation

/// Copies standard error of ssh or srun, which a host can write to, into a file of at most 1 MiB. It replaces that of
/// the last connection.
final class ErrorLog {
  let path: String
  /// Nil once it is closed.
  var pipe: OwnedDescriptor?
  private var remaining = 1 << 20
  private let file: OwnedDescriptor

  /// - Parameter pipe: the nonblocking end from which to read.
  init(path: String, from pipe: OwnedDescriptor) throws {
    self.path = path
    self.pipe = pipe
    unlink(path)
    file = try OwnedDescriptor.appending(to: path)
  }

  /// Copies available output without waiting. Output beyond the limit is dropped, so that the child never blocks.
  func work() {
    guard let bytes = pipe?.readAvailable(upTo: 1 << 16)?.prefix(remaining) else { return pipe = nil }
    // A full disk must not end a run.
    try? file.write(contentsOf: bytes)
    remaining -= bytes.count
  }
}
