import ByzKeys
import ByzProtocol
import ByzRecord
import ByzSystem
import ByzText
import ByzTopology
import Foundation

/// A host's side of the connection to a launcher, on standard input and output.
package final class HostSession {
  private let hostDirectory: HostDirectory
  private let executable: String
  private var requests = HostFrameReader<HostRequest>(awaitsGreeting: false)
  /// What the launcher has sent; nil if it only follows the nodes.
  private var order: (order: HostOrder, topology: Data)?
  private var preflight: (process: ChildProcess, start: MonotonicTime)?
  /// A request `start` that waits for the preflight.
  private var deferred: HostRequest?
  private var stream: DirectoryStream?
  /// The supervisor of this session. Nodes that are not detached end when `pipe` closes.
  private var supervisor: (process: ChildProcess, pipe: Int32?)?
  private var hasSentRunning = false
  private var hasMoreToSend = false
  private var isStopping = false
  /// Whether nothing is left to do.
  private var isOver = false
  private var (lastReceived, lastSent) = (MonotonicTime.now, MonotonicTime.now)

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
  private var holdsNodes: Bool { supervisor?.pipe != nil }

  /// Whether an earlier connection has brought the same order, and started the nodes.
  private var isRepeated: Bool { order != nil && hostDirectory.launchedAt == order?.order.launchedAt }

  /// Returns true once all nodes have ended, and false if the connection is lost or nodes cannot be started.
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
      while true {
        try receiveCommands()
        if interruption.isRaised && !isStopping {
          guard holdsNodes else { return false }
          stop()
        }
        try watchPreflight()
        if try sendChanges() { return true }
        if MonotonicTime.now.milliseconds - lastSent.milliseconds >= Heartbeat.milliseconds { try send(.alive) }
      }
    } catch SessionEnd.rejected(let reason) {
      try? send(.refused(reason))
    } catch {}
    return false
  }

  private func endAttached() {
    guard let supervisor, let pipe = supervisor.pipe else { return }
    close(pipe)
    ChildProcess.end(
      [supervisor.process], signal: SIGTERM, timeout: ChildProcess.saveTimeout + 10_000,
      wake: DispatchSemaphore(value: 0))
    hostDirectory.removeSecrets()
  }
}

// MARK: - Commands

extension HostSession {
  private func receiveCommands() throws {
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
    if !holdsNodes && MonotonicTime.now.milliseconds - lastReceived.milliseconds > Heartbeat.timeout {
      throw SessionEnd.disconnected
    }
  }

  private func execute(_ request: HostRequest, _ bytes: [UInt8] = []) throws {
    do {
      switch request {
      case .order(let received):
        order = (received, Data(bytes))
        try hostDirectory.make()
        if !isRepeated { try endEarlierLaunch(before: received) }
      case .file(let path, let offset, let isExecutable):
        if !isRepeated { try hostDirectory.write(bytes, of: path, at: offset, isExecutable: isExecutable) }
      case .preflight:
        if !isRepeated { try startPreflight() }
      case .start where preflight != nil:
        deferred = request
      case .start(let keys, let lengths):
        guard let (order, topology) = order else { throw SessionEnd.rejected("the launcher sent no order") }
        if !isRepeated { try prepare(order, topology, keys: keys, lengths: lengths) }
        try follow(order.nodeNames, lengths: lengths, restarting: order.launchedAt)
      case .follow(let names, let lengths, let launchedAt, let isStopping):
        if isStopping { stop() }
        // A host that never got its order has nothing to stop or to send.
        if isStopping && hostDirectory.launchedAt == nil { return isOver = true }
        try follow(names, lengths: lengths, restarting: launchedAt)
      case .model(let step):
        stream?.noteModel(of: step)
      case .stop:
        endPreflight()
        stop()
        if stream == nil { throw SessionEnd.rejected("it was stopped before it had started its nodes") }
      case .remove:
        endPreflight()
        try hostDirectory.remove()
        isOver = true
      case .alive:
        break
      }
    } catch let end as SessionEnd {
      throw end
    } catch {
      throw SessionEnd.rejected("\(error)")
    }
  }

  /// Stops nodes that were unreachable when their run was stopped. The run is resumed now.
  private func endEarlierLaunch(before order: HostOrder) throws {
    if hostDirectory.lock.holder != nil && hostDirectory.launchedAt ?? 0 > order.previousLaunch ?? 0 {
      throw SessionEnd.rejected("the run was resumed from another copy of its directory, and its nodes are running")
    }
    let deadline = MonotonicTime.now.milliseconds + ChildProcess.saveTimeout + 10_000
    stop()
    isStopping = false
    while hostDirectory.lock.holder != nil && MonotonicTime.now.milliseconds < deadline {
      try send(.alive)
      usleep(200_000)
    }
  }

