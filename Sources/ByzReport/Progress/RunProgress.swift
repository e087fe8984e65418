import ByzProtocol
import ByzRecord
import ByzSystem
import ByzText
import ByzTopology
import Foundation

package struct RunProgress {
  private var run: RunHistory
  private var shown: MonotonicTime?
  private let created = MonotonicTime.now
  private var began: (time: MonotonicTime, step: Int)?
  private var hasShownSpeed = false
  private var stall = RunStall()
  /// Nil in a simulation, whose time is not that of the clock.
  package var sight: RunStall.Sight?

  package init(of topology: Topology, in directory: RunDirectory) { run = RunHistory(of: topology, in: directory) }

  /// Reads the nodes' files, and shows the progress.
  ///
  /// - Parameter isDue: whether to show it even if it was shown a moment ago. Launchers on several hosts call this for
  ///   each piece of a file.
  package mutating func show(on display: Display, isDue: Bool = false) {
    let now = MonotonicTime.now
    if !isDue, let shown, now.milliseconds - shown.milliseconds < Display.refreshMilliseconds { return }
    shown = now
    update()
    // A log shows at once that training has begun.
    let isFirstSpeed = !hasShownSpeed && step > began?.step ?? .max
    hasShownSpeed = hasShownSpeed || isFirstSpeed
    display.show(progress: line, isMilestone: isFirstSpeed, view: view)
  }

  /// - Parameter now: in seconds since 1970.
  mutating func update(now: Double = Date().timeIntervalSince1970) {
    // A launcher must watch its nodes and hosts while it reads the history of a long run.
    run.update(portion: 2 << 20)
    if let sight { stall.update(run, sight, now: now) }
    // The speed is measured anew after a stall.
    if step > 0, stall.text != nil || step < began?.step ?? .max { began = (.now, step) }
  }

  /// The median of the honest servers' steps, so that lost or fast servers don't matter.
  package var step: Int { run.step }

  package var finished: Set<NodeID> { Set(run.honestServers.filter { $0.history.step >= total }.map(\.id)) }

  private var total: Int { run.topology.training.steps }

  /// The median of the latest mini-batches of the honest workers that still run.
  private var trainingLoss: Double? {
    let losses = run.honestWorkers.map(\.history.losses)
    guard let newest = losses.compactMap({ $0.values.keys.max() }).max() else { return nil }
    return median(
      of: losses.flatMap { losses in
        losses.values.filter { $0.key > newest - 5 * losses.stride }.map(\.value.value)
      })
  }

  /// For example `starting: 5 of 12 nodes are ready (20 s)`. The time increases in steps of 10 s, so that logs stay
  /// short.
  private var startingText: String {
    let ready = run.nodes.values.count(where: \.processes.isReady)
    let count = run.nodes.count
    let seconds = (MonotonicTime.now.milliseconds - created.milliseconds) / 10_000 * 10
    let waiting = run.site == nil ? "all nodes are ready: waiting for the first step" : "ready: waiting for other sites"
    return
      (ready < count
      ? "starting: \(ready) of \(count) nodes are ready" : waiting)
      + (seconds > 0 ? " (\(seconds) s)" : "")
  }

  /// For example `step 120/500  training loss 0.31  accuracy 0.9123 at 100  34.1 steps/s  11 s left`.
  var line: String {
    var parts = ["step \(step)/\(total)"]
    if step > 0, let trainingLoss { parts.append("training loss \(readable(trainingLoss))") }
    if let last = run.evaluations(\.accuracy).last {
      parts.append(String(format: "accuracy %.4f at %d", last.value, last.step))
    }
    if let text = stall.text {
      // A terminal cuts off the end of a long line.
      parts = [parts[0], text]
    } else if step == 0 {
      parts.append(startingText)
    } else if step == total {
      parts.append("finishing")
    } else if let began, step > began.step {
      let seconds = Double(MonotonicTime.now.milliseconds - began.time.milliseconds) / 1000
      let rate = Double(step - began.step) / max(seconds, 0.001)
      parts.append(speedText(rate))
      parts.append(String(format: "%.0f s left", Double(total - step) / rate))
    }
    return (run.site.map { "\($0.shown()): " } ?? "") + parts.joined(separator: "  ")
  }

  /// The progress with a row for each node, for a terminal.
  func view(in size: Display.Size) -> [String] { RunView.lines(of: run, headedBy: line, in: size) }
}
