import ByzText
import Foundation

package enum RemoteShell: Equatable {
  package enum Kind: String, Codable, CaseIterable {
    case ssh, slurm
  }

  /// `command` is ssh with options, in shell syntax.
  case ssh(command: String)
  /// srun, inside a Slurm allocation, with further `options` in shell syntax.
  case slurm(options: String)

  /// The local command that runs `arguments` on `host`, without a terminal.
  func command(_ arguments: [String], on host: String) -> [String] {
    switch self {
    case .ssh(let command):
      // The options of the user come first: ssh uses the first value of an option, but the last of a flag.
      ["/bin/sh", "-c", "exec \(command) \"$@\"", "ssh", "-T"] + Self.withoutForwarding
        + Self.sshOptions.flatMap { ["-o", $0] } + ["--", host, Self.line(running: arguments)]
    case .slurm(let options):
      // All nodes share the host's processors, also with other job steps. srun uses the last value of an option.
      ["/bin/sh", "-c", "exec \(Self.srun) --nodelist=\(host.shellQuoted) \(options) \"$@\"", "srun"] + arguments
    }
  }

  /// ssh refuses a command if its configuration has another one.
  private static let sshOptions = [
    "BatchMode=yes", "ConnectTimeout=10", "ServerAliveInterval=15", "ServerAliveCountMax=3", "RemoteCommand=none",
  ]

  /// With `SLURM_GPUS`, each step would ask for all GPUs of the job. Without it, a step gets those of its host.
  private static let srun = "env -u SLURM_GPUS srun --nodes=1 --ntasks=1 --overlap --cpu-bind=none --job-name=byzsgd"

  /// A line that runs `arguments` in any login shell.
  ///
  /// csh, fish and others differ in how they quote, but all take one line of plain characters between single quotes.
  static func line(running arguments: [String]) -> String {
    let line = "exec " + arguments.map(\.shellQuoted).joined(separator: " ")
    guard arguments.contains(where: { $0.shellQuoted != $0 }) else { return line }
    return "exec /bin/sh -c 'eval \"$(echo \(Data(line.utf8).base64EncodedString()) | base64 -d)\"'"
  }

  /// Keeps a hostile host from using the local agent, display, ports, sockets, interfaces and Kerberos tickets,
  /// whatever the ssh configuration says.
  private static let withoutForwarding = [
    "-a", "-x", "-o", "ClearAllForwardings=yes", "-o", "Tunnel=no", "-o", "GSSAPIDelegateCredentials=no",
  ]

  /// `command(arguments, on: host)` for messages.
  func shownCommand(_ arguments: [String], on host: String) -> String {
    let command = command(arguments, on: host)
    switch self {
    case .ssh(let ssh): return ([ssh] + command.dropFirst(4).map(\.shellQuoted)).joined(separator: " ").sanitized
    case .slurm(let options):
      let parts = [Self.srun, "--nodelist=\(host)", options].filter { !$0.isEmpty } + arguments.map(\.shellQuoted)
      return parts.joined(separator: " ").sanitized
    }
  }
}
