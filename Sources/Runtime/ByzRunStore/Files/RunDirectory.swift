// ByzRunStore writes and reads the files of a run, and derives the run's results from them. `RunDirectory` holds the
// topology and a directory for each node, whose kinds of files `NodeFile` lists. Checkpoints and exported models are
// `Safetensors` files, and a `Certificate` has the servers' signatures of a final model. `RunSummary` says how a run
// ended, `RunHistory` how it went, `Diagnosis` what each node was doing, and a `Finding` what was unusual.
//
// Real and simulated runs have the same kind of directory. It may come from an attacker, so all reading goes through
// `open`, `read` or `names` of `RunDirectory`. `FileFormat.version` must rise if older nodes would misread a
// checkpoint.

import ByzPrograms
import ByzMetrics
import ByzProtocol
import ByzSchema
import ByzSystem
import ByzText
import ByzTopology
import Foundation

/// The directory of a run, with `topology.yaml`, `summary.json` and a directory for each node.
///
/// It may come from an attacker. All reading goes through `open`, `read` or `names`.
package struct RunDirectory: Sendable {
  package let path: String
  /// The directory that the user named: this one, or one above it. No links below it are followed.
  package let root: String

  package init(path: String) { self.init(path: path, beneath: path) }

  package init(path: String, beneath root: String) {
    self.path = path
    self.root = root
  }

  package var topology: String { "\(path)/topology.yaml" }
  package var summary: String { "\(path)/summary.json" }

  package func nodeDirectory(of node: NodeID) -> String { "\(path)/nodes/\(node)" }
  package func summary(of node: NodeID) -> String { path(of: .summary, node) }
  package func metrics(of node: NodeID) -> String { path(of: .metrics, node) }
  package func recent(of node: NodeID) -> String { path(of: .recent, node) }
  package func log(of node: NodeID) -> String { path(of: .log, node) }
  package func validation(of node: NodeID) -> String { path(of: .validation, node) }
  package func exitFile(of node: NodeID) -> String { path(of: .exitStatus, node) }
  package func output(of node: NodeID) -> String { path(of: .output, node) }
  package func programState(of node: NodeID) -> String { path(of: .programState, node) }

  package func checkpoint(of node: NodeID, step: Int) -> String { path(of: .checkpoint, node, step: step) }

  func path(of file: NodeFile, _ node: NodeID, step: Int) -> String {
    "\(nodeDirectory(of: node))/\(file.name(at: step))"
  }

  /// The file in which `node` has the proof that `author` equivocated.
  package func evidence(against author: NodeID, of node: NodeID) -> String {
    path(of: .evidence, node).replacing("*", with: "\(author)")
  }

  package func path(of file: NodeFile, _ node: NodeID) -> String { "\(nodeDirectory(of: node))/\(file.name)" }

  /// Locked while a process of `node` runs.
  package func lock(of node: NodeID) -> FileLock { FileLock(path: path(of: .lock, node)) }

  /// Creates the directory of `node` and those above it, for this user alone.
  package func makeDirectory(of node: NodeID) throws(RunDirectoryFailure) {
    try refuseLink(to: node)
    // A node that is started by hand may be given a directory that has other uses.
    if !isDirectory(path) { try makePrivate(path) }
    try makePrivate(nodeDirectory(of: node))
  }

  func makePrivate(_ directory: String) throws(RunDirectoryFailure) {
    guard let reason = ByzSystem.makePrivateDirectory(Self.absolute(directory)) else { return }
    throw RunDirectoryFailure(
      description: "cannot write the run directory \(path): \(reason); name one with --run-directory")
  }

  /// Rejects links that lead out of this directory.
  func refuseLink(to node: NodeID) throws(RunDirectoryFailure) {
    try refuseLink(at: "\(path)/nodes")
    try refuseLink(at: nodeDirectory(of: node))
  }

  /// - Throws: if `directory`, which is in this directory, is a link. Files in it would be elsewhere.
  package func refuseLink(at directory: String) throws(RunDirectoryFailure) {
    var status = stat()
    guard lstat(directory, &status) == 0, status.st_mode & S_IFMT == S_IFLNK else { return }
    throw RunDirectoryFailure(
      description:
        "cannot write the run directory \(path): \(Self.shown(directory)) is a link, which leads elsewhere; put the "
        + "directory itself there")
  }

  package func makeDirectories(for topology: Topology) throws(RunDirectoryFailure) {
    for node in ownNodes(in: topology) { try makeDirectory(of: node) }
  }

  /// Writes the complete topology, and closes the directory to other users. If vectors are signed, an earlier topology
  /// is kept under another name, to verify proofs from that execution.
  package func write(_ topology: Topology) throws {
    try makePrivate(path)
    if topology.areVectorsSigned, let previous = try? readTopology(), previous.digest != topology.digest {
      Glibc.link(self.topology, "\(path)/topology-\(previous.digestText.prefix(8)).yaml")
    }
    try replaceFile(at: self.topology, with: Data(topology.yaml.utf8))
    if topology.namesOtherHosts, Authorship.isRunOwn.load(ordering: .relaxed) {
      Authorship.record(fileAt: self.topology)
    }
  }

  /// Deletes the files that say how the run ended, since it is resumed.
  ///
  /// - Parameter node: the node to resume; nil for all in this directory.
  /// - Throws: `RunDirectoryFailure` if one of these nodes still runs.
  package func reopen(for node: NodeID? = nil) throws(RunDirectoryFailure) {
    let nodes = node.map { [$0] } ?? presentNodes
    for node in nodes { try refuseLink(to: node) }
    // A killed process holds its lock until the kernel has cleaned up.
    let end = ContinuousClock.now + .seconds(2)
    var running = nodes.sorted()
    while true {
      running.removeAll { !lock(of: $0).isHeld }
      if running.isEmpty || ContinuousClock.now > end { break }
      usleep(10_000)
    }
    guard running.isEmpty else {
      throw RunDirectoryFailure(
        description:
          "the run in \(Self.shown(path)) is not over: stop \(running.map(\.description).joined(separator: ", ")) first"
      )
    }
    for file in nodes.flatMap({ [summary(of: $0), exitFile(of: $0)] }) + [summary, gapsFile] { unlink(file) }
  }

  /// Locks `node` for this process, until the process ends.
  package func claim(_ node: NodeID) throws {
    try makeDirectory(of: node)
    // A killed process holds its lock until the kernel has cleaned up.
    guard try !lock(of: node).take(timeout: .seconds(2)) else { return }
    let process =
      lock(of: node).holder.map { $0 > 0 ? " as process \($0)" : " on another host or in a container" } ?? ""
    throw RunDirectoryFailure(
      description:
        "\(node) already runs in \(Self.shown(path))\(process): stop it first, or name another directory with "
        + "--run-directory")
  }
}

