import ByzCrypto
import ByzProtocol
import ByzRunStore
import ByzSystem
import ByzText
import ByzTopology
import Foundation

/// A host's side of the connection to a launcher, on standard input and output.
///
/// It repeats the steps of the launcher's `DesiredHostState`, and sends its status, until the connection ends.
package final class HostSession {
  private let hostDirectory: HostDirectory
  private let executable: String
  private var requests = HostFrameReader<HostRequest>(awaitsGreeting: false)
  /// What the launcher has sent; nil if it only follows the nodes.
  private var order: (order: HostOrder, topology: Data)?
  private var keys: [String: String] = [:]
  private var request: (desired: DesiredHostState, nodes: [NodeID], lengths: [String: Int])?
  private var preflight: (process: ChildProcess, start: MonotonicTime)?
  private var preflightReport: PreflightReport?
  private var stream: DirectoryStream?
  /// The supervisor of this session. Nodes that are not detached end when `pipe` closes.
  private var supervisor: (process: ChildProcess, pipe: OwnedDescriptor?)?
  /// The last status that was sent.
  private var sent: HostStatus?
  private var hasRestarted = false
  private var hasMoreToSend = false
  /// Whether the nodes have ended for good. The session may outlive its launcher, and must not touch a later launch.
  private var hasEnded = false
  private var lastReceived = MonotonicTime.now
  private var lastSent = MonotonicTime.now

  private enum SessionEnd: Error {
    case disconnected
    case rejected(String)
  }

  private static let tickMilliseconds: Int32 = 100

  /// - Parameters:
  ///   - hostDirectory: the directory of the run on this host, relative to the home of the user.
  ///   - executable: this program.
  package init(hostDirectory: String, executable: String) {
    let home = ProcessInfo.processInfo.environment["HOME"] ?? NSHomeDirectory()
    self.hostDirectory = HostDirectory(
      path: RunDirectory.absolute(hostDirectory.isAbsolutePath ? hostDirectory : "\(home)/\(hostDirectory)"))
    self.executable = executable
  }

  /// Whether nodes end with this session. It then has no timeouts: Slurm decides when a host is gone.
  private var holdsNodes: Bool { supervisor?.pipe != nil && !isDone }

  private var isDone: Bool { sent?.isIdle == true && sent?.isSent == true }

  /// Whether an earlier connection has brought the same order.
  private func isRepeated() throws -> Bool {
    try order != nil && hostDirectory.readLaunch()?.launchedAt == order?.order.launchedAt
  }

  /// Returns whether no node runs, and the launcher has their files.
  package func run() -> Bool {
    // All processes are signalled when the time in Slurm is over. The nodes need this one until they have ended.
    let interruption = Interruption()
    defer {
      endPreflight()
      endAttached()
      interruption.cancel()
    }
    do {
      try write(Array(HostFrame.greeting.utf8))
      while !interruption.isRaised || holdsNodes {
        try receiveRequests()
        if interruption.isRaised && holdsNodes { request?.desired.goal = .stopped }
        watchPreflight()
        try work()
      }
    } catch SessionEnd.disconnected {
      // The launcher connects again if it needs to.
    } catch SessionEnd.rejected(let reason) {
      try? send(.refused(reason))
    } catch {
      try? send(.refused("\(error)"))
    }
    return isDone
  }

  private func endAttached() {
    guard let process = supervisor?.process, supervisor?.pipe != nil, !hasEnded else { return }
    supervisor?.pipe = nil
    ChildProcess.end(
      [process], signal: SIGTERM, timeout: ChildProcess.saveTimeout + 10_000,
      wake: DispatchSemaphore(value: 0))
    hostDirectory.removeSecrets()
  }
}

// MARK: - Requests

extension HostSession {
  private func receiveRequests() throws {
    var descriptor = pollfd(fd: STDIN_FILENO, events: Int16(POLLIN), revents: 0)
    if poll(&descriptor, 1, hasMoreToSend ? 0 : Self.tickMilliseconds) > 0 {
      var bytes = [UInt8](repeating: 0, count: 1 << 16)
      let count = read(STDIN_FILENO, &bytes, bytes.count)
      guard count > 0 else { throw SessionEnd.disconnected }
      requests.append(bytes.prefix(count))
      while let (request, bytes) = try requests.next() { try execute(request, bytes) }
      lastReceived = .now
    }
    // The system may not report a broken connection.
    if !holdsNodes && MonotonicTime.now.milliseconds - lastReceived.milliseconds > KeepAlive.timeout {
      throw SessionEnd.disconnected
    }
  }

