import ByzProtocol
import ByzSystem
import ByzTopology

/// Brings the hosts of a run to one goal, without input or output. `RemoteNodes` drives it: it performs `actions(at:)`,
/// and passes what happens to `note`. Times are monotonic, in milliseconds.
///
/// Hosts may restart, hang and lie. So nothing that a host sends moves a deadline beyond a bound that is known when the
/// goal is set, and once the hosts of n - f nodes of each role have reached the goal, the others get little more time.
struct LaunchMachine {
  enum Action: Equatable {
    /// Open a connection, and send the order first if `withOrder`.
    case connect(withOrder: Bool)
    case apply(DesiredHostState)
    /// Close the connection, for this reason.
    case close(String)
  }

  enum Event {
    case opened
    case applied
    /// The connection has carried bytes. `status` is the last one that came over it.
    case active(hasAnswered: Bool, status: HostStatus?)
    /// The connection has ended. Another one may succeed.
    case lost
    /// The host has reported that it cannot do what it was told.
    case refused
    /// The host has violated the protocol.
    case violated
  }

  private(set) var hosts: [HostView]
  private(set) var desired: DesiredHostState
  /// When the goal was set.
  private(set) var since = 0
  /// How long the files for the goal take at 10 Mbit/s.
  private var transfer = 0
  private let topology: Topology
  /// Whether nodes survive the loss of their connection.
  private let isDetached: Bool

  /// So many connections may fail in a row before a host is not waited for.
  static let attempts = 3
  /// Pauses between connections. A host that has never answered may reject the login, and ban a client that tries
  /// often.
  private static let firstPause = 500, maxPause = 8_000, maxPauseOfStranger = 300_000

  init(hosts: [HostView], launchedAt: Double, of topology: Topology, isDetached: Bool) {
    self.hosts = hosts
    self.topology = topology
    self.isDetached = isDetached
    desired = DesiredHostState(launchedAt: launchedAt, goal: .known)
  }

  /// - Parameter transfer: how long the files for `goal` take at 10 Mbit/s.
  mutating func pursue(_ goal: LaunchGoal, transfer: Int = 0, at now: Int) {
    desired.goal = goal
    since = now
    self.transfer = transfer
    for index in hosts.indices {
      var host = hosts[index]
      if host.mayRun { host.failures = 0 }
      if case .closed = host.link { host.link = .closed(retryAt: now) }
      host.answeredAt = host.isTalking(at: now) ? now : nil
      host.reachedAt = hasReached(host) ? now : nil
      hosts[index] = host
    }
  }

  /// A host that has left stops the nodes of all earlier launches, and keeps its files until the run is removed.
  func desiredState(for host: HostView) -> DesiredHostState {
    host.hasLeft && desired.goal != .removed
      ? DesiredHostState(launchedAt: desired.launchedAt.nextDown, goal: .stopped) : desired
  }

  private func hasReached(_ host: HostView) -> Bool {
    host.status.map(desiredState(for: host).isReached) == true && !cannotDeliver(host)
  }

  /// Such a host is like one that cannot be reached: a later command asks it again.
  private func cannotDeliver(_ host: HostView) -> Bool { desired.goal == .stopped && host.lacksFiles }

  /// Whether `host` has anything to do for the goal.
  func concerns(_ host: HostView) -> Bool {
    switch desired.goal {
    case .known, .checked: !host.hasLeft
    case .running: host.mayRun || !host.hasLeft
    case .stopped: host.mayRun
    case .removed: host.mayRun || host.hasLeft
    }
  }

  /// Whether `host` says that the run was resumed from another copy of its directory.
  func isSuperseded(_ host: HostView) -> Bool { host.status.map(desiredState(for: host).isSuperseded) == true }

  /// Whether these hosts have more nodes of a role than may be Byzantine. Then they do not all lie.
  func areTooMany(_ isCounted: (HostView) -> Bool) -> Bool {
    !topology.weakQuorums(in: hosts.filter(isCounted).flatMap(\.nodes)).isEmpty
  }
}

// MARK: - Actions

extension LaunchMachine {
  /// What is to be done now, by the index of the host.
  func actions(at now: Int) -> [(host: Int, action: Action)] {
    hosts.indices.compactMap { index in action(for: hosts[index], at: now).map { (index, $0) } }
  }

  private func action(for host: HostView, at now: Int) -> Action? {
    switch host.link {
    case .abandoned:
      return nil
    case .closed(let retryAt):
      guard now >= retryAt, needsConnection(host, at: now) else { return nil }
      return .connect(withOrder: !host.hasLaunch && [.checked, .running].contains(desired.goal))
    case .open(_, let activeAt):
      guard concerns(host) else { return .close("the connection was closed") }
      if let limit = maxSilence(of: host), now - activeAt > limit {
        return .close("it \(host.hasAnswered ? "has been silent for" : "did not answer within") \(limit / 1000) s")
      }
      return host.applied == desired.goal ? nil : .apply(desiredState(for: host))
    }
  }

