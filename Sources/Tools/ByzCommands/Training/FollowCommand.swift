import ByzHistory
import ArgumentParser
import ByzLaunch
import ByzOperations
import ByzRunStore
import ByzSystem
import ByzText

struct FollowCommand: Command {
  static let configuration = CommandConfiguration(
    commandName: "follow",
    abstract: "Watch or stop a run on other hosts.",
    discussion: """
      Reconnects to a run after launch --detach, or after launch was killed. Like launch, it copies the nodes' files \
      to the run directory, shows the progress, restarts nodes after a reboot, and prints the summary.

      Ctrl-C ends only this command, while the nodes continue. To end them, pass --stop. If a host was unreachable \
      when the run was stopped, follow stops the nodes there.

      It remembers the --ssh and --program that you gave to launch. If another user has launched the run, pass them \
      again.

      Exit status: as for launch.
      """)

  @Argument(help: "The run directory.", completion: .directory)
  var runDirectory: String

  @Flag(help: "Stop the nodes. They save their state first.")
  var stop = false

  @Flag(
    help: """
      After the run, delete its files from all hosts that it used, unless its newest model exists only there. The run \
      can then no longer be resumed.
      """)
  var remove = false

  @OptionGroup var terminal: TerminalOptions

  @OptionGroup var views: ViewOptions

  @OptionGroup var reach: RemoteShellOptions

  func perform() throws -> Int32 {
    let directory = RunDirectory(path: RunDirectory.absolute(runDirectory))
    let record = try directory.readLaunchRecord()
    let topology = try checkingUsage { try directory.readTopology() }
    if let problem = record.problem(in: topology) {
      throw UsageFailure(
        description: "\(RunDirectory.shown(directory.path))/hosts.json is invalid: \(problem)")
    }
    try require(
      reach.ssh == nil || record.shell == .ssh,
      "--ssh: this run was launched over \(record.shell.rawValue)")
    try require(reach.srun == nil || record.shell == .slurm, "--srun: this run was launched over ssh")
    try require(reach.slurm == nil, "--slurm: follow requests no allocation; omit the option")
    let display = Display(isQuiet: terminal.quiet)
    let options = try reach.settings.completed(for: record)
    func nodeGroup(_ record: LaunchRecord) throws -> RemoteNodes {
      try RemoteNodes(topology, in: directory, record, program: options.program(over: record.shell), display: display)
    }
    func report(_ summary: RunSummary) throws { _ = try terminal.output.report(summary, directory) }
    let summary = try views.live.showing(topology, in: directory, display) { () -> RunSummary? in
      if let summary = directory.finalSummary(of: topology) {
        try report(summary)
        return summary
      }
      // A copy of a run directory may lack the nodes' directories.
      try directory.makeDirectories(for: topology)
      return try nodeGroup(record).follow(stops: stop, report: report)
    }
    guard let summary else {
      display.show(
        "the nodes continue; to follow them: \(executableName) follow "
          + "\(runDirectory.shellQuoted)\(options.argumentsText)"
      )
      return ExitStatus.interrupted
    }
    if remove { try nodeGroup(record).remove() }
    return summary.outcome.exitStatus
  }
}
