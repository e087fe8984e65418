import ByzHistory
import ArgumentParser
import ByzOperations
import ByzReport
import ByzRunStore
import ByzSimulation
import ByzSystem
import ByzText
import ByzTopology
import Foundation

struct SimulateCommand: Command {
  static let configuration = CommandConfiguration(
    commandName: "simulate",
    abstract: "Train with simulated nodes and a simulated network.",
    discussion: """
      Trains the real model with the real protocol, but runs all nodes in one process, on a virtual clock. The same \
      seed gives the same run, which makes this the command for experiments:

        \(executableName) simulate topologies/mnist.yaml --fault worker-5=sign-flip

      The topology's 'simulation' section sets delays, message loss and restarts.

      Exit status: 0 on success, 1 on failure, 8 if no honest node got a certificate, 64 for wrong usage, 130 after \
      an interrupt.
      """)

  @Argument(
    help: "The topology, a YAML file; /dev/stdin for standard input.",
    completion: .file(extensions: ["yaml", "yml"]), transform: pathOrExample)
  var topology: String

  @OptionGroup var arguments: ProgramArguments
  @OptionGroup var overrides: TopologyOverrides
  @OptionGroup var code: CodeOption
  @OptionGroup var destination: RunDirectoryOption
  @OptionGroup var terminal: TerminalOptions

  @Flag(help: "Print every event on a line of its own before the summary.")
  var trace = false

  @OptionGroup var launcher: LauncherOption

  func perform() throws -> Int32 {
    launcher.endWithParent()
    let path = self.topology
    try require(!trace || !terminal.json, "--trace cannot be combined with --json")
    let topology = try code.choice().prepare(
      path, overriding: overrides.fields.assignments + arguments.assignments, faults: overrides.faults,
      hasLauncher: launcher.launchedBy != nil)
    try requireSimulable(topology, at: path)
    let directory = try destination.choice.directory(for: topology)
    let display = terminal.output.displayAtStart(of: topology, isQuiet: trace)
    if topology.model.loop.needsOwnProcess {
      display.show(
        "the program has its own training loop: each of the \(topology.quorums.workers.count) workers needs a Python "
          + "process, and one computes at a time"
      )
    }
    let summary = try simulateInTerminal(
      topology, directory: directory, display: display,
      trace: trace ? { try StandardOutput.write(Data("\($0)\n".utf8)) } : nil)
    return try terminal.output.report(summary, directory)
  }
}

/// Simulates a run, shows its progress, and ends it early after a signal.
func simulateInTerminal(
  _ topology: Topology, directory: RunDirectory, display: Display, trace: ((TraceEvent) throws -> Void)? = nil
) throws -> RunSummary {
  let interruption = Interruption()
  defer { interruption.cancel() }
  var progress = RunProgress(of: topology, in: directory)
  let run = try SimulatedRun(
    topology, directory: directory, display: display, isInterrupted: { interruption.isRaised },
    showProgress: { progress.show(on: display) })
  return try run.run(trace: trace)
}
