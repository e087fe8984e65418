import ByzHistory
import ByzProtocol
import ByzRunStore
import ByzTopology

/// Warns in a worker's log if it is slow, or if its momentums count little. The counts are medians of those that
/// servers report.
struct InfluenceWatch {
  private let worker: NodeID
  private let topology: Topology
  /// The counts at the start of the current window; nil until servers have sent some.
  private var start: MomentumCounts?
  private var latest = MomentumCounts()
  /// Steps in a window. It doubles with each warning, so that a long run's log has few.
  private var length = 100
  private var hasWarned = false

  init(of worker: NodeID, in topology: Topology) {
    self.worker = worker
    self.topology = topology
  }

  /// A warning about the last window, once it is complete. A slow worker is told as soon as that is known.
  ///
  /// - Parameter counts: the counts since the start of the run.
  mutating func warning(after counts: MomentumCounts) -> String? {
    latest = counts
    if !hasWarned, counts.steps < length, let finding = counts.finding(about: worker, in: topology), finding.isAboutTime
    {
      hasWarned = true
      return "\(finding.sentence(in: topology)); \(Finding.reference)"
    }
    // Counts fall when most servers were restarted. Then, and at the start of this process, a new window begins.
    guard let start, counts.steps >= start.steps else {
      start = counts
      return nil
    }
    let steps = counts.steps - start.steps
    guard steps >= length else { return nil }
    self.start = counts
    guard let finding = counts.finding(about: worker, since: start, in: topology) else { return nil }
    length *= 2
    return "over the last \(steps) steps, \(finding.sentence(in: topology)); \(Finding.reference)"
  }

  /// A summary of the run for the log; nil if servers have sent no counts.
  var conclusion: String? {
    guard latest.steps > 0 else { return nil }
    let steps = Double(latest.steps)
    let inTime = percent(Double(latest.inTime) / steps)
    return "in \(latest.steps) counted steps, the work of \(worker) was in time in \(inTime), and had a mean weight of "
      + "\(weightText(latest.used / steps)) (the median worker's: \(weightText(latest.medianUsed / steps)))"
  }
}
