import ByzHistory
import ByzProtocol
import ByzRunStore
import ByzSystem
import ByzText
import ByzTopology
import Foundation

// MARK: - Launching and following

extension RemoteNodes {
  /// Runs the preflights, and returns their results; nil after an interruption.
  ///
  /// - Parameter removesFailed: whether the hosts remove the run's directory unless all preflights succeed.
  package func tryHosts(removesFailed: Bool) -> PreflightResults? {
    let interruption = Interruption()
    defer {
      interruption.cancel()
      disconnect()
    }
    pursue(.checked)
    let isComplete = settle("checking the hosts") { interruption.isRaised }
    let results = PreflightResults(of: Array(contacts.prefix(record.hosts.count)))
    if removesFailed && (results.hasProblems || !isComplete) {
      pursue(.removed)
      settleUnlessInterrupted("removing the run")
    }
    return isComplete ? results : nil
  }

  /// Starts the nodes, and watches them until the run ends. Ctrl-C stops them.
  ///
  /// - Parameters:
  ///   - detaches: whether to return as soon as the nodes run.
  ///   - report: see `Launcher`.
  /// - Returns: the summary; nil if the nodes continue.
  package func launch(detaches: Bool, report: @escaping (RunSummary) throws -> Void) throws -> RunSummary? {
    let launcher = makeLauncher(report: report)
    let interruption = Interruption()
    defer { interruption.cancel() }
    start()
    let hasEnded = launcher.watch(interruption) { detaches && machine.isSettled(at: now) }
    var hasFailed = false
    if !hasEnded && !interruption.isRaised {
      let isMissing = { (view: HostView) in view.reachedAt == nil && !view.hasLeft }
      if machine.hosts.contains(where: isMissing) {
        display.show("the nodes on \(names(where: isMissing)) have not started")
      }
      hasFailed = !topology.tolerance(of: machine.hosts.filter(isMissing).flatMap(\.nodes)).mayCrash
    }
    // A terminal that closes, or a laptop that shuts down, does not end the run.
    if hasEnded || hasFailed || interruption.isByUser || !record.isDetached { return try launcher.conclude() }
    display.finish()
    disconnect(isOnPurpose: !interruption.isRaised)
    saveFetchedHosts()
    return nil
  }

  /// Watches nodes that an earlier launcher has started.
  ///
  /// - Parameters:
  ///   - stops: whether to end the nodes.
  ///   - report: see `Launcher`.
  /// - Returns: nil after an interruption. The nodes continue.
  /// - Throws: if the run was resumed from another copy of its directory, or too many hosts cannot be watched.
  package func follow(stops: Bool, report: @escaping (RunSummary) throws -> Void) throws -> RunSummary? {
    let launcher = makeLauncher(report: report)
    let interruption = Interruption()
    defer { interruption.cancel() }
    start()
    let stops = stops || record.goal != .running
    if stops {
      stopAndFetch()
    } else {
      // The files of hosts that answer later may change the result.
      _ = settle("connecting to the hosts") { interruption.isRaised }
    }
    try checkLaunch()
    if stops { return try launcher.conclude() }
    let hasEnded = launcher.watch(interruption)
    // The nodes of a host with another version count as lost, but they may well be running.
    let isUnseen = { (view: HostView) in self.record.isDetached && view.link == .abandoned }
    let seesEnough = topology.tolerance(of: machine.hosts.filter(isUnseen).flatMap(\.nodes)).mayCrash
    if hasEnded && seesEnough { return try launcher.conclude() }
    display.finish()
    disconnect(isOnPurpose: interruption.isByUser)
    guard hasEnded else { return nil }
    throw Failure(description: "cannot watch the nodes on \(names(where: isUnseen)); no node was stopped")
  }

  private func makeLauncher(report: @escaping (RunSummary) throws -> Void) -> Launcher {
    Launcher(
      topology, directory: directory, nodeGroup: self, display: display, launchedAt: record.launchedAt, report: report)
  }

  private func checkLaunch() throws {
    guard machine.areTooMany(machine.isSuperseded) else { return }
    disconnect()
    throw Failure(
      description:
        "\(RunDirectory.shown(directory.path)) is an old copy: the run on \(names(where: machine.isSuperseded)) was "
        + "resumed from another copy of this directory, and was not changed; use that copy")
  }

  /// Returns false after Ctrl-C. Other signals may be repeated while nodes end, for example by Slurm.
  @discardableResult private func settleUnlessInterrupted(_ activity: String) -> Bool {
    let interruption = Interruption()
    defer { interruption.cancel() }
    return settle(activity) { interruption.isByUser }
  }
}

// MARK: - Stopping

extension RemoteNodes {
  /// Returns false after Ctrl-C.
  @discardableResult func stopAndFetch() -> Bool {
    // A later command stops the nodes that cannot be reached now. A full disk must not keep this one from the others.
    if record.goal == .running { record.goal = .stopped }
    try? directory.write(record)
    pursue(.stopped)
    let isSettled = settleUnlessInterrupted("stopping the nodes and fetching their files (Ctrl-C skips this)")
    for (index, view) in machine.hosts.dropFirst(record.hosts.count).enumerated() where view.reachedAt != nil {
      record.previousHosts[index].mayRun = false
    }
    record.isReached = hosts.allSatisfy { isFetched($0) || $0.view.hasLeft && !$0.view.mayRun }
    saveFetchedHosts(where: isFetched)
    return isSettled
  }

