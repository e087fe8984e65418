import ByzSystem
import Foundation
import Logging
import Synchronization

package final class MetricsLog {
  /// What bounds the size of the file, in bytes.
  package enum Bound {
    /// New lines are dropped.
    case limit(Int)
    /// Old lines are removed.
    case trimmed(above: Int)
  }

  private let path: String
  private let file: LineFile
  private let clock: NodeClock
  private let logger: Logger?
  private let spared: Int
  private let bound: Bound
  /// The file's size in bytes, if nothing had been removed.
  private var size: Int
  /// The number of lines that were dropped because the disk or the file was full. Training continues without them.
  package private(set) var missingLines = 0
  /// The number of earlier processes of the node since the run's start, or since it was last resumed.
  package let previousStarts: Int
  private var text = ""
  private let failure = Mutex<String?>(nil)

  /// Why the disk has refused the last line; nil if it has not. Any thread may read this.
  package var writeFailure: String? { failure.withLock { $0 } }

  /// Opens the file at its end, so that a restarted node continues it.
  ///
  /// - Parameters:
  ///   - isContinued: whether the whole run was stopped and resumed.
  ///   - logger: gets one warning if the disk is full.
  ///   - spared: the free bytes needed to continue once the disk was full. Space that is freed for a checkpoint is not
  ///     for metrics.
  ///   - bound: what happens when the file is large.
  package init(
    path: String, isContinued: Bool = false, clock: NodeClock = .real, logger: Logger? = nil, sparing spared: Int = 0,
    bound: Bound = .limit(.max)
  ) throws {
    self.path = path
    self.spared = spared
    self.bound = bound
    self.clock = clock
    self.logger = logger
    // Before the file is read, since this throws for a pipe or a device.
    file = LineFile(try OwnedDescriptor.appending(to: path))
    size = (try? UntrustedFile(path).size) ?? 0
    // An untrusted file may have any size.
    var previous = MetricsFollower(TailReader(path: path, last: 1 << 30))
    if !isContinued { previous.update() }
    previousStarts = previous.processes.starts
  }

  private var isRoomSpared: Bool {
    var status = statvfs()
    return statvfs(path, &status) != 0 || Double(status.f_bavail) * Double(status.f_frsize) >= Double(spared)
  }

  /// - Parameter seconds: the time of the event since the node's start; nil for now.
  package func write(_ event: MetricsEvent, at seconds: Double? = nil) {
    if missingLines > 0, !isRoomSpared {
      missingLines += 1
      return
    }
    text.removeAll(keepingCapacity: true)
    MetricsLine(seconds: seconds ?? clock.elapsed(), event: event).write(to: &text)
    let length = text.utf8.count
    if case .limit(let limit) = bound, length > limit - size {
      return drop("it has reached its limit of \(limit) bytes")
    }
    var reason: String?
    do { try file.append(text) } catch { reason = "\(error)" }
    failure.withLock { $0 = reason }
    if let reason { return drop(reason) }
    size += length
    // The size is checked 128 times until the limit is reached.
    if case .trimmed(let limit) = bound, size % max(1, limit / 128) < length {
      trimFile(at: path, above: limit, firstLine: "{\"seconds\":\(clock.elapsed()),\"trimmed\":\(clock.time())}")
    }
  }

  private func drop(_ reason: String) {
    missingLines += 1
    if missingLines == 1 { logger?.warning("cannot write \(path): \(reason); the node continues without metrics") }
  }
}
