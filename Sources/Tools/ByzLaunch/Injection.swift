import ByzAdversary
import ByzProtocol
import ByzRunStore
import ByzSystem
import ByzText
import Foundation

/// Makes a node that runs on this host fail. Only the node's account can, since each way needs a signal.
///
/// For a crash or a restart, the node is killed, which also works if it hangs. Its launcher reads in the node's events
/// whether to start it again. All other failures are handed to the node, which also ends them.
package struct Injection {
  private let failure: InjectedFailure
  private let node: NodeID
  private let directory: RunDirectory
  /// Nil for the restart of a node that is down.
  private var target: ProcessHandle?

  private static let pollMilliseconds: Int32 = 20
  /// A new process may have to check its sealed program before it takes its lock, and then to load a large model.
  private static let startTimeout = Duration.seconds(60)

  /// - Throws: if `node` cannot have `failure` now.
  package init(of failure: InjectedFailure, into node: NodeID, in directory: RunDirectory) throws {
    self.failure = failure
    self.node = node
    self.directory = directory
    target = try directory.process(of: node)
    let hasExited = ![nil, .ended(.exited(ExitStatus.completed))].contains(directory.readExit(of: node))
    guard target != nil || failure.kind == .restart && hasExited && isLauncherRunning else { throw notRunning }
    if failure.kind == .restart, target?.hasLauncher == false {
      throw RunDirectoryFailure(
        description:
          "no launcher has started \(node), so none can restart it; use crash, and let its supervisor start it")
    }
  }

  /// Returns when the failure has begun.
  package func begin() throws {
    if let target, !failure.endsProcess { return try hand(to: target) }
    guard directory.record(StatusEvent(.injected, failure: failure), of: node) else {
      throw Failure(description: "cannot write the events in \(RunDirectory.shown(directory.nodeDirectory(of: node)))")
    }
    try target?.send(signal: SIGKILL)
    _ = target?.waitForEnd(milliseconds: 10_000)
  }

  private func hand(to target: ProcessHandle) throws {
    let path = directory.injection(of: node)
    // Unlike a rename, a link does not replace the file of another command.
    let draft = "\(path).\(getpid())"
    try JSON.write(failure, to: draft)
    let isLinked = link(draft, path) == 0
    unlink(draft)
    guard isLinked else {
      throw Failure(description: "\(node) has not read \(RunDirectory.shown(path)) yet; wait, or remove that file")
    }
    defer { unlink(path) }
    let deadline = ContinuousClock.now + Self.startTimeout
    repeat {
      try target.send(signal: RunDirectory.injectionSignal)
      let hasEnded = target.waitForEnd(milliseconds: Self.pollMilliseconds)
      if access(path, F_OK) != 0 { return }
      if hasEnded { throw notRunning }
    } while ContinuousClock.now < deadline
    throw Failure(description: "\(node) does not react, so it may be paused; see \(executableName) status")
  }

  /// The ID of the node's process. After a restart, this waits until the launcher has started the new one.
  package func awaitProcess() throws -> pid_t {
    if let target, failure.kind != .restart { return target.pid }
    let deadline = ContinuousClock.now + .milliseconds(failure.milliseconds ?? 0) + Self.startTimeout
    while ContinuousClock.now < deadline, directory.readSummary() == nil {
      if let new = try? directory.process(of: node), new.pid != target?.pid { return new.pid }
      poll(nil, 0, Self.pollMilliseconds)
    }
    throw Failure(description: "\(node) has not started again; see \(RunDirectory.shown(directory.log(of: node)))")
  }

  /// Nodes end with their launcher.
  private var isLauncherRunning: Bool {
    directory.presentNodes.contains { (try? directory.process(of: $0))?.hasLauncher == true }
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
}

extension ProcessHandle {
  fileprivate var hasLauncher: Bool { arguments.contains("--launched-by") }
}
