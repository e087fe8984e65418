import ByzSystem
import Foundation

/// Keeps `NodeFile.busy` in a worker's directory while its program works on a request that takes long.
struct BusyMark {
  private let path: String
  private var exists = false

  /// Quick steps cause no writes.
  private static let delayMilliseconds = 1_000

  /// Removes the mark of a process that was killed.
  init(path: String) {
    self.path = path
    unlink(path)
  }

  /// - Parameter start: when the current request began; nil if there is none.
  mutating func update(workingSince start: MonotonicTime?) {
    let isBusy = start.map { MonotonicTime.now.milliseconds - $0.milliseconds > Self.delayMilliseconds } ?? false
    guard isBusy != exists else { return }
    exists = isBusy
    if isBusy { mknod(path, S_IFREG | 0o600, 0) } else { unlink(path) }
  }
}
