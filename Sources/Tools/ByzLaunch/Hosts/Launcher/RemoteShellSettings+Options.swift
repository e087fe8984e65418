import ByzSystem
import ByzText

extension RemoteShellSettings {
  package func program(over kind: RemoteShell.Kind) throws -> HostProgram {
    let shell = kind == .ssh ? RemoteShell.ssh(command: ssh ?? "ssh") : .slurm(options: srun ?? "")
    guard program == nil && kind == .ssh else { return HostProgram(at: try program ?? runningProgram(), over: shell) }
    return HostProgram(at: executableName, copying: try ProgramBundle.make(of: runningProgram()), over: shell)
  }

  /// Takes missing options from this user's launch of `record`.
  ///
  /// - Throws: `UsageFailure` if the run is in another directory on the hosts. The record alone must not choose it:
  ///   hosts execute what they find there.
  package func completed(for record: LaunchRecord) throws -> RemoteShellSettings {
    let previous = try RemoteShellSettings.saved(for: record)
    let options = RemoteShellSettings(
      ssh: ssh ?? previous?.ssh, program: program ?? previous?.program, slurm: slurm ?? previous?.slurm,
      srun: srun ?? previous?.srun, hostDirectory: hostDirectory ?? previous?.hostDirectory)
    try require(
      options.hostDirectory == record.parent,
      record.parent.map { "the run was launched with --host-directory \($0.sanitized.shellQuoted); pass that again" }
        ?? "--host-directory: the run is in the home directories of its hosts, and cannot be moved; omit the option")
    return options
  }

  /// The options in shell syntax, each after a space.
  package var argumentsText: String {
    [("--ssh", ssh), ("--program", program), ("--host-directory", hostDirectory)].map { name, value in
      value.map { " \(name) \($0.shellQuoted)" } ?? ""
    }.joined()
  }
}
