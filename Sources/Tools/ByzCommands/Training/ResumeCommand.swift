import ArgumentParser
import ByzLaunch
import ByzOperations
import ByzRunStore
import ByzSystem
import ByzText

struct ResumeCommand: Command {
  static let configuration = CommandConfiguration(
    commandName: "resume",
    abstract: "Continue a stopped run, or train it further.",
    discussion: """
      Each node continues from its checkpoints, on the host where it ran. To train a completed run further, ask for \
      more steps:

        \(executableName) resume runs/first --set training.steps=1000

      If the learning rate decayed over the second half of the run, adding steps raises it again, because the schedule \
      is stretched to the new length.

      To add, remove or move nodes, pass a new topology with --topology. The command then first prints what the run \
      tolerates with its new members.

      One site's part of a run continues with \(executableName) accept --launch instead.

      A run directory may come from an untrusted source, so it never decides which code runs or which of your keys are \
      used. Pass your Python files with --code. Pass your secret keys with --keys for a run over ssh, or if you have \
      moved the run directory.

      Exit status: as for launch.
      """)

  @OptionGroup var run: RunArgument

  @Option(
    help: ArgumentHelp("Continue with this topology. It needs the same model and seed.", valueName: "file"),
    completion: .file(extensions: ["yaml", "yml"]))
  var topology: String?

  @Flag(help: "Begin at step 0 again, if the checkpoints are lost. Any that are left are moved aside.")
  var fromStart = false

  @OptionGroup var options: LaunchOptions

  func perform() throws -> Int32 {
    var stopped = try StoppedRun(in: RunDirectory(path: RunDirectory.absolute(run.run)))
    stopped.startsAnew = fromStart
    try checkingUsage { try options.hosts.check(over: stopped.record?.shell) }
    return try stopped.resume(with: topology, options.request())
  }
}
