import ByzProtocol

/// What a launcher knows about a host. Only `LaunchMachine` changes it. Times are monotonic, in milliseconds.
struct HostView {
  enum Link: Equatable {
    case closed(retryAt: Int)
    /// `activeAt` is when the connection was opened, or last carried bytes.
    case open(since: Int, activeAt: Int)
    /// No connection is open, and none will be.
    case abandoned
  }

  /// Empty if the host has left the run.
  let nodes: [NodeID]
  /// Whether nodes may run there: it may have got an order, from this launcher or an earlier one.
  var mayRun: Bool
  /// Whether it is never sent the order. After a restart, a host may not see its files for a while. A second start
  /// would lack the record of what its nodes have signed.
  var hasLaunch: Bool
  /// Whether it has passed its preflight, so that a failed login is a temporary fault.
  var hasPassed = false
  /// Whether an earlier command has fetched all its files, or knew that it has none.
  var wasFetched = false

  var link = Link.closed(retryAt: .min)
  /// The connections in a row that failed early.
  var failures = 0
  /// Whether any connection has failed.
  var hasFailed = false

  // MARK: Of the last connection

  var hasAnswered = false
  var status: HostStatus?
  /// Whether the launcher has been up to date.
  var isSeen = false
  /// The goal that it was sent.
  var applied: LaunchGoal?

  // MARK: Of the current goal

  var answeredAt: Int?
  var reachedAt: Int?

  var hasLeft: Bool { nodes.isEmpty }

  /// Whether its nodes have ended for good, and it has sent their files.
  var hasEnded: Bool { status?.isIdle == true && status?.isSent == true }

  /// Whether it does not see the files that it still has to send. They may be gone, or not mounted yet.
  var lacksFiles: Bool { hasLaunch && !hasLeft && !wasFetched && hasEnded && status?.launchedAt == nil }

  /// Whether it has answered on the open connection, and has not fallen silent.
  func isTalking(at now: Int) -> Bool {
    guard case .open(_, let activeAt) = link else { return false }
    return hasAnswered && now - activeAt < KeepAlive.silence
  }

  /// Whether the launcher does not see the host, and tries to.
  func isUnreachable(at now: Int) -> Bool {
    link != .abandoned && !hasEnded && (isSeen ? !isTalking(at: now) : hasFailed)
  }
}
