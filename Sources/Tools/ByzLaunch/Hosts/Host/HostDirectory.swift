import ByzCrypto
import ByzProtocol
import ByzRunStore
import ByzSchema
import ByzSystem
import ByzText
import ByzTopology
import Foundation

/// A run's directory on a host.
///
/// | `order` | `lock` | phase |
/// | --- | --- | --- |
/// | exists | held | `starting`, then `running` |
/// | exists | free | `down` |
/// | missing | held | `stopping` |
/// | missing | free | `ended` |
struct HostDirectory {
  /// The last launch. Unlike its order, it has no secrets, and stays.
  struct Launch: Codable {
    let launchedAt: Double
    /// Whether all nodes were started once.
    var wasStarted = false
  }

  /// An absolute path.
  let path: String

  var directory: RunDirectory { RunDirectory(path: path) }
  var keys: KeyDirectory { KeyDirectory(path: "\(path)/keys") }
  var lock: FileLock { FileLock(path: "\(path)/supervisor.lock") }
  /// The `HostOrder` of the nodes, for as long as they should run.
  var order: String { "\(path)/order.json" }
  private var launchFile: String { "\(path)/launch.json" }
  var log: String { "\(path)/supervisor.log" }
  /// The copies of the files of the user's program.
  var files: String { "\(path)/\(HostPaths.programFiles)" }
  /// A preflight has its own files, so that it changes nothing of a stopped run.
  var preflightOrder: String { "\(path)/trial-order.json" }
  var preflightTopology: String { "\(path)/trial.yaml" }
  var preflightReport: String { "\(path)/trial.json" }
  var preflightLog: String { "\(path)/trial.log" }

  var hasOrder: Bool { access(order, F_OK) == 0 }

  /// The last launch; nil if there was none. If its file is missing or damaged, the order replaces it.
  ///
  /// - Throws: if the file is damaged, and there is no order.
  func readLaunch() throws -> Launch? {
    if let saved = try? JSON.value(Launch.self, savedAt: launchFile) { return saved }
    guard let order = try? readOrder(at: order) else { return try JSON.value(Launch.self, savedAt: launchFile) }
    // Nodes that are started again keep their checkpoints, and begin the run if they have none.
    return Launch(launchedAt: order.launchedAt, wasStarted: true)
  }

  func write(_ launch: Launch) throws { try JSON.write(launch, to: launchFile) }

  /// - Parameter isStarting: whether a supervisor runs that may not hold the lock yet.
  func status(isStarting: Bool) throws -> HostStatus {
    guard access(path, F_OK) == 0 else { return HostStatus(phase: .absent) }
    // A supervisor removes the order before it ends, so the lock is read first.
    let isHeld = lock.isUnsupported ? isStarting : lock.isHeld
    let launch = try readLaunch()
    let phase: HostStatus.Phase =
      switch (hasOrder, isHeld || isStarting) {
      case (true, true): isHeld && launch?.wasStarted == true ? .running : .starting
      case (true, false): .down
      case (false, true): .stopping
      case (false, false): .ended
      }
    return HostStatus(launchedAt: launch?.launchedAt, phase: phase)
  }

  func readPreflightReport() -> PreflightReport? {
    FileManager.default.contents(atPath: preflightReport).flatMap { try? JSON.value(PreflightReport.self, in: $0) }
  }

  /// The keys of `HostOrder.environment` must stay as they are, so this is not the snake case of `JSON`.
  func write(_ order: HostOrder, to file: String) throws {
    try replaceFile(at: file, with: JSONEncoder().encode(order))
  }

  func readOrder(at file: String) throws -> HostOrder {
    try JSONDecoder().decode(HostOrder.self, from: Data(contentsOf: URL(filePath: file)))
  }

  /// Reads an order, and gives this process its environment variables and its working directory.
  func enter(orderAt file: String) throws -> HostOrder {
    let order = try readOrder(at: file)
    for (name, value) in order.environment { setenv(name, value, 1) }
    let directory = absolutePath(order.workingDirectory, in: path)
    if directory.hasPrefix(files) { _ = makeDirectories(directory) }
    guard chdir(directory) == 0 else {
      throw Failure(description: "cannot enter the working directory \(directory): \(Errno.last)")
    }
    return order
  }

  /// Writes a part of a file of the user's program, whose path on the launcher's host is `name`.
  func write(_ bytes: [UInt8], of name: String, at offset: Int, isExecutable: Bool) throws {
    let target = files + absolutePath(name, in: "/")
    if offset == 0 {
      if let reason = makeDirectories(parentDirectory(of: target)) { throw WriteFailure(path: target, reason: reason) }
      unlink(target)
    }
    try OwnedDescriptor.appending(to: target).write(contentsOf: bytes)
    if isExecutable { chmod(target, 0o700) }
  }

  /// Creates the directory unless it exists. Only this user can open it.
  func make() throws(RunDirectoryFailure) {
    guard let reason = makePrivateDirectory(path) else { return }
    throw RunDirectoryFailure(description: "cannot make the directory \(path): \(reason)")
  }

