import ByzAdversary
import ByzProtocol
import ByzRunStore
import ByzSystem
import Foundation

/// How nodes are started and restarted.
package struct StartPolicy: Codable, Sendable {
  /// Whether all nodes were stopped, and continue from their checkpoints.
  package var isResuming: Bool
  /// Whether killed nodes are restarted.
  package var restarts: Bool
  /// Where `server-0` serves its metrics for Prometheus; nil for nowhere.
  package var metrics: WebAddress?

  package init(isResuming: Bool = false, restarts: Bool = true, metrics: WebAddress? = nil) {
    self.isResuming = isResuming
    self.restarts = restarts
    self.metrics = metrics
  }

  /// The number of ports that are reserved for servers. Those of workers follow.
  package static let maxServers = 100

  func metrics(of node: NodeID) -> WebAddress? {
    metrics?.advanced(by: node.index + (node.role == .worker ? Self.maxServers : 0))
  }
}

/// Nodes as child processes. Their exits are written to the run directory.
///
/// A node is restarted with exponential backoff if `RestartEffect` says that this helps. Where that is unknown, it is
/// tried only soon after another restart, or after one of the host, whose data may appear later than its SSH server.
/// Nodes that users start by hand are watched, too. An injected crash or restart overrides all this.
final class NodeProcesses {
  private let directory: RunDirectory
  private let executable: String
  private let keys: String?
  /// Python files that the nodes may execute, besides those beside the topology.
  private let code: [String]
  private let policy: StartPolicy
  private var children: [NodeID: ChildProcess] = [:]
  /// The last recorded exit of each node; `.restarted` if it runs again.
  private var known: [NodeID: NodeExit] = [:]
  private var restarts: [NodeID: Restarts] = [:]
  /// The size of each node's metrics when its last process began.
  private var earlierBytes: [NodeID: Int] = [:]
  /// The same for its log.
  private var earlierLogBytes: [NodeID: Int] = [:]
  /// For how long the exit of a node is held back if a shutdown of the host may have caused it, in milliseconds.
  private let shutdownGrace: Int
  /// The exits that are held back. If this process is stopped meanwhile, their nodes count as stopped, too.
  private var heldExits: [NodeID: (exit: NodeExit, until: MonotonicTime)] = [:]
  private var paused: Set<NodeID> = []
  /// For each node, the events that have not been searched for an injection yet.
  private var events: [NodeID: TailReader] = [:]
  private var isStopping = false
  private let childWatch: any DispatchSourceSignal
  /// Signalled when a node has ended; ends `wait`.
  let wake = DispatchSemaphore(value: 0)

  struct Restarts {
    /// After so many early ends in a row, the node is not restarted.
    private static let maxEarlyEnds = 8
    /// A process that runs for longer, in milliseconds, and completes a step resets the count of early ends.
    private static let stableLife = 10_000
    /// `stableLife` before the first step: large models start slowly on a busy host.
    private static let stableStart = 600_000
    /// For how long after a restart of the host a node is started again whenever it ends early, in milliseconds.
    private static let bootTime = 600_000

    private var startedAt = MonotonicTime.now
    /// Until when the host may still be starting; nil once the node has run.
    private var bootEnd: MonotonicTime?
    private var earlyEnds = 0
    /// The last error status, and how often in a row the node has exited with it. With long steps, a node can run for
    /// a while each time, and still fail for one cause.
    private var lastFailure: (exit: ExitReason, count: Int)?
    private(set) var nextStart: MonotonicTime?

    /// - Parameter reboot: when the node was found dead with its host; nil for its first start.
    init(after reboot: MonotonicTime? = nil) {
      bootEnd = reboot.map { MonotonicTime(milliseconds: $0.milliseconds + Self.bootTime) }
    }

    mutating func begin(at now: MonotonicTime = .now) {
      startedAt = now
      nextStart = nil
    }

