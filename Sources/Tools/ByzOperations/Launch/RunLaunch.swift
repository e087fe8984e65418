import ByzSites
import ByzHistory
import ByzCrypto
import ByzLaunch
import ByzModels
import ByzProtocol
import ByzPythonBridge
import ByzReport
import ByzRunStore
import ByzSchema
import ByzSystem
import ByzText
import ByzTopology
import Foundation

/// Launches the nodes of a run, for the first time or to resume it.
package struct RunLaunch {
  /// The user's topology file, or the one in the directory of a resumed run.
  let topologyPath: String
  let start: Start
  /// Nil if the nodes run on this host.
  let shell: RemoteShell.Kind?
  let options: LaunchRequest
  /// The site whose nodes run here, while other sites launch theirs; nil to launch all nodes.
  var site: String?
  /// Whether a sweep has started this run, perhaps beside others.
  var isPartOfSweep = false
  /// Nil to start the nodes without waiting for other sites.
  var wait: Wait?

  enum Start {
    case new(NewRunDirectory)
    case stopped(StoppedRun)
  }

  /// Launches all nodes of a new run, and returns the exit status.
  package static func launch(
    _ path: String, in directory: NewRunDirectory, over shell: RemoteShell.Kind?, _ options: LaunchRequest,
    isPartOfSweep: Bool
  ) throws -> Int32 {
    try RunLaunch(
      topologyPath: path, start: .new(directory), shell: shell, options: options, isPartOfSweep: isPartOfSweep
    ).run()
  }

  /// The run that is resumed; nil for a new one.
  var previous: StoppedRun? { if case .stopped(let run) = start { run } else { nil } }

  var isResuming: Bool { previous != nil }

  /// Whether the topology is in a run directory, which may come from another user.
  var isTopologyOfRun: Bool {
    guard let previous else { return false }
    return RunDirectory.absolute(topologyPath).isBeneath(RunDirectory.absolute(previous.directory.path))
  }

  var policy: StartPolicy {
    StartPolicy(isResuming: isResuming, restarts: !options.noRestart, metrics: options.metrics)
  }

  func run() throws -> Int32 {
    // srun passes all variables on, and ssh may be configured to.
    if shell != nil, case let name = LaunchSettings.reproducibleVariable, getenv(name) != nil {
      unsetenv(name)
      note("warning: \(name) is not passed to hosts: each site decides whether others can derive its random numbers")
    }
    return switch shell {
    case nil: try run(planLocalRun())
    case .ssh: try runOverSSH()
    case .slurm: try runOverSlurm()
    }
  }

  /// Reads and admits the topology, and only then asks its program what is trained.
  ///
  /// - Returns: the topology of this execution, and the terms if the nodes are those of a site.
  func prepareTopology() throws -> (topology: Topology, terms: Terms?) {
    // A launcher that has all nodes has the result, too, and need not wait for the reboot of a host.
    var defaults = site == nil ? ["quorum.linger_ms=15000"] : []
    var assignments = options.assignments
    // The terms of sites follow from their files alone.
    if let previous, topologyPath == previous.directory.topology {
      defaults.append("format=\(previous.topology.format)")
      if site == nil { assignments = previous.overrides(with: assignments) }
    } else if let previous, site == nil {
      defaults += previous.topology.keptFields
    }
    // Files beside the topology of a resumed run must not run: it may come from another user.
    let (read, consent) = try options.code.read(
      topologyPath, overriding: assignments, faults: options.faults, isInRun: isTopologyOfRun, assuming: defaults)
    let admitted = try site == nil ? admission().confine(read, by: consent) : admitSite(to: read, by: consent)
    try require(
      shell == nil || !admitted.isConfined,
      "--over runs only your own programs, without a sandbox; use propose and accept instead")
    var topology = try admitted.prepare(running: shell == nil ? read.nodes(ofSite: site) : [])
    // Each execution signs under a new id.
    if site == nil, topology.areVectorsSigned {
      topology.runID = "run-\(String(UInt64.random(in: .min ... .max), radix: 36))"
    }
    if let previous, site == nil {
      topology = topology.computing(with: topology.model.keepingNames(of: previous.topology.model))
    }
    if let previous { try checkChanges(from: previous, to: topology) }
    try checkMetricsPorts(of: topology)
    return (topology, admitted.terms)
  }

  private func checkMetricsPorts(of topology: Topology) throws {
    guard let metrics = options.metrics else { return }
    try require(
      topology.quorums.servers.indexLimit <= StartPolicy.maxServers
        && Int(metrics.port) + StartPolicy.maxServers + topology.quorums.workers.indexLimit <= 65_536,
      "--metrics \(metrics): not enough ports for \(topology.quorums.nodeIDs.count) nodes; the last port is 65535, and "
        + "only servers up to server-\(StartPolicy.maxServers - 1) can have one")
  }

  /// Shows how the fields, the learning rate and the members of a resumed run change.
  ///
  /// - Throws: `UsageFailure` if it cannot continue with `topology`.
  private func checkChanges(from previous: StoppedRun, to topology: Topology) throws {
    try previous.checkContinuation(with: topology)
    try previous.checkSteps(of: topology)
    // A site has reviewed the changes when it accepted them.
    if site == nil {
      let continuation = Continuation(from: previous.topology, to: topology)
      let changes = try continuation.changes().map { "  \($0.sanitized(atMost: 1_000))" }
      if !changes.isEmpty { note((["the run's fields change:"] + changes).joined(separator: "\n")) }
      try continuation.checkProtection(naming: options.assignments)
    }
    if site == nil, shell == nil { try previous.checkCheckpoints(for: topology) }
    if previous.directory.isOfEarlierRelease {
      note(
        "an earlier release of \(executableName) began this run; it keeps its settings, and continues with this "
          + "release's arithmetic")
    }
    let schedule = previous.topology.scheduleChange(to: topology, after: previous.directory.readSummary()?.steps)
    if let schedule, !options.terminal.quiet { note(schedule) }
    guard let change = memberChange(from: previous, to: topology) else { return }
    if shell != nil, let problem = change.remoteFilesProblem {
      throw UsageFailure(description: "\(topologyPath): \(problem)")
    }
    if let problem = change.problem {
      throw UsageFailure(
        description:
          "\(topologyPath): \(problem); change fewer at a time, or save the model with \(executableName) export, and "
          + "launch a new run with that file as initial_model")
    }
    if !options.terminal.quiet { note(change.text) }
    if let warning = change.warning { note("warning: \(warning)") }
  }

  /// The run directory, or the one in which it will be made.
  var directoryPath: String {
    switch start {
    case .new(let option): option.runDirectory ?? "runs"
    case .stopped(let previous): previous.directory.path
    }
  }

  /// The run directory, ready for the nodes of `topology`.
  func openDirectory(for topology: Topology) throws -> RunDirectory {
    switch start {
    case .new(let option):
      // A power failure may have left the beginning of a site's directory.
      return try site == nil ? option.directory(for: topology) : RunDirectory(path: directoryPath)
    case .stopped(let previous):
      // A site's nodes that have completed the same run keep their results.
      if site == nil || topology.digest != previous.topology.digest,
        let kept = try previous.directory.keepResult(of: previous.topology), !options.terminal.quiet
      {
        note("the result of step \(previous.topology.training.steps) is kept in \(RunDirectory.shown(kept))")
      }
      try site == nil ? previous.directory.reopen() : previous.directory.reopenSite(for: topology)
      for node in previous.startsAnew ? previous.directory.presentNodes : [] {
        _ = previous.directory.archiveCheckpoints(of: node)
      }
      if let change = memberChange(from: previous, to: topology) {
        try previous.directory.apply(change, to: previous.topology)
      }
      return previous.directory
    }
  }

  func report(_ summary: RunSummary, of topology: Topology, in directory: RunDirectory, _ display: Display) throws {
    let hasLostNodes = summary.outcome == .failed && summary.steps > 0 && !summary.lost.isEmpty
    let canResume = hasLostNodes || [.interrupted, .stopped, .uncertified].contains(summary.outcome)
    if canResume, site != nil {
      display.show(directory.howToResumeSite)
    } else if canResume {
      let arguments = resumeArguments(of: topology, in: directory)
      ResultFile.write(.resume, arguments)
      display.show("to continue: \(executableName) resume \(arguments.map(\.shellQuoted).joined(separator: " "))")
    }
    _ = try options.terminal.report(summary, directory)
    if options.suggestNext, summary.outcome == .completed, !options.terminal.quiet { suggestNext(after: directory) }
  }

  private func suggestNext(after directory: RunDirectory) {
    let path = "\(directory.path)/report.html"
    do {
      try replaceFile(at: path, with: Data(ReportPage([RunHistory(in: directory).updated()]).page.utf8))
      note("\nTo see charts of this run, open its report in a browser: \(RunDirectory.shown(path))")
    } catch {
      note("\nwarning: the run has no report: \(error.inWords)")
    }
    note("Next, attack a run yourself, and defend it: Documentation/first-lesson.md")
  }

  private func resumeArguments(of topology: Topology, in directory: RunDirectory) -> [String] {
    var arguments = [RunDirectory.shown(directory.path)]
    if shell == .ssh && topology.security == .curve {
      arguments += ["--keys", RunDirectory.shown(options.hosts.keyDirectory(for: topologyPath).path)]
    }
    for file in topology.code() { arguments += ["--code", RunDirectory.shown(file.path)] }
    return arguments + options.code.sandbox.arguments
  }

  private func memberChange(from previous: StoppedRun, to topology: Topology) -> MemberChange? {
    MemberChange(from: previous.topology, to: topology, usesHosts: shell == .ssh, isOfOneSite: site != nil)
  }

  /// A run on this host whose topology, keys, terms and program have passed their checks.
  private struct LocalPlan {
    let topology: Topology
    let nodes: [NodeID]
    /// Nil unless the nodes are those of a site.
    let terms: Terms?
    /// The user's keys; nil if the run uses none of them.
    let keys: KeyDirectory?
    let needsNewKeys: Bool
  }

  /// Makes the checks, and leaves the run directory as it is.
  private func planLocalRun() throws -> LocalPlan {
    var (topology, terms) = try prepareTopology()
    let nodes = try topology.nodes(ofSite: site)
    let keys = try topology.security == .curve && !isPartOfSweep ? admission().keys() : nil
    var needsKeys = topology.signatureProblem != nil
    if site != nil {
      // The survey of a private run changes no terms. It warns of too much noise.
      if topology.training.privacy != nil { _ = try survey(topology, at: nodes) }
    } else if isPartOfSweep {
      // All nodes of several runs may run on this host. The addresses and keys of the topology are for other hosts.
      topology = topology.onOneHost
      needsKeys = needsKeys || topology.security == .curve
    } else {
      let elsewhere = RemoteHost.servers(in: topology).map(\.description).joined(separator: ", ")
      try require(
        elsewhere.isEmpty,
        "\(topologyPath): \(elsewhere): the address belongs to another host; pass --over ssh if all hosts are yours, "
          + "and otherwise use \(executableName) propose")
      // Each node reads its own key. Reading all keys first reports errors early.
      _ = try options.hosts.readKeys(of: topology, at: topologyPath, in: keys)
    }
    if let problem = VectorPlacement(topology).problem(running: nodes, in: directoryPath) {
      throw UsageFailure(description: "\(topologyPath): \(problem)")
    }
    // A site's host may lack the file, if its nodes do not need it.
    if !isResuming, topology.initialModel != nil, site == nil {
      try checkingUsage { try InitialModel(of: topology).check() }
      if InitialModel(of: topology).hasCertificate { note("note: initial_model: \(ExportedFile.certificateHint)") }
    }
    return LocalPlan(topology: topology, nodes: nodes, terms: terms, keys: keys, needsNewKeys: needsKeys)
  }

  private func run(_ plan: LocalPlan) throws -> Int32 {
    var topology = plan.topology
    var keys = plan.keys
    // Each node starts its own Python processes.
    topology.model.release()
    CustomFunctions.shared.release()
    if let wait, let terms = plan.terms, let keys,
      let status = try waitForSites(wait, in: topology, terms: terms, keys: keys)
    {
      return status
    }
    let directory = try openDirectory(for: topology)
    if let site { try directory.mark(asOfSite: site) }
    let display = options.terminal.displayAtStart(of: topology)
    let hostCount = Set(plan.nodes.compactMap { topology.nodes[$0]?.host }).count
    if hostCount > 1 {
      let advice = site == nil ? "pass --over ssh" : "accept with --site SITE/HOST on each"
      display.show("warning: all nodes run on this host; to run them on their \(hostCount) hosts, \(advice)")
    }
    // A site's record says that the run has started, so no power failure may find it missing.
    if site == nil { KeyDirectory.forget(directory) }
    if plan.needsNewKeys {
      // The nodes get new keys, which only this run uses.
      try directory.makeDirectories(for: topology)
      let own = KeyDirectory.beside(topology: directory.topology)
      try require(!own.hasLinks, "\(own.path) has links to other files; delete that directory")
      topology = topology.protected(by: try own.makeSecretKeys(of: topology.quorums.nodeIDs))
      keys = own
    }
    let nodeGroup = try LocalNodes(topology, in: directory, executable: runningProgram(), keys: keys, policy: policy)
    do { try keys?.remember(for: directory, terms: plan.terms) } catch {
      note("warning: resume will need --keys: \(error)")
    }
    if FileLock(path: directory.topology).isUnsupported {
      display.show("warning: \(directory.path) has no file locks; make sure yourself that no node runs twice")
    }
    let launcher = Launcher(nodeGroup.topology, directory: directory, nodeGroup: nodeGroup, display: display) {
      try report($0, of: topology, in: directory, display)
    }
    return try options.views.showing(topology, in: directory, display) { try launcher.run() }.outcome.exitStatus
  }
}