/// Why a run directory cannot be read or written.
package struct RunDirectoryFailure: Error, NodeError, CustomStringConvertible {
  package let description: String
  package var nodeStatus: Int32 { ExitStatus.temporary }

  package init(description: String) { self.description = description }
}

// MARK: - Reading

extension RunDirectory {
  /// Larger than the summary of any run, or the table of any sweep.
  package static let maxBytes = 64 << 20

  /// Opens the file at `path`, which is in this directory.
  package func open(_ path: String) throws(ReadFailure) -> UntrustedFile {
    try UntrustedFile(path, beneath: root)
  }

  /// The contents of the file at `path`, which is in this directory; nil if it cannot be read.
  package func read(_ path: String, atMost limit: Int) -> Data? { try? open(path).read(atMost: limit) }

  /// As `read`, but throws an error that names the path.
  func contents(of path: String, atMost limit: Int) throws(RunDirectoryFailure) -> Data {
    do {
      return try open(path).read(atMost: limit)
    } catch {
      throw RunDirectoryFailure(description: "cannot read \(path): \(error)")
    }
  }

  /// The nodes that have a directory here.
  package var presentNodes: [NodeID] {
    UntrustedDirectory.names(at: "\(path)/nodes", beneath: root).compactMap { NodeID($0) }
  }

  package func names(of node: NodeID) -> [String] {
    UntrustedDirectory.names(at: nodeDirectory(of: node), beneath: root)
  }

  package func metricsFollower(of node: NodeID, in topology: Topology) -> MetricsFollower {
    let lines = TailReader(path: metrics(of: node), beneath: root, atMost: NodeFile.metrics.limit(in: topology))
    let recent = TailReader(
      path: recent(of: node), beneath: root, atMost: NodeFile.recent.limit(in: topology), last: 1 << 18)
    return MetricsFollower(lines, recent: recent, steps: topology.training.steps)
  }

  /// Whether the last process of `node` has completed a step, according to the end of its metrics.
  package func hasCompletedStep(_ node: NodeID) -> Bool {
    let end = 1 << 20
    var metrics = MetricsFollower(TailReader(path: self.metrics(of: node), beneath: root, last: end))
    // With very many nodes, a single line may be longer than `end`. Then a step is assumed.
    var hasCompleted = ((try? open(self.metrics(of: node)))?.size ?? 0) > end
    metrics.update({ $1 == .step }) { event, _ in
      switch event {
      case .updated, .estimated: hasCompleted = true
      case .started, .continued: hasCompleted = false
      default: break
      }
    }
    return hasCompleted
  }

