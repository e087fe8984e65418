import ArgumentParser
import ByzLaunch
import ByzSystem
import Dispatch

/// The internal command that launch starts on a host, with its preflight and its supervisor.
struct HostCommand: Command {
  static let configuration = CommandConfiguration(
    commandName: "host", abstract: "Run a host's nodes for a launcher.", shouldDisplay: false)

  @Argument(help: "The directory of the run on this host, relative to the home directory.")
  var directory: String

  @Flag(help: "Run the nodes of the order in the directory.")
  var supervise = false

  @Flag(name: .customLong("try"), help: "Check that the nodes can run.")
  var isPreflight = false

  @OptionGroup var launcher: LauncherOption

  func perform() throws -> Int32 {
    launcher.endWithParent()
    let executable = try runningProgram()
    let cache = ProgramCache.maintain(for: executable)
    defer { cache?.cancel() }
    if supervise {
      try Supervisor.run(in: directory, executable: executable)
    } else if isPreflight {
      try Preflight(hostDirectory: directory).run()
    } else if !HostSession(hostDirectory: directory, executable: executable).run() {
      return ExitStatus.failed
    }
    return ExitStatus.completed
  }
}
