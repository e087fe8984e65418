import ByzGrid
import ByzOperations
import ByzSites
import ArgumentParser
import ByzLaunch
import ByzPythonBridge
import ByzRunStore
import ByzSweep
import ByzSystem
import ByzText
import ByzTopology
import Foundation

struct SweepCommand: Command {
  static let configuration = CommandConfiguration(
    commandName: "sweep", abstract: "Compare rules, attacks or settings in many runs.",
    discussion: """
      Runs each combination in a grid. A grid is a YAML file that names a topology and lists values to try for some of \
      its fields, called axes. Combinations that the protocol or an aggregation rule does not permit are listed as \
      refused.

      The results go to results.csv and table.md in the sweep's directory, and \(executableName) report plots them. To \
      continue after an interrupt, run the same command again. It skips finished runs, unless their topology or \
      program has changed.

      Exit status: 0 if every run completed or diverged (divergence counts as a result); 1 if a run failed or is \
      missing; 64 for wrong usage, or an invalid grid or topology; 130 after an interrupt.
      """)

  @Argument(help: "The grid, a YAML file.", completion: .file(extensions: ["yaml", "yml"]), transform: pathOrExample)
  var grid: String

  @OptionGroup var arguments: ProgramArguments

  @OptionGroup var fields: FieldOverrides

  @OptionGroup var code: CodeOption

  @Option(
    name: .customLong("only"),
    help: ArgumentHelp(
      "Use only some values of an axis, as in training.aggregation=mda,median. Repeatable.",
      valueName: "axis=value,value"))
  var restrictions: [String] = []

  @Flag(help: "Start a process for each node, instead of simulating the runs.")
  var processes = false

  @Option(help: "The number of concurrent runs on a host. Default: the number of CPUs; 1 with --processes.")
  var jobs: Int?

  @Option(help: "The directory of the sweep. Default: runs/NAME-sweep.", completion: .directory)
  var directory: String?

  @Flag(
    help: "Keep all files of the nodes, not only the topology, the summary and the evaluations of each run."
  )
  var keep = false

  @Option(help: "The format of the table: markdown, latex or csv.")
  var format: SweepTable.Format = .markdown

  @Flag(help: "Show no progress.")
  var quiet = false

  @OptionGroup(title: "Slurm") var array: JobArrayOptions

  func perform() throws -> Int32 {
    try array.check()
    let (grid, combinations, others) = try read()
    let kind = processes ? RunKind.processes : .simulated
    let jobs = jobs ?? (processes ? 1 : min(HostLimits.current.processors, Allocation.processors ?? .max))
    try require((1...1000).contains(jobs), "--jobs must be from 1 to 1000")
    try require(directory?.isEmpty != true, "--directory is empty; name a directory")
    let path = RunDirectory.absolute(directory ?? "runs/\(grid.name)-sweep")
    let destination = try checkingUsage { try SweepDirectory(path: path, task: array.task) }
    let sweep = try checkingUsage {
      try Sweep(
        combinations, besides: others, of: grid, as: kind, jobs: jobs, keepsNodes: keep, format: format,
        directory: destination, executable: runningProgram(), display: Display(isQuiet: quiet))
    }
    if let task = array.task, let count = array.taskCount { return try sweep.run(task: task, of: count) }
    try checkingUsage { try sweep.checkPrograms() }
    let script = try array.batchScript(loggingTo: destination.tasks)
    if let script, array.script { return try finish(printing: script) }
    return try sweep.run(submitting: script)
  }

  /// The grid, the selected combinations, and the others.
  private func read() throws -> (Grid, [Grid.Combination], [Grid.Combination]) {
    try checkingUsage {
      let path = grid
      let assignments = fields.assignments + arguments.assignments
      let grid = try Grid(file: path, overriding: assignments, only: restrictions)
      if let name = grid.axes.map(\.name).first(where: Sweep.columnNames.contains) {
        throw UsageFailure(
          description: "\(path): axes.\(name): results.csv already has a column of this name; rename the axis")
      }
      if processes {
        try fields.checkForRealRun()
        let idle = grid.axisOfSimulation?.name
        try require(
          idle == nil, "\(path): axes.\(idle ?? ""): this is for simulated runs; omit --processes, or remove the axis")
      }
      let consent = try code.choice().consent(
        beside: path, optionsOf: grid.topologyPath, assignments: fields.assignments)
      let combinations = try grid.combinations(runningBy: consent)
      let topologies = combinations.compactMap { try? $0.topology.get() }
      // With --only, a file of --code may be for other combinations.
      if restrictions.isEmpty { try consent.checkNeed(in: topologies, from: path) }
      // The hosts of a job array have their own memory, and each task checks that.
      for topology in topologies where !processes && (array.over == nil || array.task != nil) {
        try requireSimulable(topology, at: path)
      }
      try requireFiles(of: topologies, from: path, topologyPath: grid.topologyPath, code.sandbox)
      if restrictions.isEmpty { return (grid, combinations, []) }
      // Errors in combinations that were not selected do not matter now.
      let whole = try? Grid(file: path, overriding: assignments)
      let all = (try? whole?.combinations(runningBy: consent, skippingErrors: true)) ?? []
      let wanted = Set(combinations.map(\.labels))
      return (grid, combinations, all.filter { !wanted.contains($0.labels) })
    }
  }
}

/// - Throws: `UsageFailure` unless the data and the code of all `topologies` exist. `path` is the file that they are
///   from. Also confines a proposed program, and announces the arguments of programs.
func requireFiles(
  of topologies: [Topology], from path: String, topologyPath: String? = nil, _ sandbox: SandboxOptions
) throws {
  var seen: Set<[CodeFile]> = []
  // An axis may name hosts for only some of the runs.
  for topology in topologies.filter(\.namesOtherHosts) + topologies where seen.insert(topology.code()).inserted {
    try Admission(topologyPath ?? path, sandbox).confine(topology, for: topology.quorums.nodeIDs)
  }
  announceArguments(of: topologies, at: \.quorums.nodeIDs)
  let missing = Set(
    topologies.flatMap {
      Preflight.missingData(for: $0.quorums.nodeIDs, in: $0) + Preflight.problemsOfCode(for: $0.quorums.nodeIDs, in: $0)
    }
  ).sorted()
  // Each run starts its own Python processes.
  CustomFunctions.shared.release()
  try require(missing.isEmpty, missing.map { "\(path): \($0)" }.joined(separator: "\n"))
}

extension SweepTable.Format: ExpressibleByArgument {}
