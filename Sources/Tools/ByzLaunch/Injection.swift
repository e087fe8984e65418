import ByzProtocol
import ByzRunStore
import ByzSystem
import ByzText
import Foundation

/// Kills, restarts or pauses a node that runs on this host.
///
/// The node gets only a signal. Its launcher reads in the node's events whether to start it again.
package struct Injection {
  private let node: NodeID
  private let directory: RunDirectory

  private static let pollMilliseconds: Int32 = 20
  /// A new process may have to check its sealed program before it takes its lock.
  private static let restartTimeout = Duration.seconds(60)

  package init(into node: NodeID, in directory: RunDirectory) {
    self.node = node
    self.directory = directory
  }

  /// Ends the node with SIGKILL. A launcher leaves it down. Returns the ID of the process.
  package func kill() throws -> pid_t {
    let process = try runningProcess()
    try end(process, announcing: .kill)
    return process.pid
  }

  /// Ends the node with SIGKILL unless it is down, and waits until its launcher has started it again. Returns the ID of
  /// the new process.
  package func restart() throws -> pid_t {
    let old = try process(of: node)
    guard old?.hasLauncher ?? isLauncherRunning else {
      _ = try runningProcess()
      throw RunDirectoryFailure(
        description:
          "no launcher has started \(node), so none can restart it; use kill, and let its supervisor start it")
    }
    if let old {
      try end(old, announcing: .restart)
    } else if [nil, .ended(.exited(ExitStatus.completed))].contains(directory.readExit(of: node)) {
      throw notRunning
    } else {
      try record(StatusEvent(.restart))
    }
    let deadline = ContinuousClock.now + Self.restartTimeout
    while ContinuousClock.now < deadline, directory.readSummary() == nil {
      if let new = try? process(of: node), new.pid != old?.pid { return new.pid }
      poll(nil, 0, Self.pollMilliseconds)
    }
    throw Failure(description: "\(node) has not started again; see \(RunDirectory.shown(directory.log(of: node)))")
  }

  /// Pauses the node with SIGSTOP, and continues it after `duration`, or when this process is interrupted.
  ///
  /// - Parameter paused: gets the ID of the process once it is paused.
  /// - Returns: false if the node has ended meanwhile.
  package func pause(for duration: Duration, paused: (pid_t) -> Void) throws -> Bool {
    let process = try runningProcess()
    let interruption = Interruption()
    defer { interruption.cancel() }
    try record(StatusEvent(.paused, isInjected: true))
    try process.send(signal: SIGSTOP)
    paused(process.pid)
    let deadline = ContinuousClock.now + duration
    while ContinuousClock.now < deadline, !interruption.isRaised {
      if process.waitForEnd(milliseconds: Self.pollMilliseconds) { return false }
    }
    try process.send(signal: SIGCONT)
    directory.record(StatusEvent(.continued), of: node)
    return true
  }

  private func end(_ process: ProcessHandle, announcing kind: StatusEvent.Kind) throws {
    try record(StatusEvent(kind))
    try process.send(signal: SIGKILL)
    _ = process.waitForEnd(milliseconds: 10_000)
  }

  private func record(_ event: StatusEvent) throws {
    if directory.record(event, of: node) { return }
    throw Failure(description: "cannot write the events in \(RunDirectory.shown(directory.nodeDirectory(of: node)))")
  }

  /// Nodes end with their launcher.
  private var isLauncherRunning: Bool {
    directory.presentNodes.contains { (try? process(of: $0))?.hasLauncher == true }
  }

  private func runningProcess() throws -> ProcessHandle {
    guard let process = try process(of: node) else { throw notRunning }
    return process
  }

  private var notRunning: RunDirectoryFailure {
    let run = RunDirectory.shown(directory.path).shellQuoted
    let advice = "\(executableName) resume \(run) continues the run"
    guard directory.readSummary() == nil else { return RunDirectoryFailure(description: "the run is over; \(advice)") }
    guard let record = try? directory.readLaunchRecord(),
      let host = record.hosts.first(where: { $0.nodes.contains(node) })
    else {
      let remedy = isLauncherRunning ? "restart brings back a node that is down" : "if no node runs, \(advice)"
      return RunDirectoryFailure(description: "\(node) is not running; \(remedy)")
    }
    return RunDirectoryFailure(
      description: "\(node) runs on \(host.name); repeat the command there, with the directory "
        + "\(record.path)/\(host.label)".shellQuoted)
  }

  /// The process that runs `node` in this directory; nil if there is none.
  ///
  /// The directory may come from an attacker, so no ID in its files is believed. The process must hold the node's lock,
  /// run the command `node` for it, and have its log open under a path without links. If another process gets the ID
  /// during these checks, the handle still refers to the one that has ended.
  private func process(of node: NodeID) throws -> ProcessHandle? {
    if directory.lock(of: node).isUnsupported {
      throw RunDirectoryFailure(description: "the run's file system has no locks, so the process of \(node) is unknown")
    }
    guard let holder = directory.lock(of: node).holder else { return nil }
    guard holder > 0 else {
      throw RunDirectoryFailure(description: "\(node) runs on another host or in a container; repeat the command there")
    }
    let process = try ProcessHandle(holder)
    let log = RunDirectory(path: URL(filePath: directory.path).resolvingSymlinksInPath().path).log(of: node)
    let arguments = process.arguments.dropFirst()
    guard arguments.first == "node", arguments.contains("\(node)"), process.openFiles.contains(log) else {
      throw RunDirectoryFailure(
        description:
          "process \(holder) holds the lock of \(node), but is not that node of this run, or is another user's")
    }
    return process
  }
}

extension ProcessHandle {
  fileprivate var hasLauncher: Bool { arguments.contains("--launched-by") }
}
