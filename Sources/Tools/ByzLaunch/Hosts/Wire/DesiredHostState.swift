/// What a launcher wants of a run's hosts. The names are part of the wire format and of `hosts.json`.
package enum LaunchGoal: String, Codable, Sendable {
  /// The hosts only say what they have.
  case known
  /// They have checked that their nodes can run.
  case checked
  case running
  /// Their nodes have ended for good, and the launcher has the files.
  case stopped
  case removed
}

/// The state to which a host is to bring a run. Applying it twice is the same as applying it once.
struct DesiredHostState: Codable, Equatable {
  /// Identifies the launch. A launch that resumes another has a later time.
  let launchedAt: Double
  var goal: LaunchGoal
}

/// The facts about a run on one host. A launcher does not trust them.
struct HostStatus: Codable, Equatable {
  enum Phase: String, Codable, CaseIterable {
    /// The run has no directory.
    case absent
    /// The nodes should run, and have no supervisor: they are new, or have died with it.
    case down
    case starting, running, stopping
    /// No node runs, and none will without a new launch.
    case ended
  }

  /// The last launch for which the host has got an order.
  var launchedAt: Double?
  var phase: Phase
  /// Whether the host has done what it can to reach the desired state, and has sent the files that its nodes had in
  /// this phase.
  var isSent = false
  /// Whether it has started nodes again that had died, since the connection was opened.
  var hasRestarted = false
  var preflight: PreflightReport?

  /// Whether nodes have a process, or are about to.
  var hasNodes: Bool { [.starting, .running, .stopping].contains(phase) }

  /// Whether no node runs or should run.
  var isIdle: Bool { phase == .ended || phase == .absent }
}

extension DesiredHostState {
  enum Step: Equatable {
    case nothing
    /// Replace the last launch by that of the order.
    case prepare
    case start, stop, remove
    /// The nodes should run, but the host has missed their launch, or has lost its record of it.
    case refuse
  }

  /// Whether the host has a later launch. It then ignores this state, which comes from an old copy of the run.
  func isSuperseded(on host: HostStatus) -> Bool { host.launchedAt ?? launchedAt > launchedAt }

  /// What a host does next. Nodes of an earlier launch are always stopped, since they must not take part.
  ///
  /// - Parameter hasOrder: whether the launcher has sent what the launch needs.
  func step(on host: HostStatus, hasOrder: Bool) -> Step {
    guard !isSuperseded(on: host) else { return .nothing }
    return switch goal {
    case .known, .checked: .nothing
    case .running where host.launchedAt == launchedAt: host.phase == .down ? .start : .nothing
    // A launcher that only watches must not stop nodes that may be those of its own launch.
    case .running where host.launchedAt == nil && !hasOrder: .refuse
    case .running: !host.isIdle ? .stop : hasOrder ? .prepare : .refuse
    case .stopped: host.isIdle ? .nothing : .stop
    case .removed: host.phase == .absent ? .nothing : host.isIdle ? .remove : .stop
    }
  }

  func isReached(on host: HostStatus) -> Bool {
    guard host.isSent, !isSuperseded(on: host) else { return false }
    return switch goal {
    case .known: true
    case .checked: host.preflight != nil
    case .running: host.launchedAt == launchedAt && (host.phase == .running || host.phase == .ended)
    case .stopped: host.isIdle
    case .removed: host.phase == .absent
    }
  }
}
