import ArgumentParser
import ByzCommandLine
import ByzSimulation
import ByzSystem
import Foundation

struct SimulateCommand: Command {
  static let configuration = CommandConfiguration(
    commandName: "simulate",
    abstract: "Train with simulated nodes and a simulated network.",
    discussion: """
      Trains the real model with the real protocol, but runs all nodes in one process, on a virtual clock. The same \
      seed gives the same run, which makes this the command for experiments:

        byzsgd simulate topologies/mnist.yaml --fault worker-5=sign-flip

      The section simulation of the topology sets delays, lost messages and restarts.

      --swarm tests ByzSGD itself on random scenarios. If one violates an invariant of the protocol, it is reduced, \
      and printed with the command that replays it.

      Exit status: 0 if all went well, 1 if not, 64 for wrong usage, 130 after an interrupt.
      """)

  @Argument(
    help: "The topology, a YAML file; /dev/stdin for standard input.",
    completion: .file(extensions: ["yaml", "yml"]), transform: pathOrExample)
  var topology: String?

  @OptionGroup var arguments: ProgramArguments
  @OptionGroup var overrides: TopologyOverrides
  @OptionGroup var code: CodeOption
  @OptionGroup var destination: RunDirectoryOption
  @OptionGroup var terminal: TerminalOptions

  @Flag(help: "Print every event on a line of its own before the summary.")
  var trace = false

  @Option(help: ArgumentHelp("Test this number of random scenarios instead of a topology.", valueName: "scenarios"))
  var swarm: Int?

  @Flag(help: "With --swarm: test synchronous runs, half of them with delays within their bound.")
  var synchronous = false

  @Flag(help: "With --swarm: test runs with signed vectors, and the fewest servers that these permit.")
  var signed = false

  @Flag(help: "With --swarm: test runs whose servers agree on inputs, signed or not. The other kinds do not agree.")
  var agreeing = false

  @Option(help: "With --swarm: the first scenario's seed. For a topology, use --set seed=N. Default: the current time.")
  var seed: Int?

  @Option(help: "With --swarm: the steps of each scenario. Default: 100, and fewer in one of ten scenarios.")
  var steps: Int?

  @OptionGroup var launcher: LauncherOption

  func perform() throws -> Int32 {
    launcher.endWithParent()
    switch (topology, swarm) {
    case (let topology?, nil): return try simulate(topology)
    case (nil, let count?): return try test(count)
    default: throw UsageFailure(description: "simulate: give either a topology or --swarm SCENARIOS")
    }
  }

  private func simulate(_ path: String) throws -> Int32 {
    let swarmOptions = [
      ("--seed", seed != nil), ("--steps", steps != nil), ("--synchronous", synchronous),
      ("--signed", signed), ("--agreeing", agreeing),
    ]
    for (option, isGiven) in swarmOptions {
      try require(!isGiven, "\(option) needs --swarm; to set fields of a topology, use --set")
    }
    try require(!trace || !terminal.json, "--trace cannot be combined with --json")
    let topology = try code.prepare(
      path, overriding: overrides.fields.assignments + arguments.assignments, faults: overrides.faults)
    try requireSimulable(topology.training.steps, of: "\(path): training.steps")
    let directory = try destination.directory(for: topology)
    let display = terminal.display(for: topology, isQuiet: trace)
    if topology.model.loop.needsOwnProcess {
      display.show(
        "the program has its own training loop: each of the \(topology.quorums.workers.count) workers needs a Python "
          + "process, and one computes at a time"
      )
    }
    let run = try SimulatedRun(topology, directory: directory, display: display)
    let summary = try run.run(trace: trace ? { try StandardOutput.write(Data("\($0)\n".utf8)) } : nil)
    return try terminal.report(summary, directory)
  }

  private func test(_ count: Int) throws -> Int32 {
    try require(
      !trace && destination.runDirectory == nil && overrides.isEmpty && code.files.isEmpty,
      "--trace, --run-directory, --set, --fault and --code need a topology; to use them, replay a scenario")
    try require(arguments.assignments.isEmpty, "arguments after -- need a topology with a Python program")
    try require(
      count > 0 && steps ?? 1 > 0 && (0...1_000_000_000_000).contains(seed ?? 0),
      "--swarm and --steps must be at least 1, --seed from 0 to 1000000000000")
    try requireSimulable(steps ?? 1, of: "--steps")
    try require(!synchronous || !signed, "--synchronous cannot be combined with --signed")
    try require(!agreeing || !(synchronous || signed), "--agreeing cannot be combined with --synchronous or --signed")
    return try SwarmTest.run(
      synchronous ? .synchronous : signed ? .signed : agreeing ? .agreeing : .asynchronous, count: count,
      seed: UInt64(seed ?? Int(Date().timeIntervalSince1970)), steps: steps,
      display: Display(isQuiet: terminal.quiet), printingJSON: terminal.json)
  }
}
