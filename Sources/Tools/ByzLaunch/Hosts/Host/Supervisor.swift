import ByzProtocol
import ByzRunStore
import ByzSystem
import ByzTopology
import Foundation

/// Runs a host's nodes, and ends after the last one.
package enum Supervisor {
  /// A host that shuts down may end its nodes so many milliseconds before it signals their supervisor. The launcher
  /// must not take these exits as final, since more than f of them would fail the run.
  private static let shutdownGrace = 5_000

  /// Runs the nodes until they end, or until a signal or, if they are not detached, the end of standard input.
  ///
  /// If an earlier supervisor has died with its nodes, those that had not ended continue from their checkpoints.
  ///
  /// - Parameters:
  ///   - path: the absolute path of the run on this host, with an order in it.
  ///   - executable: the program whose `node` command runs a node.
  /// - Precondition: called on the main thread; nodes end with the thread that started them.
  package static func run(in path: String, executable: String) throws {
    let hostDirectory = HostDirectory(path: path)
    guard try hostDirectory.lock.take() else {
      throw RunDirectoryFailure(description: "the nodes in \(hostDirectory.path) are already running")
    }
    let order = try hostDirectory.enter(orderAt: hostDirectory.order)
    if let python = hostDirectory.readPreflightReport()?.python { setenv("BYZSGD_PYTHON", python, 1) }
    let keys = FileManager.default.fileExists(atPath: hostDirectory.keys.path) ? hostDirectory.keys.path : nil
    let code = try TopologyFile(path: hostDirectory.directory.topology).read().code(of: order.nodes).map(\.path)
    let processes = NodeProcesses(
      in: hostDirectory.directory, executable: executable, keys: keys, code: code, policy: order.policy,
      shutdownGrace: order.mayRestart ? shutdownGrace : 0)
    let interruption = Interruption(ignoresHangup: order.isDetached) { [wake = processes.wake] in wake.signal() }
    let inputWatch = order.isDetached ? nil : watchInput()
    defer {
      interruption.cancel()
      inputWatch?.cancel()
    }
    for node in order.nodes { try hostDirectory.directory.makeDirectory(of: node) }
    if try hostDirectory.readLaunch()?.wasStarted == true {
      try processes.start(hostDirectory.revokeExits(of: order.nodes), again: true)
    } else {
      try processes.start(order.nodes)
      try hostDirectory.write(HostDirectory.Launch(launchedAt: order.launchedAt, wasStarted: true))
    }
    while processes.areRunning && !interruption.isRaised { processes.wait(milliseconds: Display.refreshMilliseconds) }
    processes.stop()
    // After any other signal than that of a launcher, the order stands: the host may be restarting.
    if !(interruption.isRaised && order.mayRestart && hostDirectory.hasOrder) { hostDirectory.removeSecrets() }
  }

  private static func watchInput() -> any DispatchSourceRead {
    let source = DispatchSource.makeReadSource(fileDescriptor: STDIN_FILENO, queue: .global())
    source.setEventHandler {
      kill(getpid(), SIGTERM)
      // Otherwise the handler would be called repeatedly.
      source.cancel()
    }
    source.resume()
    return source
  }
}
