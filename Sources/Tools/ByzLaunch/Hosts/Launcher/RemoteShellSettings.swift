import ByzModels
import ByzPythonBridge
import ByzSystem
import ByzText
import ByzTopology
import Foundation

/// How the user has chosen to reach the hosts of a run, for later commands.
///
/// Saved in the home directory: a run directory may come from another user, and must not decide what is executed.
package struct RemoteShellSettings: Codable, Equatable {
  package let ssh: String?
  package let program: String?
  /// Options for salloc and sbatch, and for srun.
  package let slurm, srun: String?
  /// The directory on the hosts that contains the runs.
  package let hostDirectory: String?
  /// A digest of the section `launch` of the topology, and of all else that decides what leaves this host for where.
  private var launch: String?

  package init(ssh: String?, program: String?, slurm: String? = nil, srun: String? = nil, hostDirectory: String? = nil)
  {
    self.ssh = ssh
    self.program = program
    self.slurm = slurm
    self.srun = srun
    self.hostDirectory = hostDirectory
  }

  /// Saves the settings for a launch of `topology`, unless there are none to save or to replace.
  ///
  /// - Throws: if the file cannot be written.
  package func remember(for record: LaunchRecord, of topology: Topology) throws {
    var all = self
    all.launch = Self.digest(of: topology, over: record.shell)
    if try all != Self(ssh: nil, program: nil) || Self.saved(for: record) != nil { try all.save(for: record) }
  }

  /// Whether `topology` sends what the user has sent when they launched the run of `record`, and to the same hosts.
  package static func permits(_ topology: Topology, of record: LaunchRecord) throws -> Bool {
    try digest(of: topology, over: record.shell) == saved(for: record)?.launch
  }

  /// Nil if the hosts get no variables, Python files or secret keys.
  private static func digest(of topology: Topology, over shell: RemoteShell.Kind) -> String? {
    let sendsFiles = shell == .ssh && (!topology.code().isEmpty || topology.security == .curve)
    guard sendsFiles || topology.launch != LaunchSettings() else { return nil }
    // A public key chooses the secret key that is sent. It could be that of another run with other hosts.
    let nodes = topology.quorums.nodeIDs.map { topology.nodes[$0] }
      .map { [$0?.resolvedHost, $0?.dataPath, $0?.publicKey?.description] }
    let parts: [any Encodable] =
      [topology.launch]
      + (shell == .ssh
        ? [nodes, [topology.model.isUserDefined ? topology.commonDataPath : nil, "\(topology.security)"]] : [])
    // Encoding texts and integers cannot fail.
    return sha256(of: parts.flatMap { Array((try? JSON.text(of: $0)) ?? Data()) }).hexadecimal
  }

  /// The directory with a file of settings for each run.
  package static var defaultDirectory: String { HostPaths.cache.appending(path: "launches").path }

  private static let maxRuns = 1000

  private static func path(for record: LaunchRecord, in directory: String) -> String? {
    // Without a `directoryProblem`, the last component is a valid file name.
    guard record.directoryProblem == nil, let name = record.directory.split(separator: "/").last else { return nil }
    return "\(directory)/\(name).json"
  }

  /// Nil if nothing was saved for the run of `record`.
  ///
  /// - Throws: if the saved settings cannot be read.
  package static func saved(for record: LaunchRecord, in directory: String = Self.defaultDirectory) throws
    -> RemoteShellSettings?
  {
    try path(for: record, in: directory).flatMap { try JSON.value(RemoteShellSettings.self, savedAt: $0) }
  }

  /// - Throws: if the file cannot be written.
  func save(for record: LaunchRecord, in directory: String = Self.defaultDirectory) throws {
    guard let path = Self.path(for: record, in: directory) else { return }
    try FileManager.default.createDirectory(atPath: directory, withIntermediateDirectories: true)
    try JSON.write(self, to: path)
    try ProgramBundle.removeOldFiles(in: URL(filePath: directory), withExtension: "json", keeping: Self.maxRuns)
  }
}