  private func execute(_ request: HostRequest, _ bytes: [UInt8]) throws {
    switch request {
    case .order(let received):
      order = (received, Data(bytes))
      try hostDirectory.make()
      if try !isRepeated() { try endEarlierLaunch(before: received) }
    case .file(let path, let offset, let isExecutable):
      if try !isRepeated() { try hostDirectory.write(bytes, of: path, at: offset, isExecutable: isExecutable) }
    case .preflight:
      if try !isRepeated() { try startPreflight() }
    case .keys(let received):
      keys = received
    case .apply(let desired, let names, let lengths):
      self.request = (desired, names.compactMap { NodeID($0) }, lengths)
      if desired.goal == .stopped || desired.goal == .removed { endPreflight() }
    case .model(let step):
      stream?.noteModel(of: step)
    case .alive:
      break
    }
  }

  /// Stops nodes that were unreachable when their run was stopped, before their files are replaced.
  private func endEarlierLaunch(before order: HostOrder) throws {
    let own = try hostDirectory.readLaunch()?.launchedAt ?? 0
    if own > order.launchedAt || hostDirectory.lock.holder != nil && own > order.previousLaunch ?? 0 {
      throw SessionEnd.rejected("the run was resumed from another copy of its directory; use that copy")
    }
    let deadline = MonotonicTime.now.milliseconds + ChildProcess.saveTimeout + 10_000
    stop()
    while hostDirectory.lock.holder != nil {
      guard MonotonicTime.now.milliseconds < deadline else {
        throw SessionEnd.rejected("the nodes of the last launch in \(hostDirectory.path) do not end")
      }
      try report(hostDirectory.status(isStarting: false))
      usleep(200_000)
    }
  }
}

// MARK: - Steps

extension HostSession {
  /// Takes one step towards the desired state, and sends what has changed.
  private func work() throws {
    supervisor?.process.reap()
    // Read before files are sent: once the supervisor has ended, the files of the nodes are complete.
    var status = try hostDirectory.status(isStarting: supervisor?.process.isRunning == true)
    status.hasRestarted = hasRestarted
    status.preflight = preflightReport
    hasMoreToSend = false
    guard let desired = request?.desired else { return try report(status) }
    let step = hasEnded && desired.goal != .removed ? .nothing : desired.step(on: status, hasOrder: order != nil)
    try take(step)
    let hasLaunch = desired.goal == .stopped || desired.goal == .running && status.launchedAt == desired.launchedAt
    if hasLaunch && status.launchedAt != nil && !desired.isSuperseded(on: status) {
      if status.isIdle && !hasEnded {
        hasEnded = true
        hostDirectory.removeSecrets()
      }
      if step != .start { try sendFiles() }
    }
    // Nodes that run may write faster than the connection carries.
    status.isSent = step == .nothing && (!hasMoreToSend || status.phase == .running && sent?.isSent == true)
    try report(status)
  }

  private func take(_ step: DesiredHostState.Step) throws {
    switch step {
    case .nothing: break
    case .prepare: try prepare()
    case .start: try startSupervisor()
    case .stop: stop()
    case .remove: try hostDirectory.remove()
    case .refuse:
      throw SessionEnd.rejected(
        "\(hostDirectory.path)/launch.json is missing, or is of an earlier launch; stop the run and resume it")
    }
  }

  private func prepare() throws {
    guard preflight == nil, let (order, topology) = order, let lengths = request?.lengths else { return }
    if let problems = preflightReport?.allProblems, !problems.isEmpty {
      throw SessionEnd.rejected(problems.joined(separator: "\n"))
    }
    try hostDirectory.prepare(order, topology: topology, keys: keys, lengths: lengths)
  }