  /// While the nodes should run, a host is tried for ever.
  private func needsConnection(_ host: HostView, at now: Int) -> Bool {
    desired.goal == .running ? concerns(host) && !host.hasEnded && !isSuperseded(host) : awaits(host, at: now)
  }

  /// Nil if closing the connection would end the nodes. Otherwise a new connection is the fastest way to a host that
  /// has restarted.
  private func maxSilence(of host: HostView) -> Int? {
    guard host.isSeen, desired.goal == .running, !host.hasEnded else { return KeepAlive.timeout }
    return isDetached ? KeepAlive.silence : nil
  }
}

// MARK: - Deadlines

extension LaunchMachine {
  /// Whether all hosts have reached the goal, or have had their time.
  func isSettled(at now: Int) -> Bool { !hosts.contains { awaits($0, at: now) && !($0.hasLeft && isRunning) } }

  private var isRunning: Bool { desired.goal == .running }

  /// Whether `host` has not reached the goal, and still has time.
  func awaits(_ host: HostView, at now: Int) -> Bool {
    guard concerns(host), host.reachedAt == nil, host.link != .abandoned, !isSuperseded(host), !cannotDeliver(host)
    else { return false }
    let isExpected = host.hasPassed && isRunning && now < since + KeepAlive.timeout
    return (host.failures < Self.attempts || isExpected || host.isTalking(at: now)) && now < deadline(of: host)
  }

  /// No host is waited for after this time: that for a login, for nodes to save, and for the files at 1 Mbit/s.
  var lastDeadline: Int { since + KeepAlive.timeout + ChildProcess.saveTimeout + work + 10 * transfer }

  /// The least time that a host gets after its login.
  private var work: Int {
    KeepAlive.silence + (desired.goal == .checked || isRunning && hasOrder ? PreflightReport.maxMilliseconds : 0)
  }

  private var hasOrder: Bool { hosts.contains { !$0.hasLaunch } }

  private func deadline(of host: HostView) -> Int {
    guard let enoughAt else { return lastDeadline }
    let start = max(enoughAt, host.answeredAt ?? since + KeepAlive.timeout)
    return min(lastDeadline, start + max(work, 2 * (enoughAt - since)) + transfer)
  }

  /// When the hosts of n - f nodes of each role had reached the goal.
  private var enoughAt: Int? {
    hosts.compactMap(\.reachedAt).sorted().first { time in !areTooMany { $0.reachedAt ?? .max > time } }
  }

  /// Whether the launcher has given up the nodes of `host`. Those of a host that was never reached count again if it
  /// appears.
  func isLost(_ host: HostView, at now: Int) -> Bool {
    host.link == .abandoned || isSuperseded(host) || !host.mayRun && !awaits(host, at: now)
  }
}

// MARK: - Events

extension LaunchMachine {
  mutating func note(_ event: Event, of index: Int, at now: Int) {
    var host = hosts[index]
    defer { hosts[index] = host }
    switch (event, host.link) {
    case (.opened, _):
      host.link = .open(since: now, activeAt: now)
      host.hasAnswered = false
      host.status = nil
      host.isSeen = false
      host.applied = nil
    case (.applied, _):
      host.applied = desired.goal
    case (.active(let hasAnswered, let status), .open(let since, _)):
      host.link = .open(since: since, activeAt: now)
      if hasAnswered {
        host.hasAnswered = true
        host.mayRun = true
        host.answeredAt = host.answeredAt ?? now
      }
      guard let status else { return }
      host.status = status
      host.isSeen = host.isSeen || status.isSent
      if status.launchedAt == desired.launchedAt { host.hasLaunch = true }
      if host.reachedAt == nil && hasReached(host) { host.reachedAt = now }
    // A host that has its launch may refuse for a while, for example until its home directory is mounted.
    case (.refused, .open) where !host.hasLaunch, (.violated, .open):
      host.link = .abandoned
    case (.lost, .open(let since, _)), (.refused, .open(let since, _)):
      fail(&host, after: now - since, at: now)
    case (_, .closed), (_, .abandoned):
      break
    }
  }

  private func fail(_ host: inout HostView, after life: Int, at now: Int) {
    host.hasFailed = true
    if life <= Self.maxPause {
      host.failures += 1
    } else {
      // A login that has timed out is not worth another wait, unlike one that was reset.
      host.failures = host.hasAnswered ? 1 : max(host.failures + 1, Self.attempts)
    }
    let isKnown = !host.hasLeft && (host.mayRun || host.hasPassed)
    let pause = min(Self.firstPause << min(host.failures - 1, 10), isKnown ? Self.maxPause : Self.maxPauseOfStranger)
    let haveNodesEnded = !isDetached && isRunning && (host.hasAnswered || host.failures >= Self.attempts)
    host.link = haveNodesEnded ? .abandoned : .closed(retryAt: now + pause)
  }
}
