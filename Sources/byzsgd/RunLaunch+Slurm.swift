import ByzFields
import ByzLaunch
import ByzProcess
import ByzRecord
import ByzTopology
import Foundation

extension RunLaunch {
  func runOverSlurm() throws -> Int32 {
    let topology = try prepareTopology()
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
    let keys = topology.makeKeys()
    let placed = topology.placing(on: Array(allocation.hosts.prefix(wanted)), keys: keys)
    return try run(placed, on: placed.hosts(), over: .slurm, keys: keys)
  }

  private func neededHosts() throws -> Int {
    // A resumed run needs as many hosts as before.
    try unwrap(
      options.hosts.hostCount ?? formerRecord?.hosts.count,
      "outside a Slurm allocation, pass the number of hosts with --hosts")
  }

  /// Replaces this process by salloc, which runs the same command in an allocation.
  private func allocate(for topology: Topology) throws -> Int32 {
    let words =
      ["salloc", "--nodes=\(try neededHosts())", "--job-name=\(topology.name)", try runningProgram()]
      + programArguments.dropFirst()
    let arguments = words.map { strdup($0) } + [nil]
    execvp(words[0], arguments)
    throw UsageFailure(description: "cannot start salloc: \(String(cString: strerror(errno)))")
  }

  private func printScript(for topology: Topology) throws -> Int32 {
    let count = try neededHosts()
    var words = [try runningProgram()]
    switch place {
    case .new(let option):
      words += ["launch", RunDirectory.absolute(topologyPath), "--over", "slurm"]
      if let path = option.runDirectory { words += ["--run-directory", RunDirectory.absolute(path)] }
    case .stopped(let directory, _):
      words +=
        ["resume", directory.path]
        + (topologyPath == directory.topology ? [] : ["--topology", RunDirectory.absolute(topologyPath)])
    }
    words += options.noRestart ? ["--no-restart"] : []
    for assignment in options.overrides.fields.assignments { words += ["--set", assignment] }
    for fault in options.overrides.faults { words += ["--fault", fault] }
    for file in options.code.files { words += ["--code", RunDirectory.absolute(file)] }
    if let program = options.hosts.reach.program { words += ["--program", program] }
    if let metrics = options.metrics { words += ["--metrics", "\(metrics)"] }
    words += options.views.page ? ["--page"] : []
    if let path = options.views.tensorboard { words += ["--tensorboard", RunDirectory.absolute(path)] }
    words += (options.terminal.quiet ? ["--quiet"] : []) + (options.terminal.json ? ["--json"] : [])
    let script = """
      #!/bin/sh
      #SBATCH --job-name=\(topology.name)
      #SBATCH --nodes=\(count)
      exec \(words.map(\.shellQuoted).joined(separator: " "))

      """
    return try finish(printing: script)
  }
}
