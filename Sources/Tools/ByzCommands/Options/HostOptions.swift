import ArgumentParser
import ByzCrypto
import ByzLaunch
import ByzProtocol
import ByzRunStore
import ByzSystem
import ByzText
import ByzTopology
import Foundation

extension RemoteShell.Kind: ExpressibleByArgument {}

struct RemoteShellOptions: ParsableArguments {
  @Option(help: ArgumentHelp("Over ssh: the ssh command with options, in shell syntax.", valueName: "command"))
  var ssh: String?

  @Option(
    help:
      """
      The path of \(executableName) on the hosts. By default, ssh copies it to hosts that lack it, and Slurm uses the \
      local path.
      """
  )
  var program: String?

  @Option(
    help: ArgumentHelp(
      "A directory of your own on the hosts, in which byzsgd-runs is created. Default: the home directory.",
      valueName: "path"))
  var hostDirectory: String?

  @Option(
    parsing: .unconditional,
    help: ArgumentHelp(
      "Over Slurm: options for salloc and sbatch, in shell syntax, such as '--partition=gpu --time=2:00:00'.",
      valueName: "options"))
  var slurm: String?

  @Option(
    parsing: .unconditional,
    help: ArgumentHelp("Over Slurm: options for srun on each host, in shell syntax.", valueName: "options"))
  var srun: String?

  func program(over kind: RemoteShell.Kind) throws -> HostProgram {
    let shell = kind == .ssh ? RemoteShell.ssh(command: ssh ?? "ssh") : .slurm(options: srun ?? "")
    guard program == nil && kind == .ssh else { return HostProgram(at: try program ?? runningProgram(), over: shell) }
    return HostProgram(at: executableName, copying: try ProgramBundle.make(of: runningProgram()), over: shell)
  }

  /// Takes missing options from this user's launch of `record`.
  ///
  /// - Throws: `UsageFailure` if the run is in another directory on the hosts. The record alone must not choose it:
  ///   hosts execute what they find there.
  func completed(for record: LaunchRecord) throws -> RemoteShellOptions {
    let previous = try RemoteShellSettings.saved(for: record)
    var options = self
    options.ssh = ssh ?? previous?.ssh
    options.program = program ?? previous?.program
    options.slurm = slurm ?? previous?.slurm
    options.srun = srun ?? previous?.srun
    options.hostDirectory = hostDirectory ?? previous?.hostDirectory
    try require(
      options.hostDirectory == record.parent,
      record.parent.map { "the run was launched with --host-directory \($0.sanitized.shellQuoted); pass that again" }
        ?? "--host-directory: the run is in the home directories of its hosts, and cannot be moved; omit the option")
    return options
  }

  /// Saves the options for later commands. On failure, users have to pass them again.
  func remember(for record: LaunchRecord, of topology: Topology) {
    try? RemoteShellSettings(ssh: ssh, program: program, slurm: slurm, srun: srun, hostDirectory: hostDirectory)
      .remember(for: record, of: topology)
  }

  /// The options in shell syntax, each after a space.
  var argumentsText: String {
    [("--ssh", ssh), ("--program", program), ("--host-directory", hostDirectory)].map { name, value in
      value.map { " \(name) \($0.shellQuoted)" } ?? ""
    }.joined()
  }
}

struct HostOptions: ParsableArguments {
  @Option(help: "The directory of the nodes' secret keys. Default: keys beside the topology.", completion: .directory)
  var keys: String?

  @OptionGroup var reach: RemoteShellOptions

  @Flag(help: "Over ssh: run the nodes in the background. Use \(executableName) follow to see their progress.")
  var detach = false

  @Flag(help: "Over ssh: show the files, variables and keys that the hosts would get, and contact no host.")
  var dryRun = false

  @Option(help: "Over Slurm: the port of server-0. Default: a free port derived from the job ID.")
  var port: UInt16?

  @Option(name: .customLong("hosts"), help: "Over Slurm: the number of hosts.")
  var hostCount: Int?