  private func startSupervisor() throws {
    let order = try hostDirectory.readOrder(at: hostDirectory.order)
    let wasStarted = try hostDirectory.readLaunch()?.wasStarted == true
    if wasStarted && !order.mayRestart { return hostDirectory.removeSecrets() }
    if !wasStarted && supervisor != nil {
      hostDirectory.removeSecrets()
      throw SessionEnd.rejected("the supervisor did not start the nodes:\(lastLines(ofLog: hostDirectory.log))")
    }
    // The host may be shutting down. The launcher connects again after a pause, and has the nodes started then.
    if supervisor != nil || sent?.hasNodes == true && wasStarted { throw SessionEnd.disconnected }
    // The phase is `running` as soon as the supervisor has its lock. From then on, the launcher believes the exits.
    if wasStarted { hostDirectory.revokeExits(of: order.nodes) }
    let pipe = order.isDetached ? nil : try OwnedDescriptor.pipe()
    let process = try ChildProcess(
      "the supervisor", [executable, "host", hostDirectory.path, "--supervise"], input: pipe?.readEnd.rawValue,
      errors: hostDirectory.log, hasOwnSession: order.isDetached)
    supervisor = (process, pipe?.writeEnd)
    hasRestarted = wasStarted
  }

  private func stop() {
    hostDirectory.removeOrder()
    supervisor?.process.send(signal: SIGTERM)
    if let process = hostDirectory.lock.holder, process > 0 { kill(process, SIGTERM) }
  }
}

// MARK: - The preflight

extension HostSession {
  private func startPreflight() throws {
    guard let (order, topology) = order else { throw SessionEnd.rejected("the launcher sent no order") }
    for file in [hostDirectory.preflightReport, hostDirectory.preflightLog] { unlink(file) }
    try hostDirectory.write(order, to: hostDirectory.preflightOrder)
    try replaceFile(at: hostDirectory.preflightTopology, with: topology)
    let arguments = [executable, "host", hostDirectory.path, "--try", "--launched-by", "\(getpid())"]
    preflight = (try ChildProcess("the preflight", arguments, errors: hostDirectory.preflightLog), .now)
  }

  private func watchPreflight() {
    guard let (process, start) = preflight else { return }
    process.reap()
    guard !process.isRunning || MonotonicTime.now.milliseconds - start.milliseconds > PreflightReport.maxMilliseconds
    else {
      return
    }
    var report =
      hostDirectory.readPreflightReport()
      ?? PreflightReport(problems: process.isRunning ? ["Python does not answer"] : [])
    if !process.isRunning && !report.isComplete {
      report.problems.append(
        "the preflight \(process): \(lastLines(ofLog: hostDirectory.preflightLog).split(separator: "\n").last ?? "")"
      )
    }
    endPreflight()
    preflightReport = report
  }

  private func endPreflight() {
    guard let process = preflight?.process else { return }
    if process.isRunning {
      // Python may be busy loading data, and not notice that its node has gone.
      for descendant in Descendants.identifiers(of: process.pid) { kill(descendant, SIGKILL) }
      process.kill()
    }
    preflight = nil
    for file in [hostDirectory.preflightOrder, hostDirectory.preflightTopology] { unlink(file) }
  }
}

// MARK: - Events

extension HostSession {
  /// Sends a part of what the nodes have written.
  private func sendFiles() throws {
    guard let (_, nodes, lengths) = request, !nodes.isEmpty else { return }
    if stream == nil {
      let topology = try hostDirectory.directory.readTopology()
      stream = DirectoryStream(
        of: nodes.filter(topology.quorums.contains), in: hostDirectory.directory, topology, lengths: lengths)
    }
    hasMoreToSend = try stream?.sendChanges { event, bytes in try send(event, bytes) } == false
  }

  /// Sends `status` if it has changed, or if a heartbeat is due.
  private func report(_ status: HostStatus) throws {
    guard status != sent || MonotonicTime.now.milliseconds - lastSent.milliseconds >= KeepAlive.milliseconds else {
      return
    }
    try send(.status(status))
    sent = status
  }

  private func send(_ event: HostEvent, _ bytes: [UInt8] = []) throws { try write(HostFrame.encode(event, bytes)) }

  private func write(_ bytes: [UInt8]) throws {
    var rest = bytes[...]
    lastSent = .now
    while !rest.isEmpty {
      // A launcher that does not read times out, too. Writing up to PIPE_BUF bytes to a ready pipe does not block.
      var descriptor = pollfd(fd: STDOUT_FILENO, events: Int16(POLLOUT), revents: 0)
      let isReady = try? Errno.check(poll(&descriptor, 1, Int32(KeepAlive.timeout)))
      if isReady == 0 && holdsNodes { continue }
      guard isReady == 1, (try? FileDescriptor.standardOutput.writeAll(rest.prefix(Int(PIPE_BUF)))) != nil else {
        throw SessionEnd.disconnected
      }
      rest = rest.dropFirst(Int(PIPE_BUF))
    }
  }
}
