import ByzHistory
import ByzCrypto
import ByzLaunch
import ByzModels
import ByzRunStore
import ByzSystem
import ByzText
import ByzTopology

/// A run that is to be resumed, as its directory describes it.
package struct StoppedRun {
  let directory: RunDirectory
  /// The topology with which it has run so far.
  let topology: Topology
  /// Nil if its nodes ran on this host.
  package let record: LaunchRecord?
  /// Whether the user has asked to begin at step 0 again.
  package var startsAnew = false

  package init(in directory: RunDirectory) throws {
    self.directory = directory
    topology = try checkingUsage { try directory.readTopology() }
    record = try directory.hasLaunchRecord ? directory.readLaunchRecord() : nil
  }

  /// - Parameter path: the topology with which the run continues; nil for its own.
  package func resume(with path: String?, _ options: LaunchRequest) throws -> Int32 {
    try require(!directory.hasProposal, "this is one site's part of a run; \(directory.howToResumeSite)")
    try require(
      !startsAnew || record == nil && directory.site == nil,
      "--from-start is only for a run on this host; launch a new run instead")
    let wanted =
      try path.map { try options.read($0, assuming: topology.keptFields) }
      ?? checkingUsage {
        try directory.readTopology(overriding: self.overrides(with: options.assignments), faults: options.faults)
      }
    // The model of a new topology may be unknown until its program has run.
    if wanted.isDescribed { try checkContinuation(with: wanted) }
    if !startsAnew, let summary = try completedSummary(for: wanted, options) {
      return try options.terminal.report(summary, directory)
    }
    var launch = options
    if let record { launch.hosts.reach = try options.hosts.reach.completed(for: record) }
    return try RunLaunch(
      topologyPath: path ?? directory.topology, start: .stopped(self), shell: record?.shell, options: launch,
      site: directory.site
    ).run()
  }

  /// The user's `assignments` for the run's own topology, after those that undo what its launcher has written there.
  func overrides(with assignments: [String]) -> [String] {
    let keys = KeyDirectory.beside(topology: directory.topology)
    let areListedForOwnKeys = topology.quorums.workerIDs.allSatisfy {
      topology.nodes[$0] == NodePlacement(publicKey: topology.publicKeys[$0]) && keys.holdsSecretKey(of: "\($0)")
    }
    let getsNewKeys = record == nil && topology.areVectorsSigned && areListedForOwnKeys
    let setsCount = assignments.flatMap(fieldPaths(namedIn:)).contains {
      [["workers"], ["workers", "count"]].contains($0)
    }
    let dropsList = setsCount && getsNewKeys && !topology.quorums.workers.hasGaps
    // That topology always states all fields, even those with their default.
    return topology.continuedFields + (dropsList ? ["security=none", "workers.nodes=null"] : []) + assignments
  }

  /// The summary of the run; nil unless it has completed all steps, and still has its result. Repairs that if it can.
  ///
  /// - Throws: `UsageFailure` if the run is past the last step of `wanted`, or has none left for its changes.
  func completedSummary(for wanted: Topology, _ options: LaunchRequest) throws -> RunSummary? {
    guard let summary = try readSummary() else { return nil }
    let more = howToContinue
    try require(wanted.training.steps >= summary.steps, "the run has already reached step \(summary.steps); \(more)")
    guard summary.outcome == .completed else { return nil }
    let isWhole = try repairResult(
      isSimulated: summary.traceDigest != nil, isFinal: wanted.training.steps == summary.steps)
    guard isWhole, wanted.training.steps == summary.steps else { return nil }
    let isSameTraining = wanted.training == topology.training && wanted.portableRule == topology.portableRule
    try require(
      !wanted.isDescribed || isSameTraining && wanted.quorums == topology.quorums && wanted.faults == topology.faults,
      "the run has completed its \(summary.steps) steps, so the changes would have no effect; \(more)")
    // After a power failure, other sites may still need the result from nodes that were serving it.
    let wasServing = directory.ownNodes(in: topology).contains {
      directory.readSummary(of: $0, in: topology)?.isServing == true
    }
    if directory.site != nil, wasServing { return nil }
    options.terminal.display(for: topology).show(
      "the run has completed its \(summary.steps) steps; \(more)")
    return summary
  }

  var howToContinue: String {
    directory.site == nil
      ? "to continue, ask for more steps with --set training.steps=..."
      : "to continue, one site proposes more steps with \(executableName) propose --continue --set training.steps=..."
  }

  private func readSummary() throws -> RunSummary? {
    do { if let summary = try directory.findSummary() { return summary } } catch {
      throw UsageFailure(
        description: "cannot read \(RunDirectory.shown(directory.summary)): \(error). Move it away, and repeat this "
          + "command, which then writes a new one")
    }
    // A run that has its final model must not repeat steps for want of a summary.
    let isOver = !directory.presentNodes.contains { directory.lock(of: $0).isHeld }
    guard isOver, record == nil, directory.site == nil,
      (try? directory.lastModel(in: topology))?.step == topology.training.steps
    else { return nil }
    return try directory.summarize(topology)
  }

  /// Returns false if the last steps must be repeated.
  ///
  /// - Parameter isFinal: whether no further steps are wanted. One site cannot repeat steps alone.
  private func repairResult(isSimulated: Bool, isFinal: Bool) throws -> Bool {
    do {
      for problem in try directory.repairResult(of: topology, isSimulated: isSimulated) {
        note(problem.sanitized(atMost: 1_000))
      }
      return true
    } catch let failure as RunDirectoryFailure {
      try require(
        directory.site == nil || !isFinal,
        "\(failure)\nAsk a partner for the exported model, and check it with \(executableName) verify")
      note("\(failure)\nthe last steps must be repeated")
      return false
    }
  }

  /// Names the damaged checkpoints of a run on this host, and says if it begins anew.
  ///
  /// - Throws: `UsageFailure` if it would do so unasked, although it has saved a checkpoint.
  func checkCheckpoints(for wanted: Topology) throws {
    if startsAnew { return note("the run begins anew at step 0") }
    let (step, problems) = directory.resumableStep(below: wanted.training.steps, in: topology)
    for problem in problems { note("warning: \(problem.sanitized(atMost: 1_000))") }
    if step > 0 { return }
    let saved = directory.savedStep(in: topology)
    try require(
      saved <= 1 || (try? directory.lastModel(in: topology))?.step != wanted.training.steps,
      "the run has its final model, which \(executableName) export reads, but no earlier checkpoint from which to "
        + "repeat its last steps. Ask for more steps with --set training.steps=..., or begin again with --from-start")
    // A run that has made one step loses nothing else.
    try require(
      saved <= 1,
      "the run had saved step \(saved), but too few servers have a usable checkpoint from which it can continue. "
        + "Restore their files, or begin at step 0 again with --from-start")
    note("the run begins anew at step 0, since it has no checkpoint to continue from")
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