  /// Removes the oldest lines of the log of `node` if it is too large.
  package func trimLog(of node: NodeID) {
    trimFile(
      at: log(of: node), above: NodeFile.trimmedSize,
      firstLine: "\(Date().formatted(Date.ISO8601FormatStyle(includingFractionalSeconds: true))) notice "
        + "older lines were removed: this file keeps at most \(NodeFile.trimmedSize >> 20) MiB")
  }

  package func lastLines(ofLogOf node: NodeID) -> String {
    ByzSystem.lastLines(ofLog: log(of: node), beneath: root)
  }

  /// The text of a file in a sweep's directory, such as `results.csv`.
  package static func text(of name: String, inSweep directory: String) throws(RunDirectoryFailure) -> String {
    let data = try RunDirectory(path: directory).contents(of: "\(directory)/\(name)", atMost: maxBytes)
    return String(decoding: data, as: UTF8.self)
  }

  /// Reads the run's topology.
  ///
  /// - Parameters:
  ///   - assignments: arguments of `--set`.
  ///   - faults: arguments of `--fault`.
  /// - Throws: `RunDirectoryFailure` if the file cannot be read, and `TopologyError` if it is invalid.
  package func readTopology(overriding assignments: [String] = [], faults: [String] = []) throws -> Topology {
    let data: Data
    do {
      data = try open(topology).read(atMost: Topology.maxBytes)
    } catch {
      throw RunDirectoryFailure(
        description: error.isMissing
          ? "\(path) is not a run directory: there is no topology.yaml in it. Name the directory that the run was "
            + "written to. If its nodes were started by hand, first run \(executableName) collect TOPOLOGY "
            + "SITE=DIRECTORY, or for the nodes of one site pass --topology TOPOLOGY --site SITE "
            + "to \(executableName) export or evaluate"
          : "cannot read \(topology): \(error)")
    }
    guard let text = String(validating: data, as: UTF8.self) else {
      throw RunDirectoryFailure(description: "cannot read \(topology): not UTF-8 text")
    }
    let stored = try Topology(
      yaml: text, file: topology, overriding: assignments, faults: faults, assuming: EarlierReleases.unmarked)
    guard !text.hasPrefix("format:") else { return stored }
    let first = stored.with { $0.format = EarlierReleases.firstFormat }
    return first.termLines != stored.termLines && Self.haveRun(first, in: { _ in [self] }) ? first : stored
  }
}

extension RunDirectory {
  /// Whether so many servers have completed the run that the others cannot complete another step.
  package func isOver(_ topology: Topology) -> Bool {
    let servers = topology.quorums.servers
    let gone = topology.quorums.serverIDs.count { hasCompleted($0, in: topology) }
    return servers.count - gone < servers.quorum
  }

  /// Whether `node` has started here, and not completed the run.
  package func isUnfinished(for node: NodeID, in topology: Topology) -> Bool {
    access(metrics(of: node), F_OK) == 0 && !hasCompleted(node, in: topology)
  }

  /// Whether `node` has completed the run here. One that was killed while it served its peers may have work left.
  package func hasCompleted(_ node: NodeID, in topology: Topology) -> Bool {
    readSummary(of: node, in: topology).map { $0.outcome == .completed && $0.isServing != true } ?? false
  }

  /// The absolute form of `path`.
  package static func absolute(_ path: String) -> String {
    absolutePath(path, in: FileManager.default.currentDirectoryPath)
  }

  /// An absolute `path` for messages: relative if it is below the current directory.
  package static func shown(_ path: String) -> String {
    let here = FileManager.default.currentDirectoryPath + "/"
    return path.hasPrefix(here) ? String(path.dropFirst(here.count)) : path
  }

  /// Creates a directory for a new run, `runs/NAME-TIME`, with a number if it exists already.
  package static func newPath(for name: String) -> String {
    let path = absolute("runs/\(name)-\(timestamp())")
    try? FileManager.default.createDirectory(atPath: absolute("runs"), withIntermediateDirectories: true)
    let numbered = [path] + (2...1000).map { "\(path)-\($0)" }
    // Other errors appear when the first file is written.
    return numbered.first { mkdir($0, 0o700) == 0 || Errno.last != .fileExists } ?? path
  }

  package static func timestamp() -> String { localTime(time(nil), format: "%Y%m%d-%H%M%S") }

  /// Whether `path` does not exist or is an empty directory.
  package static func isUnused(_ path: String) throws -> Bool {
    guard access(path, F_OK) == 0 else { return true }
    guard isDirectory(path) else {
      throw RunDirectoryFailure(
        description: "cannot write the run directory \(path): it is a file; name a directory with --run-directory")
    }
    return try FileManager.default.contentsOfDirectory(atPath: path).isEmpty
  }
}