  /// Replaces the last launch by that of `order`, whose nodes are then down.
  ///
  /// - Parameter lengths: those of the launcher's copies of the nodes' files.
  func prepare(_ order: HostOrder, topology: Data, keys secrets: [String: String], lengths: [String: Int]) throws {
    if order.policy.isResuming { try reopen(for: order.nodes) }
    removeSecrets()
    try directory.forgetGenerations(of: order.nodes)
    try replaceFile(at: directory.topology, with: topology)
    if order.policy.isResuming { try extendFiles(of: order.nodes, to: lengths, in: directory.readTopology()) }
    for (name, text) in secrets {
      guard let node = NodeID(name), let key = SecretKey(text) else {
        throw Failure(description: "the launcher sent an invalid secret key")
      }
      try keys.write(key, of: "\(node)")
    }
    try write(order, to: self.order)
    try write(Launch(launchedAt: order.launchedAt))
  }

  /// Prepares the directory of a stopped run to resume `nodes`. On a shared file system their files may be in the
  /// directory of another host, and are moved here.
  func reopen(for nodes: [NodeID]) throws(RunDirectoryFailure) {
    try directory.reopen()
    let parent = URL(filePath: path).deletingLastPathComponent().path
    let others = (try? FileManager.default.contentsOfDirectory(atPath: parent)) ?? []
    for node in nodes where access(directory.nodeDirectory(of: node), F_OK) != 0 {
      let found = others.map { RunDirectory(path: "\(parent)/\($0)") }.first {
        access($0.nodeDirectory(of: node), F_OK) == 0
      }
      guard let found else { continue }
      // Throws if the node still runs there.
      try found.reopen(for: node)
      // A job that was killed leaves them.
      if HostDirectory(path: found.path).lock.holder == nil { HostDirectory(path: found.path).removeSecrets() }
      if let reason = makeDirectories("\(path)/nodes") {
        throw RunDirectoryFailure(description: "cannot make the directory \(path)/nodes: \(reason)")
      }
      rename(found.nodeDirectory(of: node), directory.nodeDirectory(of: node))
    }
  }

  /// Marks those `nodes` as restarted that have died with their supervisor, and returns them.
  @discardableResult func revokeExits(of nodes: [NodeID]) -> [NodeID] {
    let unfinished = nodes.filter { directory.readExit(of: $0)?.outlastsReboot != true }
    for node in unfinished { directory.write(.restarted, of: node) }
    return unfinished
  }

  /// Extends logs and metrics to `lengths`, those of the launcher's copies, so that new lines are appended to the
  /// copies. Files here are shorter if the run was on another host.
  func extendFiles(of nodes: [NodeID], to lengths: [String: Int], in topology: Topology) throws {
    for node in nodes {
      for file in NodeFile.all where file.grows {
        let length = min(lengths["\(node)/\(file.name)"] ?? 0, file.limit(in: topology))
        guard length > 0 else { continue }
        try directory.makeDirectory(of: node)
        let path = "\(directory.nodeDirectory(of: node))/\(file.name)"
        let handle = try OwnedDescriptor.appending(to: path)
        // A file that was trimmed since replaces the copy.
        if file.isTrimmed, try !FileHead(of: directory.open(path)).matches("\(node)/\(file.name)", in: lengths) {
          continue
        }
        // Adds a hole that ends with a line feed.
        guard try handle.borrowed.stat().size < length else { continue }
        try handle.borrowed.resize(to: Int64(length - 1))
        try handle.write(contentsOf: Data("\n".utf8))
      }
    }
  }

  /// - Throws: if nodes run in the directory, or a file cannot be removed.
  func remove() throws {
    guard access(path, F_OK) == 0 else { return }
    guard lock.holder == nil else { throw RunDirectoryFailure(description: "the nodes in \(path) are still running") }
    try FileManager.default.removeItem(atPath: path)
    // The parent directory stays if it has directories of other hosts.
    rmdir(URL(filePath: path).deletingLastPathComponent().path)
  }

  /// Removes the order, after restoring the record of the launch from it if necessary.
  func removeOrder() {
    if (try? JSON.value(Launch.self, savedAt: launchFile)) == nil, let launch = try? readLaunch() { try? write(launch) }
    unlink(order)
  }

  /// Removes the order and the secret keys. The nodes cannot be started again without a new launch.
  func removeSecrets() {
    removeOrder()
    try? FileManager.default.removeItem(atPath: keys.path)
  }
}

extension NodeExit {
  /// Whether the node is not started again after a restart of its host. A host that shuts down signals all processes
  /// at once, and takes away what they need. So it may cause any other exit.
  var outlastsReboot: Bool {
    if case .ended(let reason) = self { RestartEffect(after: reason) == .useless } else { false }
  }
}

extension HostOrder {
  var nodes: [NodeID] { nodeNames.compactMap { NodeID($0) } }

  /// Whether nodes that have died with their supervisor are started again.
  var mayRestart: Bool { isDetached && policy.restarts }
}
