import ArgumentParser
import ByzCrypto
import ByzLaunch
import ByzModels
import ByzRunStore
import ByzSystem
import ByzText
import ByzTopology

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

  @OptionGroup var options: LaunchOptions

  func perform() throws -> Int32 {
    try StoppedRun(in: RunDirectory(path: RunDirectory.absolute(run.run))).resume(with: topology, options)
  }
}

/// A run that is to be resumed, as its directory describes it.
struct StoppedRun {
  let directory: RunDirectory
  /// The topology with which it has run so far.
  let topology: Topology
  /// Nil if its nodes ran on this host.
  let record: LaunchRecord?

  init(in directory: RunDirectory) throws {
    self.directory = directory
    topology = try checkingUsage { try directory.readTopology() }
    record = try directory.hasLaunchRecord ? directory.readLaunchRecord() : nil
  }

  /// - Parameter path: the topology with which the run continues; nil for its own.
  func resume(with path: String?, _ options: LaunchOptions) throws -> Int32 {
    try require(directory.site == nil, "this is one site's part of a run; \(RunDirectory.howToResumeSite)")
    try checkingUsage { try options.hosts.check(over: record?.shell) }
    let overrides = options.overrides
    let wanted =
      try path.map(overrides.read)
      ?? checkingUsage {
        try directory.readTopology(overriding: self.overrides(with: options.assignments), faults: overrides.faults)
      }
    // The model of a new topology may be unknown until its program has run.
    if wanted.isDescribed { try checkContinuation(with: wanted) }
    if let summary = try completedSummary(for: wanted, options) {
      return try options.terminal.report(summary, directory)
    }
    var launch = options
    if let record { launch.hosts.reach = try options.hosts.reach.completed(for: record) }
    return try RunLaunch(
      topologyPath: path ?? directory.topology, start: .stopped(self), shell: record?.shell, options: launch
    ).run()
  }

  /// The user's `assignments` for the run's own topology, after those that undo what its launcher has written there.
  func overrides(with assignments: [String]) -> [String] {
    let keys = KeyDirectory.beside(topology: directory.topology)
    let areListedForOwnKeys = topology.quorums.workerIDs.allSatisfy {
      topology.nodes[$0] == NodePlacement(publicKey: topology.publicKeys[$0]) && keys.holdsSecretKey(of: "\($0)")
    }
    let getsNewKeys = record == nil && topology.areVectorsSigned && areListedForOwnKeys
    let setsCount = assignments.contains { $0.hasPrefix("workers.count=") || $0.hasPrefix("workers=") }
    let dropsList = setsCount && getsNewKeys && !topology.quorums.workers.hasGaps
    // That topology always states all fields, even those with their default.
    return topology.continuedFields + (dropsList ? ["security=none", "workers.nodes=null"] : []) + assignments
  }

  /// The summary of the run; nil unless it has completed all steps.
  ///
  /// - Throws: `UsageFailure` if the run is past the last step of `wanted`.
  func completedSummary(for wanted: Topology, _ options: LaunchOptions) throws -> RunSummary? {
    guard let summary = directory.readSummary() else { return nil }
    let more =
      directory.site == nil
      ? "to continue, ask for more steps with --set training.steps=..."
      : "to continue, one site proposes more steps with \(executableName) propose --continue"
    try require(wanted.training.steps >= summary.steps, "the run has already reached step \(summary.steps); \(more)")
    guard summary.outcome == .completed, wanted.training.steps == summary.steps else { return nil }
    // After a power failure, other sites may still need the result from nodes that were serving it.
    let wasServing = directory.ownNodes(in: topology).contains {
      directory.readSummary(of: $0, in: topology)?.isServing == true
    }
    if directory.site != nil, wasServing { return nil }
    options.terminal.display(for: topology).show(
      "the run has completed its \(summary.steps) steps; \(more)")
    return summary
  }

  /// - Throws: `UsageFailure` if the nodes of `wanted` would reject the checkpoints of this run.
  func checkContinuation(with wanted: Topology) throws {
    try require(
      wanted.seed == topology.seed,
      "the run has seed \(topology.seed), which cannot be changed; omit --set seed, and keep it in a new topology")
    try require(
      wanted.model.tensors == topology.model.tensors,
      "the model of a run cannot be changed; omit options that set the field model, and keep it in a new topology")
  }

  /// - Throws: `UsageFailure` if the run has checkpoints beyond the last step of `wanted`.
  func checkSteps(of wanted: Topology) throws {
    // Copies from other hosts may be false, so more than f of them are needed. The hosts check their own files.
    var failures: [RunDirectoryFailure] = []
    for node in topology.quorums.nodeIDs {
      do { try directory.checkNoLaterCheckpoints(of: node, in: wanted) } catch { failures.append(error) }
    }
    if failures.count > (record == nil ? 0 : topology.quorums.servers.byzantine) {
      throw UsageFailure(description: "\(failures[0])")
    }
  }
}