  /// A later command cannot tell a host that has never got the launch from one whose directory is not mounted.
  private func saveFetchedHosts(where isFetched: ((contact: HostContact, view: HostView)) -> Bool = { _ in false }) {
    let fetched = hosts.filter { !$0.view.hasLeft && ($0.view.wasFetched || !$0.view.mayRun || isFetched($0)) }
    record.fetchedHosts = fetched.map(\.contact.host.label)
    try? directory.write(record)
  }

  private func isFetched(_ host: (contact: HostContact, view: HostView)) -> Bool {
    host.view.reachedAt != nil && host.contact.connection?.files.areComplete != false
  }

  func showWhatIsLeft() {
    let rest = hosts.filter { $0.view.mayRun && !isFetched($0) && !machine.isLost($0.view, at: now) }
    if machine.hosts.contains(where: \.lacksFiles) {
      display.show(
        "the run is missing in \(record.path.sanitized) on \(self.names(where: \.lacksFiles)); is it mounted?")
    }
    guard !rest.isEmpty else { return }
    let names = rest.map(\.contact.host.name).joined(separator: ", ")
    display.show(
      (rest.allSatisfy { $0.view.status?.isIdle == true }
        ? "some files of the nodes on \(names) were not fetched yet; to fetch them: "
        : "nodes on \(names) may still run; to stop them and fetch their files: ")
        + "\(executableName) follow \(RunDirectory.shown(directory.path).shellQuoted)")
  }

  /// Why the run, which was not stopped, may still be running; nil if it is not.
  ///
  /// The hosts of f nodes of each role do not count, whether they lie or cannot be reached. The next launch stops
  /// their nodes.
  package func reasonAgainstResuming() -> String? {
    defer { disconnect() }
    pursue(.known)
    guard settleUnlessInterrupted("asking the hosts") else { return "may still be running" }
    let hasNodes = { (view: HostView) in view.status?.hasNodes == true }
    let isUnknown = { (view: HostView) in view.reachedAt == nil && !view.hasLeft && !self.machine.isSuperseded(view) }
    guard machine.areTooMany({ hasNodes($0) || isUnknown($0) }) else { return nil }
    return machine.hosts.contains(where: hasNodes)
      ? "is still running on \(names(where: hasNodes))"
      : "may still be running on \(names(where: isUnknown)), which cannot be reached"
  }
}

// MARK: - Removing

extension RemoteNodes {
  /// Removes the run's files from all hosts that it has used, so that it cannot be resumed.
  ///
  /// - Throws: if the hosts may have a newer model than the run directory, or if those of more than f nodes of a role
  ///   have not removed their files.
  package func remove() throws {
    defer { disconnect() }
    if record.goal != .removed {
      guard stopAndFetch() else { throw Failure(description: "nothing was removed, because of an interruption") }
      try checkLaunch()
      try checkModel()
      // From now on, files may be missing on the hosts.
      record.goal = .removed
      try directory.write(record)
    }
    pursue(.removed)
    settleUnlessInterrupted("removing the run")
    let rest = hosts.filter { $0.view.reachedAt == nil }
    guard !rest.isEmpty else { return display.show("removed the run from its hosts") }
    let text =
      "files of the run may be left on \(names { $0.reachedAt == nil }); repeat this command later"
      + rest.compactMap { contact, _ in contact.failure.map { "\n\(contact.host.name): \($0)" } }.joined()
    guard !machine.areTooMany({ $0.reachedAt == nil }) else { throw Failure(description: text) }
    display.show("removed the run from \(names { $0.reachedAt != nil }), but \(text)")
  }

  private func checkModel() throws {
    let unwritten = hosts.filter { $0.contact.connection?.files.areComplete == false }.flatMap(\.view.nodes)
    guard topology.weakQuorums(in: unwritten).isEmpty else {
      throw Failure(description: "nothing was removed, because some files of the nodes could not be written here")
    }
    let servers = topology.quorums.serverIDs
    let copies = ModelCopies(
      modelStep: directory.newestModelStep(in: topology),
      fetched: Dictionary(
        uniqueKeysWithValues: servers.map {
          ($0, Set(NodeFile.checkpoint.steps(among: directory.names(of: $0), in: topology)))
        }),
      unfinished: Set(hosts.filter { !isFetched($0) }.flatMap(\.view.nodes)).intersection(servers))
    guard copies.mayLackNewestModel(in: topology) else { return }
    let holders = names { $0.nodes.contains(where: copies.unfinished.contains) }
    throw Failure(
      description:
        "nothing was removed: \(holders) may have the only copies of a model"
        + "\(copies.modelStep.map { " after step \($0)" } ?? ""); repeat this command when these hosts can send them, "
        + "or delete \(record.path.sanitized) on the hosts yourself")
  }
}
