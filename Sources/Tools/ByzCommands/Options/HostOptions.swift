import ArgumentParser
import ByzLaunch
import ByzOperations
import ByzText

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

  var settings: RemoteShellSettings {
    RemoteShellSettings(ssh: ssh, program: program, slurm: slurm, srun: srun, hostDirectory: hostDirectory)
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

  var request: HostRequest {
    var request = HostRequest()
    request.keys = keys
    request.reach = reach.settings
    request.detach = detach
    request.dryRun = dryRun
    request.port = port
    request.hostCount = hostCount
    request.script = script
    return request
  }
}
