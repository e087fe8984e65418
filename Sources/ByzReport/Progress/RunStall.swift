import ByzMetrics
import ByzProtocol
import ByzRecord
import ByzTopology
import Foundation

/// Finds out whether a run has stopped making steps, since when, and for whom it waits.
package struct RunStall {
  /// What a launcher knows beside the nodes' files.
  package struct Sight {
    let launchedAt: Double
    let down: Set<NodeID>
    let unreachable: Set<NodeID>

    /// - Parameters:
    ///   - launchedAt: in seconds since 1970.
    ///   - down: nodes that have ended, or wait for their restart.
    ///   - unreachable: nodes whose hosts the launcher does not see.
    package init(launchedAt: Double, down: Set<NodeID>, unreachable: Set<NodeID>) {
      self.launchedAt = launchedAt
      self.down = down
      self.unreachable = unreachable
    }
  }

  /// For example `stalled since 14:02:11, waiting for server-0, server-3 (unreachable)`; nil while the run makes steps.
  private(set) var text: String?
  /// The run's step, since when it is known here, and whether it was seen to change.
  private var last: (step: Int, seenAt: Double, isChange: Bool)?

  /// A run has stalled after so many seconds without a step, and after `stepsMin` times its usual step.
  private static let secondsMin = 10.0, stepsMin = 4.0

  /// - Parameter now: in seconds since 1970.
  mutating func update(_ run: RunHistory, _ sight: Sight, now: Double) {
    if last?.step != run.step { last = (run.step, now, last != nil) }
    text = nil
    // A site may also wait for others before the first step, and for the final model.
    guard let last, run.site != nil || 1..<run.topology.training.steps ~= last.step,
      now - last.seenAt >= max(Self.secondsMin, Self.stepsMin * run.usualStepSeconds)
    else { return }
    if [0, run.topology.training.steps].contains(last.step) {
      if !run.stallReports.accused.isEmpty { text = "waiting for \(Self.missing(in: run, sight))" }
      return
    }
    // The hosts' clocks are used only for what happened before this command began.
    let since = last.isChange ? last.seenAt : min(max(run.lastStepAt ?? 0, sight.launchedAt, 0), last.seenAt)
    let time = localTime(time_t(since), format: now - since < 43_200 ? "%H:%M:%S" : "%Y-%m-%d %H:%M:%S")
    let isBlind = 2 * run.honestServers.count { sight.unreachable.contains($0.id) } > run.honestServers.count
    text = "stalled \(isBlind ? "or out of sight " : "")since \(time), waiting for \(Self.missing(in: run, sight))"
  }

  private static func missing(in run: RunHistory, _ sight: Sight) -> String {
    let starting = run.nodes.filter { !$0.value.processes.isReady }.keys
    let (accused, waiting) = run.stallReports
    var groups = [
      ("unreachable", sight.unreachable), ("not running", sight.down), ("starting", Set(starting)),
      // A node that waits itself has nothing to send.
      ("silent", accused.subtracting(waiting)),
    ]
    if groups.allSatisfy(\.1.isEmpty) { groups = [("not heard by their peers", accused)] }
    var named: Set<NodeID> = []
    let parts = groups.compactMap { reason, nodes -> String? in
      let new = nodes.sorted().filter { named.insert($0).inserted }
      return new.isEmpty ? nil : "\(new.map(\.description).joined(separator: ", ")) (\(reason))"
    }
    if parts.isEmpty { return "a quorum; no node is known to be missing" }
    let servers = run.topology.quorums.servers
    let lacksServers = accused.count { $0.role == .server } > servers.count - servers.quorum
    let mayHaveMissedEnd = run.site != nil && run.step > 0 && lacksServers
    return (parts + (mayHaveMissedEnd ? [Topology.adviceAfterMissedEnd] : [])).joined(separator: "; ")
  }
}

extension RunHistory {
  /// The median over the honest servers, and over their last steps. That of a single step counts from the start.
  fileprivate var usualStepSeconds: Double {
    let times = leadingNodes.compactMap { _, history in
      let steps = (history.lastSteps.count == 1 ? [(step: 0, time: 0)] : []) + history.lastSteps
      let durations = zip(steps, steps.dropFirst()).filter { $1.step > $0.step }
        .map { ($1.time - $0.time) / Double($1.step - $0.step) }
      return median(of: durations)
    }
    return median(of: times) ?? 0
  }

  /// When the honest servers recorded their last step, in seconds since 1970.
  fileprivate var lastStepAt: Double? {
    median(
      of: leadingNodes.compactMap { _, history in
        history.lastSteps.last.flatMap { last in history.processes.began.map { $0 + last.time } }
      })
  }

  /// From the logs: the nodes that report a stall at their last step, and those that more of them than may be
  /// Byzantine call silent. A site believes each of its own nodes.
  fileprivate var stallReports: (accused: Set<NodeID>, waiting: Set<NodeID>) {
    var waiting: Set<NodeID> = []
    var witnesses: [NodeID: Set<NodeID>] = [:]
    for (node, history) in nodes {
      guard let log = try? directory.open(directory.log(of: node)),
        let end = try? log.part(from: max(0, log.size - 8_192), atMost: 8_192)
      else { continue }
      // A node that has made no step since its start is "still" at step 0, also in a resumed run.
      let pattern = site == nil ? /stalled at step (\d+)(.*)/ : /(?:stalled|still) at step (\d+)(.*)/
      guard let (_, digits, report) = String(decoding: end, as: UTF8.self).matches(of: pattern).last?.output,
        let step = Int(digits),
        step >= history.step - 1 || (site != nil && step == 0 && history.step < topology.training.steps)
      else { continue }
      waiting.insert(node)
      for word in report.split(separator: " ") {
        if let peer = NodeID(word), topology.quorums.contains(peer) { witnesses[peer, default: []].insert(node) }
      }
    }
    return (Set(witnesses.filter { site != nil || !topology.weakQuorums(in: $0.value).isEmpty }.keys), waiting)
  }
}
