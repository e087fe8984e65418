// ByzCommands has the commands of `byzsgd`. It is a library, so that a user's Swift program can offer them, too.
// `RootCommand` lists them, and each is in the directory of its group in `--help`. The directory Options has the
// options that they share. A `Command` checks its arguments, calls the other modules, and returns an exit status.
//
// Errors go to standard error, and a `UsageFailure` gives the status 64. `Admission` decides whether and how a user's
// Python program runs, before any of its code does. Each node is the running executable, started again with the command
// `node`. Help and advice name that executable, too.

import ArgumentParser
import ByzLaunch
import ByzModels
import ByzProtocol
import ByzRunStore
import ByzSystem
import ByzText
import ByzTopology
import ByzTransport

package struct RootCommand: ParsableCommand {
  package static let configuration = CommandConfiguration(
    commandName: executableName, abstract: "Federated learning without a trusted server.",
    discussion: """
      ByzSGD trains one model on several machines, even if some of them are Byzantine: they may crash, lie or collude. \
      Workers hold the data, and servers each keep a copy of the model. A YAML file, the topology, describes the model \
      and these nodes. \(firstCommand)
      """,
    version: """
      \(Version.current)
      These must be equal on all hosts of a run:
        wire format \(WireFormat.version)
        topology format \(Topology.formatVersion)
        host protocol \(HostFrame.version)
        checkpoint format \(FileFormat.version)
      This may differ:
        hash library \(ChunkHasher.current.rawValue)
      """,
    groupedSubcommands: [
      CommandGroup(
        name: "Preparation",
        subcommands: [TryCommand.self, InitCommand.self, DescribeCommand.self, CheckCommand.self]),
      CommandGroup(
        name: "Training",
        subcommands: [
          LaunchCommand.self, StatusCommand.self, InjectCommand.self, ResumeCommand.self, FollowCommand.self,
        ]),
      CommandGroup(name: "Consortium", subcommands: [ProposeCommand.self, AcceptCommand.self]),
      CommandGroup(
        name: "Result",
        subcommands: [
          ReportCommand.self, EvaluateCommand.self, ExportCommand.self, VerifyCommand.self,
        ]),
      CommandGroup(
        name: "Deployment",
        subcommands: [
          KeysCommand.self, LedgerCommand.self, NodeCommand.self, ManifestsCommand.self,
          CollectCommand.self,
          // Internal commands, which the help does not show.
          HostCommand.self, LinksCommand.self,
        ]),
      CommandGroup(
        name: "Study", subcommands: [SimulateCommand.self, FaultsCommand.self, AttackCommand.self, SweepCommand.self]),
    ])

  private static var firstCommand: String {
    guard let model = SwiftModel.compiled else {
      return "To train an installed example, run:\n\n  \(executableName) launch topologies/mnist.yaml"
    }
    return "To train the model in this executable, write 'model: {swift: \(model.name)}' there, and run:\n\n"
      + "  \(executableName) launch topology.yaml"
  }

  package init() {}

  package static func main() {
    let word = programArguments.dropFirst().first { $0 != "help" }
    if let word, let problem = problem(withCommand: word) {
      note("\(executableName): \(problem)")
      exit(withError: ExitCode(ExitStatus.usage))
    }
    runProgram()
  }

  /// Nil if `word` is a command or an option.
  private static func problem(withCommand word: String) -> String? {
    let commands = configuration.subcommands.map { $0.configuration }
    if word.hasPrefix("-") || commands.contains(where: { $0.commandName == word }) { return nil }
    let names = commands.filter(\.shouldDisplay).compactMap(\.commandName)
    return Vocabulary.command.problem(
      withUnknown: word.shown(), among: names, otherwise: "\(executableName) --help lists all")
  }
}