    /// Schedules the next start after 0.5 s, 1 s, 2 s, ... and at most 30 s.
    ///
    /// - Returns: false if the node is not restarted.
    mutating func plan(after exit: ExitReason, hasCompletedStep: Bool, at now: MonotonicTime = .now) -> Bool {
      let effect = RestartEffect(after: exit)
      // The user or supervisor that interrupted a node decides whether it runs again.
      guard effect != .useless, exit != .exited(ExitStatus.interrupted) else { return false }
      let life = now.milliseconds - startedAt.milliseconds
      let isEarly = life < Self.stableLife || !hasCompletedStep && life < Self.stableStart
      if !isEarly { bootEnd = nil }
      if let bootEnd, now < bootEnd {
        // The pauses stay at 4 s, so that the run continues soon after the host is ready.
        earlyEnds = min(earlyEnds + 1, 4)
        postpone(at: now)
        return true
      }
      let wasRestarted = earlyEnds > 0
      // The user learns at once of what a host lacks from the beginning, such as a free port.
      if exit == .exited(ExitStatus.temporary), !wasRestarted, !hasCompletedStep { return false }
      guard effect == .helpful || isEarly && wasRestarted else { return false }
      guard !isEarly || earlyEnds < Self.maxEarlyEnds else { return false }
      earlyEnds = isEarly ? earlyEnds + 1 : 1
      let repeats = lastFailure?.exit == exit ? lastFailure?.count ?? 0 : 0
      lastFailure = if case .exited = exit { (exit, min(repeats + 1, Self.maxEarlyEnds)) } else { nil }
      postpone(at: now)
      return true
    }

    mutating func schedule(afterMilliseconds delay: Int) {
      nextStart = MonotonicTime(milliseconds: MonotonicTime.now.milliseconds + delay)
    }

    /// Repeats the last delay after a failed start.
    mutating func postpone(at now: MonotonicTime = .now) {
      let failures = max(1, earlyEnds, lastFailure?.count ?? 0)
      nextStart = MonotonicTime(milliseconds: now.milliseconds + min(30_000, 500 << (failures - 1)))
    }
  }

  init(
    in directory: RunDirectory, executable: String, keys: String? = nil, code: [String] = [], policy: StartPolicy,
    shutdownGrace: Int = 0
  ) {
    self.directory = directory
    self.executable = executable
    self.keys = keys
    self.code = code
    self.policy = policy
    self.shutdownGrace = shutdownGrace
    childWatch = ChildProcess.watchExits { [wake] in wake.signal() }
  }

  /// - Parameter again: whether the nodes have died in this launch, while others continued. Their exits must have been
  ///   revoked.
  /// - Precondition: called on the main thread; nodes end with the thread that started them.
  func start(_ nodes: [NodeID], again: Bool = false) throws {
    // A site cannot know whether the others begin the run, resume it, or are in the middle of it.
    let mayJoinOthers = again || directory.site != nil
    for node in nodes {
      if !again { unlink(directory.exitFile(of: node)) }
      restarts[node] = Restarts(after: again ? .now : nil)
      try start(node, mayJoinOthers ? ["--resume"] : policy.isResuming ? ["--resume", "--with-others"] : [])
    }
  }

  private func start(_ node: NodeID, _ options: [String]) throws {
    var arguments = [executable, "node", "\(node)", directory.topology, "--run-directory", directory.path]
    arguments += ["--quiet", "--launched-by", "\(getpid())"]
    if let keys { arguments += ["--keys", keys] }
    if let metrics = policy.metrics(of: node) { arguments += ["--metrics", "\(metrics)"] }
    arguments += code.flatMap { ["--code", $0] } + options
    earlierBytes[node] = directory.metricsBytes(of: node)
    earlierLogBytes[node] = (try? directory.open(directory.log(of: node)))?.size
    events[node] = events[node] ?? directory.eventReader(of: node)
    events[node]?.read { _ in }
    heldExits[node] = nil
    children[node] = try ChildProcess("\(node)", arguments, errors: directory.log(of: node))
    restarts[node, default: Restarts()].begin()
  }

  var exits: [NodeID: NodeExit] { known.filter { $0.value != .restarted } }

  var areRunning: Bool { exits.count { !$0.value.isReturning } < children.count }

  func wait(milliseconds: Int) {
    let starts = known.filter(\.value.isReturning).keys.compactMap { restarts[$0]?.nextStart?.milliseconds }
    let untilStart = starts.min().map { max(1, $0 + 1 - MonotonicTime.now.milliseconds) }
    _ = wake.wait(timeout: .now() + .milliseconds(min(milliseconds, untilStart ?? .max)))
    update()
  }

  private func update() {
    for (node, child) in children {
      child.reap()
      notePause(of: node, child)
      guard let exitReason = child.exitReason else { continue }
      let isRunningByHand = directory.lock(of: node).holder != nil
      if !isRunningByHand, !isStopping, obeyInjection(into: node, after: exitReason) { continue }
      let now: NodeExit? =
        if isRunningByHand {
          .restarted
        } else if known[node] == .restarted {
          isStopping ? .stopped : .unseen
        } else if let known = known[node] {
          isStopping && known.isReturning ? .stopped : known
        } else {
          settledExit(of: node, after: exitReason)
        }
      guard let now else { continue }
      if now.isReturning, let nextStart = restarts[node]?.nextStart, nextStart < .now {
        restart(node)
        continue
      }
      note(now, of: node)
    }
  }

