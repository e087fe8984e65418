import ByzOperations
import ByzSystem
import ArgumentParser
import ByzLaunch
import ByzRunStore
import ByzText
import ByzTopology

struct LaunchCommand: Command {
  static let configuration = CommandConfiguration(
    commandName: "launch",
    abstract: "Start a run, on this host or on others.",
    discussion: """
      Starts each node of the topology as a process, shows the progress, and prints a summary. Logs and checkpoints go \
      to the run directory, which you later pass to resume, report and export:

        \(executableName) launch topologies/mnist.yaml --run-directory runs/first

      With --over ssh, each node runs on the host that the topology names. ssh must work without a password. The hosts \
      receive byzsgd, and your program: one file if it lies beside the topology, or else its whole directory. Data \
      must already be there. Each host stores the run in ~/byzsgd-runs, and keeps its nodes' secret keys there until \
      the nodes end. The nodes continue if the connection is lost or this command is killed. To stop them, press \
      Ctrl-C or use \(executableName) follow --stop.

      With --over slurm, the nodes are spread over a Slurm allocation, which is requested if you have none. A requeued \
      job resumes its run.

      Organisations that do not trust each other each start their own nodes, with \(executableName) accept --launch.

      Exit status: 0 if the run completed, even if it lost as many nodes as may be Byzantine; 1 if it failed or the \
      model diverged; 8 if the final model lacks its certificate; 64 for wrong usage or an invalid topology; 130 after \
      an interrupt before the run was completed.
      """)

  @Argument(
    help: "The topology, a YAML file.", completion: .file(extensions: ["yaml", "yml"]), transform: pathOrExample)
  var topology: String

  struct Remote: ParsableArguments {
    @Option(help: "Run the nodes on other hosts, over ssh or slurm.")
    var over: RemoteShell.Kind?
  }

  @OptionGroup(title: OptionHeading.output) var destination: RunDirectoryOption
  @OptionGroup(title: OptionHeading.hosts) var remote: Remote
  @OptionGroup var options: LaunchOptions
  @OptionGroup var launcher: LauncherOption

  var over: RemoteShell.Kind? { remote.over }

  func validate() throws { try options.hosts.check(over: over) }

  func perform() throws -> Int32 {
    launcher.endWithParent()
    var destination = destination
    if let path = try directoryOfJob() {
      let directory = RunDirectory(path: RunDirectory.absolute(path))
      if Allocation.isRequeued && directory.hasLaunchRecord {
        note("the job was requeued: resuming the run in \(path)")
        return try StoppedRun(in: directory).resume(with: topology, options.request())
      }
      destination.runDirectory = path
    }
    return try RunLaunch.launch(
      topology, in: destination.choice, over: over, options.request(), isPartOfSweep: launcher.launchedBy != nil)
  }

  /// The run directory of this command in a job of Slurm, which is the same when the job is requeued; nil if there is
  /// no such directory.
  private func directoryOfJob() throws -> String? {
    guard over == .slurm, !options.hosts.script, let job = Allocation.job else { return nil }
    if let path = destination.runDirectory { return path }
    // A job may launch several runs.
    let command = sha256(of: programArguments.dropFirst().joined(separator: "\0")).hexadecimal.prefix(6)
    let path = "runs/\(try options.overrides.read(topology).name)-job-\(job)-\(command)"
    return try Allocation.isRequeued || RunDirectory.isUnused(path) ? path : nil
  }
}