  private func prepare(_ order: HostOrder, _ topology: Data, keys: [String: String], lengths: [String: Int]) throws {
    if order.policy.isResuming { try hostDirectory.reopen(for: order.nodes) }
    hostDirectory.removeSecrets()
    try replaceFile(at: hostDirectory.directory.topology, with: topology)
    if order.policy.isResuming {
      try hostDirectory.extendFiles(of: order.nodes, to: lengths, in: hostDirectory.directory.readTopology())
    }
    for (name, text) in keys {
      guard let node = NodeID(name), let key = SecretKey(text) else {
        throw SessionEnd.rejected("the launcher sent an invalid secret key")
      }
      try hostDirectory.keys.write(key, of: "\(node)")
    }
    try hostDirectory.write(order, to: hostDirectory.order)
    try replaceFile(at: hostDirectory.launchMark, with: Data("\(order.launchedAt)".utf8))
  }

  /// - Parameter launchedAt: the launch whose nodes are started if they should run and do not; nil for none.
  private func follow(_ names: [String], lengths: [String: Int], restarting launchedAt: Double?) throws {
    guard let own = hostDirectory.launchedAt, own >= launchedAt ?? own else {
      // It was unreachable during the launch. Nodes of an earlier launch must not take part.
      if launchedAt != nil && hostDirectory.launchedAt != nil { stop() }
      throw SessionEnd.rejected("the nodes have not been started in \(hostDirectory.path); stop the run and resume it")
    }
    let topology = try hostDirectory.directory.readTopology()
    let nodes = names.compactMap { NodeID($0) }.filter(topology.quorums.contains)
    stream = DirectoryStream(of: nodes, in: hostDirectory.directory, topology, lengths: lengths)
    guard own == launchedAt, hostDirectory.hasOrder, hostDirectory.lock.holder == nil else { return }
    let order = try hostDirectory.readOrder(at: hostDirectory.order)
    guard order.mayRestart || !hostDirectory.wasStarted else { return hostDirectory.removeSecrets() }
    if hostDirectory.wasStarted { try send(.restarted) }
    let pipe = order.isDetached ? nil : try PrivatePipe()
    defer { if let pipe { close(pipe.reading) } }
    let process = try ChildProcess(
      "the supervisor", [executable, "host", hostDirectory.path, "--supervise"], input: pipe?.reading,
      errors: hostDirectory.log,
      hasOwnSession: order.isDetached)
    supervisor = (process, pipe?.writing)
  }

  private func stop() {
    isStopping = true
    unlink(hostDirectory.order)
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
    preflight = (try ChildProcess("the trial", arguments, errors: hostDirectory.preflightLog), .now)
  }

  private func watchPreflight() throws {
    guard let (process, start) = preflight else { return }
    process.reap()
    guard !process.isRunning || MonotonicTime.now.milliseconds - start.milliseconds > Preflight.milliseconds else {
      return
    }
    var report =
      hostDirectory.readPreflightReport()
      ?? PreflightReport(problems: process.isRunning ? ["Python does not answer"] : [])
    if !process.isRunning && !report.isComplete {
      report.problems.append(
        "the trial \(process): \(lastLines(ofLog: hostDirectory.preflightLog).split(separator: "\n").last ?? "")")
    }
    endPreflight()
    try send(.tried(report))
    guard let deferred else { return }
    guard report.allProblems.isEmpty else { throw SessionEnd.rejected(report.allProblems.joined(separator: "\n")) }
    try execute(deferred)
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
  /// Returns whether the session is over.
  private func sendChanges() throws -> Bool {
    if isOver {
      try send(.over)
      return true
    }
    guard stream != nil else { return false }
    supervisor?.process.reap()
    // Checked before files are sent: once the supervisor has ended, the files of the nodes are complete.
    let hasEnded = supervisor?.process.isRunning != true && hostDirectory.lock.holder == nil
    let isRunning = hostDirectory.supervisor != nil
    hasMoreToSend = try stream?.sendChanges { event, bytes in try send(event, bytes) } == false
    if hasMoreToSend { return false }
    if hasEnded {
      let hasFailed = !isStopping && !hostDirectory.wasStarted && supervisor != nil
      // The launcher connects again after a pause, and has the nodes started then.
      if !hasFailed && !holdsNodes && hostDirectory.hasOrder { throw SessionEnd.disconnected }
      hostDirectory.removeSecrets()
      if hasFailed {
        throw SessionEnd.rejected("the supervisor did not start the nodes:\(lastLines(ofLog: hostDirectory.log))")
      }
      try send(.over)
      return true
    }
    if isRunning && !hasSentRunning {
      try send(.running)
      hasSentRunning = true
    }
    return false
  }

  private func send(_ event: HostEvent, _ bytes: [UInt8] = []) throws { try write(HostFrame.encode(event, bytes)) }

  private func write(_ bytes: [UInt8]) throws {
    var rest = bytes[...]
    lastSent = .now
    while !rest.isEmpty {
      // A launcher that does not read times out, too. Writing up to PIPE_BUF bytes to a ready pipe does not block.
      var descriptor = pollfd(fd: STDOUT_FILENO, events: Int16(POLLOUT), revents: 0)
      let isReady = poll(&descriptor, 1, Int32(Heartbeat.timeout))
      if isReady < 0 && errno == EINTR || isReady == 0 && holdsNodes { continue }
      guard isReady > 0, rest.prefix(Int(PIPE_BUF)).withUnsafeBytes({ writeAll($0, to: STDOUT_FILENO) }) else {
        throw SessionEnd.disconnected
      }
      rest = rest.dropFirst(Int(PIPE_BUF))
    }
  }
}
