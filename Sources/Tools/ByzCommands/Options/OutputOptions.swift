import ByzHistory
import ArgumentParser
import ByzLaunch
import ByzReport
import ByzRunStore
import ByzSystem
import ByzText
import ByzTopology
import Foundation

struct RunDirectoryOption: ParsableArguments {
  @Option(help: "The run directory, which must be new or empty. Default: runs/NAME-TIME.", completion: .directory)
  var runDirectory: String?

  func directory(for topology: Topology) throws -> RunDirectory {
    guard let runDirectory else { return RunDirectory(path: RunDirectory.newPath(for: topology.name)) }
    try checkUnused()
    return RunDirectory(path: RunDirectory.absolute(runDirectory))
  }

  func checkUnused() throws {
    guard let runDirectory else { return }
    try require(!runDirectory.isEmpty, "--run-directory is empty; name a new directory")
    let directory = RunDirectory(path: RunDirectory.absolute(runDirectory))
    try require(
      RunDirectory.isUnused(directory.path),
      "--run-directory \(runDirectory): the directory is not empty; choose a new one"
        + (directory.hasLaunchRecord
          ? ", or watch the run in it: \(executableName) follow \(runDirectory.shellQuoted)" : ""))
  }
}

struct TerminalOptions: ParsableArguments {
  @Flag(help: "Show no progress.")
  var quiet = false

  @Flag(help: "Print the summary as JSON.")
  var json = false

  /// A display that already shows the warnings of the topology.
  func display(for topology: Topology, isQuiet: Bool = false) -> Display {
    let display = Display(isQuiet: quiet || isQuiet)
    for warning in topology.warnings { display.warn(warning) }
    return display
  }

  /// The same for a run that starts now. It also shows what the run tolerates.
  func displayAtStart(of topology: Topology, isQuiet: Bool = false) -> Display {
    let display = display(for: topology, isQuiet: isQuiet)
    if !display.isQuiet { display.show(topology.toleranceLine) }
    return display
  }

  func report(_ summary: RunSummary, _ directory: RunDirectory) throws -> Int32 {
    try summary.print(asJSON: json, directory: directory)
    return summary.outcome.exitStatus
  }
}

extension WebAddress: ExpressibleByArgument {}

/// An option with which one command starts another, which then ends with it.
struct LauncherOption: ParsableArguments {
  /// The process ID of the parent.
  @Option(help: .hidden)
  var launchedBy: Int32?

  func endWithParent() { if let launchedBy { dieWithParent(launchedBy) } }
}
