import ByzHistory
import ByzRunStore
import ByzSystem
import ByzText
import ByzTopology
import Foundation

/// How a run on other hosts was launched, and its desired state: `hosts.json` in the run directory.
///
/// It never says what to execute, since a run directory may come from another user.
package struct LaunchRecord: Codable {
  /// A host of an earlier launch, which has no nodes in this one.
  struct PreviousHost: Codable, Equatable {
    let name: String
    let label: String
    /// False once it has said that its nodes have ended.
    var mayRun: Bool

    var host: RemoteHost { RemoteHost(name: name, label: label, nodes: []) }
  }

  package let shell: RemoteShell.Kind
  /// The run's directory on the hosts, relative to `parent`. Contains a directory for each host.
  package let directory: String
  /// The user's `--host-directory`; nil for the home directory.
  package let parent: String?
  /// In seconds since 1970.
  package let launchedAt: Double
  package let hosts: [RemoteHost]
  var previousHosts: [PreviousHost] = []
  /// `running`, `stopped` or `removed`.
  package internal(set) var goal = LaunchGoal.running
  /// Whether all hosts have stopped their nodes, and sent their files.
  var isReached = false
  /// The labels of the hosts that have sent all their files, or have never got this launch.
  var fetchedHosts: [String] = []
  /// `launchedAt` of the launch that this one resumes. It is not saved.
  private(set) var previousLaunch: Double?

  private enum CodingKeys: String, CodingKey {
    case shell, directory, previousHosts, parent, launchedAt, hosts, goal, isReached, fetchedHosts
  }

  /// - Parameter previous: the record of the last launch if the run is resumed.
  package init(
    name: String, shell: RemoteShell.Kind, hosts: [RemoteHost], in parent: String? = nil,
    resuming previous: LaunchRecord? = nil
  ) {
    self.shell = shell
    self.parent = parent
    let mark = String(UInt32.random(in: 0...UInt32.max), radix: 36)
    directory = previous?.directory ?? "\(Self.runs)/\(name)-\(RunDirectory.timestamp())-\(mark)"
    // Hosts tell by this time which launch is the later one, and another launcher's clock may be ahead.
    launchedAt = max(Date().timeIntervalSince1970, (previous?.launchedAt ?? 0) + 1)
    self.hosts = hosts
    previousLaunch = previous?.launchedAt
    guard let previous else { return }
    let mayRun = previous.isDetached && !previous.isReached
    previousHosts =
      (previous.previousHosts + previous.hosts.map { PreviousHost(name: $0.name, label: $0.label, mayRun: mayRun) })
      .filter { host in !hosts.contains { ($0.name, $0.label) == (host.name, host.label) } }
  }

  /// The run's directory on the hosts: absolute, or relative to the home directory.
  var path: String { parent.map { "\($0)/\(directory)" } ?? directory }

  /// Whether the nodes continue without a launcher. In Slurm they end with their job.
  package var isDetached: Bool { shell == .ssh }

  private static let runs = "byzsgd-runs"
  private static let maxPreviousHosts = 1_000

  /// Why this cannot be the record of a run of `topology`; nil if it can.
  package func problem(in topology: Topology) -> String? {
    if let problem = directoryProblem { return problem }
    // Also compares the hosts' labels, which name files.
    if hosts != (try? topology.hosts()) { return "its hosts are not those of topology.yaml" }
    return abs(launchedAt) < 1e12 ? nil : "its time is out of range"
  }

  /// Why a path or a name in this record must not be used; nil if all can.
  package var directoryProblem: String? {
    guard previousHosts.count <= Self.maxPreviousHosts, previousHosts.allSatisfy(\.host.hasValidNames) else {
      return "its previous hosts are too many, or have invalid names"
    }
    let parts = directory.split(separator: "/", omittingEmptySubsequences: false)
    let isDirectory = parts.count == 2 && parts[0] == Self.runs && RemoteHost.isFileName(parts[1])
    return isDirectory ? nil : "its directory '\(directory.sanitized)' is not in \(Self.runs)"
  }
}

/// The program on the hosts.
package struct HostProgram {
  private let shell: RemoteShell
  private let path: String
  /// What is copied to hosts that lack the program; nil if it is installed.
  let bundle: ProgramBundle?

  /// - Parameter path: where the program is installed. With a `bundle`, it only appears in messages.
  package init(at path: String, copying bundle: ProgramBundle? = nil, over shell: RemoteShell) {
    self.path = path
    self.bundle = bundle
    self.shell = shell
  }

  /// The command that serves a run on `host`, and its form for messages.
  func command(for host: RemoteHost, of record: LaunchRecord) -> (arguments: [String], shown: String) {
    let directory = "\(record.path)/\(host.label)"
    let arguments = [path, "host", directory]
    // The form for messages is short enough for users to try.
    let shown = shell.shownCommand(arguments, on: host.name)
    return (shell.command(bundle?.command(serving: directory) ?? arguments, on: host.name), shown)
  }
}

extension RunDirectory {
  var hosts: String { "\(path)/hosts.json" }
  func log(of host: RemoteHost) -> String { "\(path)/hosts/\(host.label).log" }

  /// Whether the hosts have nothing more to send.
  package var isFetched: Bool { (try? readLaunchRecord()).map { $0.isReached || $0.goal == .removed } ?? false }

  /// Locks the run directory: only one process may fetch files.
  ///
  /// - Throws: `RunDirectoryFailure` if another process holds the lock.
  package func lockForFollowing() throws {
    let lock = FileLock(path: "\(path)/hosts/follower.lock")
    guard try !lock.take() else { return }
    let process = lock.holder.flatMap { $0 > 0 ? "process \($0)" : nil } ?? "another process"
    throw RunDirectoryFailure(
      description: "\(Self.shown(path)) is already followed by \(process); end that process first")
  }

  /// The run's summary; nil unless the run has ended and all files were fetched.
  package func finalSummary(of topology: Topology) -> RunSummary? {
    guard let record = try? readLaunchRecord() else { return nil }
    // The exit of a node that is being restarted is not final.
    let haveEnded = topology.quorums.nodeIDs.allSatisfy { readExit(of: $0)?.isFinal == true }
    return record.goal == .removed || record.isReached && haveEnded ? readSummary() : nil
  }

  package func prepare(for topology: Topology, _ record: LaunchRecord) throws {
    try makeDirectories(for: topology)
    try write(topology)
    try refuseLink(at: "\(path)/hosts")
    if let reason = ByzSystem.makeDirectories(Self.absolute("\(path)/hosts")) {
      throw RunDirectoryFailure(description: "cannot write the run directory \(path): \(reason)")
    }
    try write(record)
  }

  func write(_ record: LaunchRecord) throws { try JSON.write(record, to: hosts) }

  package var hasLaunchRecord: Bool { access(hosts, F_OK) == 0 }

  /// - Throws: `RunDirectoryFailure` if the run was not launched on other hosts.
  package func readLaunchRecord() throws(RunDirectoryFailure) -> LaunchRecord {
    // Callers write to the directory `hosts` afterwards.
    try refuseLink(at: "\(path)/hosts")
    guard let data = read(hosts, atMost: Self.maxBytes),
      let record = try? JSON.value(LaunchRecord.self, in: data)
    else {
      throw RunDirectoryFailure(
        description:
          "\(Self.shown(path)) is not the directory of a run on other hosts: it has no valid hosts.json; "
          + "pass the run directory of \(executableName) launch --over ssh, "
          + "and use the version of byzsgd that launched it"
      )
    }
    return record
  }
}
