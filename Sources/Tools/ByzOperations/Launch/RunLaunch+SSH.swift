import ByzCrypto
import ByzLaunch
import ByzModels
import ByzProtocol
import ByzRunStore
import ByzSchema
import ByzSystem
import ByzText
import ByzTopology
import Foundation

extension RunLaunch {
  func runOverSSH() throws -> Int32 {
    let topology = try prepareTopology().topology
    topology.model.release()
    let remoteHosts = try checkingUsage(of: topologyPath, topology.hosts)
    if let problem = topology.signatureProblem { throw UsageFailure(description: "\(topologyPath): \(problem)") }
    for name in topology.launch.python.keys where name != "*" {
      try require(
        remoteHosts.contains { $0.name == name },
        "\(topologyPath): launch.python: '\(name)' is not \(remoteHosts.map(\.name).listed(or: "or")), the hosts of "
          + "the nodes"
      )
    }
    if options.hosts.keys == nil && topology.security == .curve { try checkDefaultKeys(of: topology) }
    let keys = try options.hosts.readKeys(of: topology, at: topologyPath)
    try checkAuthor(of: topology)
    let upload = try makeUpload(of: topology, over: .ssh)
    if options.hosts.dryRun {
      let directory = RunDirectory.shown(options.hosts.keyDirectory(for: topologyPath).path)
      let secrets = (keys.isEmpty ? [] : remoteHosts).map { host in
        let nodes = host.nodes.map(\.description).joined(separator: ", ")
        return "\(host.name) gets the secret keys of \(nodes) from \(directory)".sanitized(atMost: .max) + "\n"
      }
      let files = upload.text(listing: .max) ?? "the hosts get no files and no variables"
      return try finish(printing: "\(files)\n\(secrets.joined())")
    }
    if let text = upload.text(listing: 30) { note(text) }
    guard let tried = try tryHosts(remoteHosts, over: .ssh, topology, upload) else { return ExitStatus.interrupted }
    return try run(tried, keys: keys)
  }

  /// A topology may come from another user, with the files beside it. These must not choose the keys that are sent.
  private func checkDefaultKeys(of topology: Topology) throws {
    try require(
      !isTopologyOfRun, "--keys is missing: pass the directory of the nodes' secret keys, which the hosts need again")
    let keys = options.hosts.keyDirectory(for: topologyPath)
    let link = ([keys.path] + topology.quorums.nodeIDs.map { keys.file(of: "\($0)") }).first(where: isLink)
    try require(
      link == nil,
      "\(RunDirectory.shown(link ?? "")) is a symbolic link; if the hosts in \(topologyPath) are to get the secret "
        + "keys that it leads to, pass their directory with --keys")
  }

  /// - Throws: if a run directory would decide what the hosts get.
  func checkAuthor(of topology: Topology) throws {
    guard isTopologyOfRun, let record = previous?.record else { return }
    try require(
      RemoteShellSettings.permits(topology, of: record),
      "\(RunDirectory.shown(topologyPath)) decides what the hosts get, and you have not launched the run here with "
        + "its hosts, keys, data directories and section launch; read it, and pass your own topology with --topology")
  }

  func makeUpload(of topology: Topology, over shell: RemoteShell.Kind) throws -> Upload {
    try checkingUsage(of: topologyPath) {
      try Upload(of: topology, at: topologyPath, over: shell, policy: policy)
    }
  }

  /// A launch whose hosts have had their preflight.
  struct TriedLaunch {
    let topology: Topology
    let record: LaunchRecord
    let program: HostProgram
    let upload: Upload
    let results: PreflightResults
  }

