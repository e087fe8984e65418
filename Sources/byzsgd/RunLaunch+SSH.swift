import ByzFields
import ByzKeys
import ByzLaunch
import ByzProcess
import ByzProtocol
import ByzRecord
import ByzTopology

extension RunLaunch {
  func runOverSSH() throws -> Int32 {
    let topology = try prepareTopology()
    if let problem = topology.signatureProblem { throw UsageFailure(description: "\(topologyPath): \(problem)") }
    let places: [RemoteHost]
    do { places = try topology.hosts() } catch { throw UsageFailure(description: "\(topologyPath): \(error)") }
    // A run directory may come from another user, and must not choose the keys that are sent to its hosts.
    try require(
      !isTopologyOfRun || options.hosts.keys != nil || topology.security == .none,
      "--keys is missing: pass the directory of the nodes' secret keys, which the hosts need again")
    let keys = try options.hosts.readKeys(of: topology, at: topologyPath)
    return try run(topology, on: places, over: .ssh, keys: keys)
  }

  func run(
    _ topology: Topology, on places: [RemoteHost], over shell: RemoteShell.Kind, keys: [NodeID: SecretKey]
  ) throws -> Int32 {
    // Reads the Python files, to fail before anything is written.
    _ = try checkingUsage { try topology.codeForHosts() }
    let program = try options.hosts.reach.program(over: shell)
    if case .stopped(let directory, let record?) = place { try checkHosts(of: record, in: directory, program) }
    let (directory, display) = try open(for: topology)
    let record = LaunchRecord(
      name: topology.name, shell: shell, isDetached: options.hosts.detach, hosts: places, resuming: formerRecord)
    try directory.prepare(for: topology, record)
    options.hosts.reach.remember(for: record)
    let nodeGroup = try RemoteNodes(
      topology, in: directory, record, program: program, task: .launch(keys: keys, policy), display: display)
    let launcher = Launcher(
      topology, directory: directory, nodeGroup: nodeGroup, display: display, launchedAt: record.launchedAt)
    guard options.hosts.detach else { return try runNodes(of: topology, with: launcher, in: directory, display) }
    if let summary = try launcher.detach(nodeGroup) { return try options.terminal.report(summary, directory) }
    let path = RunDirectory.shown(directory.path)
    display.show("the nodes run on \(places.count == 1 ? "the host" : "\(places.count) hosts"); to follow them:")
    return try finish(printing: "byzsgd follow \(path.shellQuoted)\(options.hosts.reach.words)\n")
  }

  /// Checks that the run in `directory` can continue on its hosts.
  ///
  /// - Throws: `UsageFailure` if nodes are still running there. They would keep their topology, so nothing is
  ///   changed here.
  private func checkHosts(of record: LaunchRecord, in directory: RunDirectory, _ program: HostProgram) throws {
    let path = RunDirectory.shown(directory.path)
    try require(
      !directory.isRemovedFromHosts,
      "the run in \(path) cannot be resumed: its checkpoints were removed from its hosts with follow --remove")
    let topology = try checkingUsage { try directory.readTopology() }
    if let problem = record.isDetached ? record.problem(in: topology) : record.folderProblem {
      throw UsageFailure(description: "\(path)/hosts.json is invalid: \(problem)")
    }
    guard record.isDetached else {
      // The nodes end with their launcher. It must not be running.
      return try directory.lockForFollowing()
    }
    let running = try RemoteNodes(
      topology, in: directory, record, program: program, task: .probe, display: Display(isQuiet: true)
    ).runningHosts()
    try require(
      running.isEmpty,
      "the run in \(path) is still running on \(running.map(\.name).joined(separator: ", ")); stop it first: "
        + "byzsgd follow --stop \(path.shellQuoted)\(options.hosts.reach.words)")
  }
}
