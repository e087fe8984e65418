import ByzSystem
import Foundation

/// Copies standard error of ssh or srun, which a host can write to, into a file of at most 1 MiB. It replaces that of
/// the last connection.
final class ErrorLog {
  let path: String
  let reading: Int32
  /// The descriptor to which the child process writes. Close it here once the child has started.
  let writing: Int32
  private(set) var isOpen = true
  private var remaining = 1 << 20
  private let file: FileHandle

  init(path: String) throws {
    self.path = path
    unlink(path)
    file = try FileHandle.appending(to: path)
    let pipe = try PrivatePipe()
    reading = pipe.reading
    writing = pipe.writing
    _ = fcntl(reading, F_SETFL, O_NONBLOCK)
  }

  /// Copies available output without waiting. Output beyond the limit is dropped, so that the child never blocks.
  func work() {
    var bytes = [UInt8](repeating: 0, count: 1 << 16)
    guard isOpen else { return }
    let count = read(reading, &bytes, bytes.count)
    if count > 0 {
      // A full disk must not end a run.
      try? file.write(contentsOf: bytes.prefix(min(count, remaining)))
      remaining -= min(count, remaining)
    } else if count == 0 || errno != EAGAIN && errno != EINTR {
      end()
    }
  }

  func end() {
    if isOpen { close(reading) }
    isOpen = false
  }
}
