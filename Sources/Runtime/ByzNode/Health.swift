import ByzProtocol
import ByzSystem
import Foundation
import Synchronization

/// Whether a node makes steps, and whether it hangs. Other threads can read it while the node is busy.
///
/// The main thread is *blocked* while it neither turns its loop nor uses a processor, as in a write to a dead disk.
/// Peers cannot cause that: the loop also turns while they are silent, and a flood of messages or a hard aggregation
/// takes CPU time.
final class Health: Sendable {
  /// The main loop turns at least this often, and is checked as often.
  static let turnMilliseconds = 1_000
  /// A node with a small model hangs once it has been blocked for so long.
  private static let minHang = Duration.seconds(60)
  /// A slow disk's speed.
  private static let bytesPerSecond = 10e6

  private enum Progress {
    case starting
    case running(step: Int)
    case stalled(step: Int)
  }

  private struct State {
    var progress = Progress.starting
    /// The step that was last recorded.
    var step: Int?
    /// The main thread's CPU time at the last check; nil if its loop has turned since.
    var cpuSeconds: Double?
    var blocked = Duration.zero
  }

  private let state = Mutex(State())
  /// The node hangs once it has been blocked for so long.
  private let hang: Duration

  /// - Parameter checkpointBytes: the size of one checkpoint. The main thread may wait until all are written.
  init(checkpointBytes: Double) {
    hang = Self.minHang + .seconds(Double(Checkpoint.maxCount) * checkpointBytes / Self.bytesPerSecond)
  }

  func noteStall(at step: Int) { state.withLock { $0.progress = .stalled(step: step) } }

  /// Records a turn of the main loop. Only a change of the step shows that the node runs.
  func note(step: Int) {
    state.withLock { state in
      if let previous = state.step, previous != step { state.progress = .running(step: step) }
      state.step = step
      state.cpuSeconds = nil
    }
  }

  /// Checks the calling thread for as long as this object exists.
  func startWatching() {
    var clock = clockid_t()
    guard pthread_getcpuclockid(pthread_self(), &clock) == 0 else { return }
    Thread.detachNewThread { [weak self, clock] in
      while self != nil {
        self?.check(cpuSeconds: CPUMeter.seconds(of: clock))
        usleep(UInt32(Self.turnMilliseconds) * 1_000)
      }
    }
  }

  /// Records the main thread's CPU time, `turnMilliseconds` after the last check.
  func check(cpuSeconds: Double) {
    state.withLock { state in
      let isBlocked = state.cpuSeconds == cpuSeconds
      state.blocked = isBlocked ? state.blocked + .milliseconds(Self.turnMilliseconds) : .zero
      state.cpuSeconds = cpuSeconds
    }
  }

  /// Succeeds while the node makes steps.
  var readiness: WebServer.Response {
    if let failure = failure(ifBlockedFor: StallWatch.timeout) { return failure }
    return switch state.withLock({ $0.progress }) {
    case .starting: .unavailable("starting")
    case .running(let step): Self.success("running at step \(step)")
    case .stalled(let step): .unavailable("stalled at step \(step)")
    }
  }

  /// Fails only if the node hangs, and should be restarted.
  var liveness: WebServer.Response { failure(ifBlockedFor: hang) ?? Self.success("alive") }

  private func failure(ifBlockedFor limit: Duration) -> WebServer.Response? {
    let blocked = state.withLock { $0.blocked }
    return blocked < limit ? nil : .unavailable("blocked for \(blocked.components.seconds) s")
  }

  private static func success(_ text: String) -> WebServer.Response {
    WebServer.Response("\(text)\n", type: "text/plain; charset=utf-8")
  }
}
