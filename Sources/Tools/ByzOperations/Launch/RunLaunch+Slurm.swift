import ByzCrypto
import ByzLaunch
import ByzRunStore
import ByzSchema
import ByzSystem
import ByzText
import ByzTopology
import Foundation

extension RunLaunch {
  func runOverSlurm() throws -> Int32 {
    let topology = try prepareTopology().topology
    if options.hosts.script { return try printScript(for: topology) }
    guard Allocation.isPresent else { return try allocate(for: topology) }
    let allocation = try Allocation()
    let wanted = options.hosts.hostCount ?? allocation.hosts.count
    try require(
      wanted <= allocation.hosts.count, "--hosts \(wanted): the allocation has only \(allocation.hosts.count) hosts")
    // A resumed run has the addresses and keys of its last allocation.
    let isPlaced = topology.nodes.values.contains { $0.resolvedHost != nil || $0.publicKey != nil }
    if isPlaced && !isResuming && !options.terminal.quiet {
      note("warning: --over slurm ignores the hosts, addresses and keys in \(topologyPath)")
    }
    let keys = Dictionary(uniqueKeysWithValues: topology.quorums.nodeIDs.map { ($0, SecretKey()) })
    // Each node starts its own Python processes.
    topology.model.release()
    var attempt = 0
    while true {
      let port = options.hosts.port.map(Int.init) ?? Allocation.firstPort(of: Allocation.job ?? 0, attempt: attempt)
      try require(
        port + topology.quorums.servers.count <= 65_536, "--port \(port): the last server would need a port above 65535"
      )
      let placed = topology.placing(on: Array(allocation.hosts.prefix(wanted)), keys: keys, firstPort: port)
      try checkAuthor(of: placed)
      guard let tried = try tryHosts(placed.hosts(), over: .slurm, placed, makeUpload(of: placed, over: .slurm))
      else { return ExitStatus.interrupted }
      attempt += 1
      if !tried.results.needsOtherPorts || options.hosts.port != nil || attempt == 5 {
        return try run(tried, keys: keys)
      }
    }
  }

  private func neededHosts() throws -> Int {
    // A resumed run needs as many hosts as before.
    try unwrap(
      options.hosts.hostCount ?? previous?.record?.hosts.count,
      "outside a Slurm allocation, pass the number of hosts with --hosts")
  }

  /// Replaces this process by salloc, which runs the same command in an allocation.
  private func allocate(for topology: Topology) throws -> Int32 {
    let salloc = "salloc --nodes=\(try neededHosts()) --job-name=\(topology.name) \(options.hosts.reach.slurm ?? "")"
    let arguments =
      ["/bin/sh", "-c", "exec \(salloc) \"$@\"", "salloc", try runningProgram()] + programArguments.dropFirst()
    let pointers = arguments.map { strdup($0) } + [nil]
    if let path = ResultFile.path { setenv(ResultFile.variable, path, 1) }
    execvp(arguments[0], pointers)
    throw UsageFailure(description: "cannot start salloc: \(Errno.last)")
  }

  private func printScript(for topology: Topology) throws -> Int32 {
    let count = try neededHosts()
    var arguments = [try runningProgram()]
    switch start {
    case .new(let option):
      arguments += ["launch", RunDirectory.absolute(topologyPath), "--over", "slurm"]
      if let path = option.runDirectory { arguments += ["--run-directory", RunDirectory.absolute(path)] }
    case .stopped(let previous):
      arguments += ["resume", previous.directory.path]
      if topologyPath != previous.directory.topology {
        arguments += ["--topology", RunDirectory.absolute(topologyPath)]
      }
    }
    arguments += options.noRestart ? ["--no-restart"] : []
    for assignment in options.assignments { arguments += ["--set", assignment] }
    for fault in options.faults { arguments += ["--fault", fault] }
    for file in options.code.files { arguments += ["--code", RunDirectory.absolute(file)] }
    arguments += options.code.sandbox.arguments
    let reach = options.hosts.reach
    let port = options.hosts.port.map(String.init)
    for case (let name, let value?) in [
      ("--program", reach.program), ("--slurm", reach.slurm), ("--srun", reach.srun), ("--port", port),
      ("--host-directory", reach.hostDirectory),
    ] {
      arguments += [name, value]
    }
    if let metrics = options.metrics { arguments += ["--metrics", "\(metrics)"] }
    arguments += options.views.page ? ["--page"] : []
    if let path = options.views.tensorboard { arguments += ["--tensorboard", RunDirectory.absolute(path)] }
    arguments += (options.terminal.quiet ? ["--quiet"] : []) + (options.terminal.json ? ["--json"] : [])
    let settings = ["--job-name=\(topology.name)", "--nodes=\(count)", reach.slurm]
    let command = "exec \(arguments.map(\.shellQuoted).joined(separator: " "))"
    return try finish(printing: Allocation.script(options: settings, command: command))
  }
}