  private func note(_ exit: NodeExit, of node: NodeID) {
    guard exit != known[node] else { return }
    known[node] = exit
    let line =
      exit.isAbort
      ? fatalLine(ofLog: directory.log(of: node), beneath: directory.path, from: earlierLogBytes[node] ?? 0) : nil
    if exit != .restarted { directory.record(StatusEvent(.exited, error: line, exit: exit), of: node) }
    directory.write(exit, of: node)
  }

  private func notePause(of node: NodeID, _ child: ChildProcess) {
    guard child.isPaused != paused.contains(node) else { return }
    paused.formSymmetricDifference([node])
    if child.isRunning { directory.record(StatusEvent(child.isPaused ? .paused : .continued), of: node) }
  }

  /// Keeps down or restarts a `node` that has ended, if the user has asked for that. Returns whether the user has.
  private func obeyInjection(into node: NodeID, after exitReason: ExitReason) -> Bool {
    var request: InjectedFailure?
    events[node]?.read { line in
      if let failure = StatusEvent(line: line)?.failure, failure.endsProcess { request = failure }
    }
    guard let request, exitReason != .exited(ExitStatus.completed) else { return false }
    if let delay = request.milliseconds { restarts[node]?.schedule(afterMilliseconds: delay) }
    note(request.kind == .restart ? .returning(exitReason) : .ended(exitReason), of: node)
    return true
  }

  /// Nil while the exit is held back.
  private func settledExit(of node: NodeID, after exitReason: ExitReason) -> NodeExit? {
    if let held = heldExits[node] {
      if isStopping { return .stopped }
      return held.until < .now ? held.exit : nil
    }
    let exit = nodeExit(of: node, after: exitReason)
    guard shutdownGrace > 0, case .ended = exit, !exit.outlastsReboot else { return exit }
    heldExits[node] = (exit, MonotonicTime(milliseconds: MonotonicTime.now.milliseconds + shutdownGrace))
    return nil
  }

  private func nodeExit(of node: NodeID, after exitReason: ExitReason) -> NodeExit {
    guard !isStopping else { return exitReason == .exited(0) ? .ended(exitReason) : .stopped }
    guard policy.restarts else { return .ended(exitReason) }
    let hasCompletedStep = directory.hasCompletedStep(node, sinceBytes: earlierBytes[node] ?? 0)
    guard restarts[node]?.plan(after: exitReason, hasCompletedStep: hasCompletedStep) == true else {
      return .ended(exitReason)
    }
    return .returning(exitReason)
  }

  /// Tries again later on failure.
  private func restart(_ node: NodeID) {
    do {
      try start(node, ["--resume"])
      known[node] = nil
      directory.write(.restarted, of: node)
    } catch {
      restarts[node]?.postpone()
    }
  }

  func stop(immediately: Bool = false) {
    update()
    isStopping = true
    let startedByHand = known.filter { $0.value == .restarted }.compactMap { directory.lock(of: $0.key).holder }
    // The process ID is 0 in another container; `kill` would then signal the group of this process.
    for process in startedByHand where process > 0 { kill(process, SIGTERM) }
    let nodes = Dictionary(uniqueKeysWithValues: children.filter(\.value.isRunning).map { ($0.value.pid, $0.key) })
    ChildProcess.end(
      Array(children.values), signal: immediately ? SIGKILL : SIGTERM, timeout: 5_000, wake: wake,
      isSaving: { child in
        // The summary is the last file that a node writes.
        nodes[child.pid].map { !directory.hasSummary(of: $0) } ?? false
      })
    let deadline = MonotonicTime.now.milliseconds + 5_000
    update()
    while areRunning && MonotonicTime.now.milliseconds < deadline { wait(milliseconds: 50) }
    childWatch.cancel()
  }
}

extension RunDirectory {
  func metricsBytes(of node: NodeID) -> Int { (try? open(metrics(of: node)))?.size ?? 0 }

  /// Whether a process that began when the metrics had `bytes` has completed a step. Until it writes its first line,
  /// they end with the steps of an earlier one.
  func hasCompletedStep(_ node: NodeID, sinceBytes bytes: Int) -> Bool {
    metricsBytes(of: node) != bytes && hasCompletedStep(node)
  }

  /// Removes the nodes' records of their generations. They must survive restarts, but a new launch begins at the first.
  func forgetGenerations(of nodes: [NodeID]) throws {
    for node in nodes where names(of: node).contains(NodeFile.generations.name) {
      try FileManager.default.removeItem(atPath: generations(of: node))
    }
  }
}