  @Flag(help: "Over Slurm: print a script for sbatch, and start nothing.")
  var script = false

  /// - Parameter over: nil if all nodes run on this host.
  /// - Throws: `ValidationError` for options that have no effect.
  func check(over: RemoteShell.Kind?) throws {
    let restricted: [(name: String, isGiven: Bool, shell: RemoteShell.Kind)] = [
      ("--ssh", reach.ssh != nil, .ssh), ("--hosts", hostCount != nil, .slurm), ("--script", script, .slurm),
      ("--detach", detach, .ssh), ("--dry-run", dryRun, .ssh), ("--slurm", reach.slurm != nil, .slurm),
      ("--srun", reach.srun != nil, .slurm), ("--port", port != nil, .slurm),
    ]
    if detach && over == .slurm {
      throw ValidationError(
        "--detach cannot be combined with --over slurm; submit the output of --script with sbatch")
    }
    for option in restricted where option.isGiven && over != option.shell {
      throw ValidationError("\(option.name) is only for runs over \(option.shell.rawValue)")
    }
    if keys != nil && over == .slurm {
      throw ValidationError("--keys cannot be combined with --over slurm, which creates keys for each run")
    }
    if reach.program != nil && over == nil { throw ValidationError("--program is only for runs over ssh or slurm") }
    if reach.hostDirectory != nil && over == nil {
      throw ValidationError("--host-directory is only for runs over ssh or slurm")
    }
    if reach.hostDirectory?.isEmpty == true { throw ValidationError("--host-directory is empty; name a directory") }
    if reach.slurm?.contains(where: \.isNewline) == true { throw ValidationError("--slurm must be one line") }
    if port == 0 { throw ValidationError("--port must be at least 1") }
    if let hostCount, hostCount < 1 { throw ValidationError("--hosts must be at least 1") }
  }

  func keyDirectory(for path: String) -> KeyDirectory {
    KeyDirectory(path: RunDirectory.absolute(keys ?? KeyDirectory.beside(topology: path).path))
  }

  /// The nodes' secret keys; none if links are not protected.
  ///
  /// - Parameter directory: nil for `keyDirectory(for:)`.
  /// - Throws: `UsageFailure` that names all missing and wrong keys.
  func readKeys(of topology: Topology, at path: String, in directory: KeyDirectory? = nil) throws -> [NodeID: SecretKey]
  {
    guard topology.security == .curve else {
      try require(
        keys == nil,
        "--keys: the links of \(path) are not protected by keys; add keys with \(executableName) keys, or omit --keys"
      )
      return [:]
    }
    let directory = directory ?? keyDirectory(for: path)
    try require(
      !directory.isOfSite,
      "\(directory.path) has the keys of one site, which are only for the terms that it has accepted; start its nodes "
        + "with \(executableName) accept --launch or \(executableName) node")
    var found: [NodeID: SecretKey] = [:]
    var problems: [String] = []
    for node in topology.quorums.nodeIDs {
      do { found[node] = try directory.key(of: node, in: topology, at: path) } catch { problems.append("\(error)") }
    }
    try require(problems.isEmpty, problems.joined(separator: "\n"))
    return found
  }
}

extension KeyDirectory {
  /// Makes the keys that `nodes` lack here, and returns the public keys of all.
  func makeSecretKeys(of nodes: [NodeID]) throws -> [NodeID: PublicKey] {
    let keys = try nodes.map { try holdsSecretKey(of: "\($0)") ? secretKey(of: "\($0)") : makeSecretKey(of: "\($0)") }
    return Dictionary(uniqueKeysWithValues: zip(nodes, keys.map(\.publicKey)))
  }

  /// - Throws: also if `topology`, the file at `path`, lists another public key for `node`.
  func key(of node: NodeID, in topology: Topology, at path: String) throws -> SecretKey {
    try checkingUsage { try secretKey(of: node, matching: topology.publicKeys[node], in: path) }
  }
}
