import ArgumentParser
import ByzOperations
import ByzSystem

struct RunDirectoryOption: ParsableArguments {
  @Option(help: "The run directory, which must be new or empty. Default: runs/NAME-TIME.", completion: .directory)
  var runDirectory: String?

  var choice: NewRunDirectory { NewRunDirectory(runDirectory) }
}

struct TerminalOptions: ParsableArguments {
  @Flag(help: "Show no progress.")
  var quiet = false

  @Flag(help: "Print the summary as JSON.")
  var json = false

  var output: RunOutput { RunOutput(quiet: quiet, json: json) }
}

extension WebAddress: ExpressibleByArgument {}

/// An option with which one command starts another, which then ends with it.
struct LauncherOption: ParsableArguments {
  /// The process ID of the parent.
  @Option(help: .hidden)
  var launchedBy: Int32?

  func endWithParent() { if let launchedBy { dieWithParent(launchedBy) } }
}