  /// Sends the program to the hosts, and has them check that their nodes can run. Changes no run directory here.
  ///
  /// - Returns: nil after an interruption.
  func tryHosts(
    _ remoteHosts: [RemoteHost], over shell: RemoteShell.Kind, _ topology: Topology, _ upload: Upload
  ) throws -> TriedLaunch? {
    let program = try options.hosts.reach.program(over: shell)
    switch start {
    case .new(let option): try option.checkUnused()
    case .stopped(let previous): try checkHosts(of: previous, program)
    }
    let record = LaunchRecord(
      name: topology.name, shell: shell, hosts: remoteHosts, in: options.hosts.reach.hostDirectory,
      resuming: previous?.record)
    let directory = RunDirectory(path: try makeTemporaryDirectory())
    try directory.prepare(for: topology, record)
    let results = try RemoteNodes(
      topology, in: directory, record, program: program, orders: RemoteNodes.Orders(upload),
      display: Display(isQuiet: options.terminal.quiet)
    ).tryHosts(removesFailed: !isResuming)
    return results.map {
      TriedLaunch(topology: topology, record: record, program: program, upload: upload, results: $0)
    }
  }

  func run(_ tried: TriedLaunch, keys: [NodeID: SecretKey]) throws -> Int32 {
    let topology = tried.topology
    let record = tried.record
    try require(
      !tried.results.hasProblems, "no node was started, because some hosts cannot run theirs:\n\(tried.results)")
    if tried.results.isNotable && !options.terminal.quiet { note("\(tried.results)") }
    let directory = try openDirectory(for: topology)
    let display = options.terminal.displayAtStart(of: topology)
    try directory.prepare(for: topology, record)
    // On failure, users have to pass the options again.
    try? options.hosts.reach.remember(for: record, of: topology)
    let nodeGroup = try RemoteNodes(
      topology, in: directory, record, program: tried.program,
      orders: RemoteNodes.Orders(tried.upload, keys: keys, after: tried.results), display: display)
    let follow = "\(executableName) follow \(RunDirectory.shown(directory.path).shellQuoted)"
    if record.isDetached && !options.hosts.detach && !options.terminal.quiet {
      display.show("Ctrl-C stops the run. If this command ends in another way, the nodes continue: \(follow)")
    }
    let summary = try options.views.showing(topology, in: directory, display) {
      try nodeGroup.launch(detaches: options.hosts.detach) { try report($0, of: topology, in: directory, display) }
    }
    if let summary { return summary.outcome.exitStatus }
    guard options.hosts.detach else {
      display.show("the nodes continue; to follow them: \(follow)")
      return ExitStatus.interrupted
    }
    display.show(
      "the nodes run on \(record.hosts.count == 1 ? "the host" : "\(record.hosts.count) hosts"); to follow them:")
    return try finish(printing: "\(follow)\(options.hosts.reach.argumentsText)\n")
  }

  /// Checks that `previous` can continue on its hosts.
  ///
  /// - Throws: `UsageFailure` if nodes are still running there. They would keep their topology, so nothing is
  ///   changed here.
  private func checkHosts(of previous: StoppedRun, _ program: HostProgram) throws {
    guard let record = previous.record else { return }
    let directory = previous.directory
    let topology = previous.topology
    let path = RunDirectory.shown(directory.path)
    try require(
      record.goal != .removed,
      "the run in \(path) cannot be resumed: its checkpoints were removed from its hosts with follow --remove")
    if let problem = record.isDetached ? record.problem(in: topology) : record.directoryProblem {
      throw UsageFailure(description: "\(path)/hosts.json is invalid: \(problem)")
    }
    // The nodes end with their launcher, which must not be running, or the new launch stops those that are left.
    if record.goal == .stopped || !record.isDetached { return try directory.lockForFollowing() }
    let reason = try RemoteNodes(topology, in: directory, record, program: program, display: Display(isQuiet: true))
      .reasonAgainstResuming()
    try require(
      reason == nil,
      "the run in \(path) \(reason ?? ""); stop it first: "
        + "\(executableName) follow --stop \(path.shellQuoted)\(options.hosts.reach.argumentsText)")
  }
}
