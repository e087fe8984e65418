import ByzProtocol
import ByzRunStore
import ByzSystem
import ByzText
import ByzTopology
import Foundation

/// Writes the files that a host sends to the local run directory. The host is not trusted: it can write only files of
/// its own nodes, and only up to a limit.
///
/// A checkpoint or a best model gets its name only when it is whole and checked. So a host cannot take back its part of
/// the run's model.
struct HostFiles {
  private let directory: RunDirectory
  private let topology: Topology
  private let nodes: [NodeID]
  /// The bytes received of each file, by node and name.
  private var received: [String: Int] = [:]
  private(set) var exits: [NodeID: NodeExit] = [:]
  private(set) var checkpointPieceAt: MonotonicTime?
  /// Bytes that the local disk had no room for, by node and name. A full disk here must not end nodes on the host.
  private var buffered: [String: [UInt8]] = [:]
  /// Files that are no longer written, because another program has changed them or the buffer was full.
  private var abandoned: Set<String> = []
  /// Whether a checkpoint or a best model could not be written.
  private var lacksModel = false

  private static let maxBuffered = 64 << 20

  /// Whether all received bytes were written. If not, the next `byzsgd follow` fetches the rest.
  var areComplete: Bool { buffered.isEmpty && abandoned.isEmpty && !lacksModel }

  /// The step of the run's model; 0 if there is none. The files are not read again.
  var modelStep: Int { directory.newestCommonStep(in: topology) ?? 0 }

  /// What a host needs to continue the files: the bytes received of each, the hashes of `FileHead`, and `modelStep`.
  var lengths: [String: Int] {
    var lengths = received
    for node in nodes {
      for name in NodeFile.names(of: node, among: received.keys) {
        guard let kind = kind(of: name), kind.isTrimmed || kind.isLarge, let length = received["\(node)/\(name)"],
          let file = try? directory.open("\(directory.nodeDirectory(of: node))/\(name)")
        else { continue }
        let head = kind.isLarge ? FileHead(ofModel: file) : FileHead(of: file)
        lengths[FileHead.key(of: "\(node)/\(name)")] = head.hash(upTo: length)
      }
    }
    if case let step = modelStep, step > 0 { lengths[FileTransfer.modelStepKey] = step }
    return lengths
  }

  /// - Parameter nodes: the nodes of the host. Their files in `directory` are continued.
  init(of nodes: [NodeID], in directory: RunDirectory, _ topology: Topology) {
    self.directory = directory
    self.topology = topology
    self.nodes = nodes
    for node in nodes {
      let nodeDirectory = directory.nodeDirectory(of: node)
      for file in directory.names(of: node) where kind(of: file) != nil {
        var status = stat()
        if lstat("\(nodeDirectory)/\(file)", &status) == 0 { received["\(node)/\(file)"] = Int(status.st_size) }
      }
      if let text = directory.read(directory.exitFile(of: node), atMost: NodeExit.maxBytes) {
        exits[node] = NodeExit(String(decoding: text, as: UTF8.self))
      }
    }
  }

  /// Appends `bytes` to the file `file` of the node `name`, or replaces it.
  mutating func write(_ bytes: [UInt8], node name: String, file: String, offset: Int) throws(Failure) {
    guard let node = NodeID(name), nodes.contains(node) else {
      throw Failure(description: "it sent a file of node '\(name.sanitized)', which does not run there")
    }
    guard let kind = kind(of: file) else {
      throw Failure(description: "it sent a file '\(file.sanitized)' of \(node), which nodes do not write")
    }
    // Programs load private files if the run is resumed here, so these must not come from an untrusted host.
    guard kind.audience >= .owner, !kind.isLarge || node.role == .server else {
      throw Failure(description: "it sent \(file) of \(node), which must stay on its host")
    }
    let endsModel = kind.isLarge && !file.hasSuffix(FileTransfer.partSuffix)
    let key = "\(node)/\(file)" + (endsModel ? FileTransfer.partSuffix : "")
    let limit = kind.limit(in: topology)
    // Files that do not grow, or are trimmed, may be replaced, starting at offset 0.
    guard offset == received[key] ?? 0 || offset == 0 && (!kind.grows || kind.isTrimmed) else {
      throw Failure(description: "it sent \(key) from offset \(offset) instead of \(received[key] ?? 0)")
    }
    guard bytes.count <= limit - offset else {
      throw Failure(description: "it sent more than the \(limit) bytes allowed for \(key)")
    }
    if kind.name == NodeFile.exitStatus.name {
      guard let nodeExit = NodeExit(String(decoding: bytes, as: UTF8.self)) else {
        throw Failure(description: "it sent an invalid exit status of \(node)")
      }
      exits[node] = nodeExit
    }
    if kind.isLarge { for part in parts(of: node) where part != key { remove(part) } }
    store(bytes, in: key, at: offset)
    for outdated in NodeFile.outdated(by: kind, of: node, among: received.keys, in: topology) { remove(outdated) }
    if kind.isLarge { checkpointPieceAt = .now }
    if endsModel { adopt(key, as: file, kind, of: node) }
    // What is unfinished then is older than the run's model.
    if kind.name == NodeFile.exitStatus.name && exits[node]?.isFinal == true && areComplete {
      for part in parts(of: node) { remove(part) }
    }
  }

  /// The kind of the file `name`, which may be an unfinished model; nil if it is no file of a run.
  private func kind(of name: String) -> NodeFile? {
    guard name.hasSuffix(FileTransfer.partSuffix) else { return NodeFile.called(name, in: topology)?.file }
    let whole = NodeFile.called(String(name.dropLast(FileTransfer.partSuffix.count)), in: topology)?.file
    return whole?.isLarge == true ? whole : nil
  }

  private func path(of key: String) -> String { "\(directory.path)/nodes/\(key)" }

  private func parts(of node: NodeID) -> [String] {
    received.keys.filter { $0.hasPrefix("\(node)/") && $0.hasSuffix(FileTransfer.partSuffix) }
  }

  private mutating func store(_ bytes: [UInt8], in key: String, at offset: Int) {
    let path = path(of: key)
    if offset == 0 {
      if received[key] ?? 0 > 0 { unlink(path) }
      abandoned.remove(key)
      buffered[key] = nil
    }
    if !abandoned.contains(key) {
      let pending = (buffered[key] ?? []) + bytes
      if let written = append(pending, to: path, length: offset + bytes.count - pending.count) {
        buffered[key] = written == pending.count ? nil : Array(pending[written...])
      } else {
        abandoned.insert(key)
      }
      if buffered.values.reduce(0, { $0 + $1.count }) > Self.maxBuffered {
        buffered[key] = nil
        abandoned.insert(key)
      }
    }
    received[key] = offset + bytes.count
  }

  /// Gives the whole file `part` its `name` if it has a model of the run, and otherwise removes it.
  private mutating func adopt(_ part: String, as name: String, _ kind: NodeFile, of server: NodeID) {
    guard buffered[part] == nil, !abandoned.contains(part) else { return lacksModel = true }
    defer { remove(part) }
    guard directory.admitModel(at: path(of: part), kind, of: server, in: topology) else { return }
    guard rename(path(of: part), path(of: "\(server)/\(name)")) == 0 else { return lacksModel = true }
    received["\(server)/\(name)"] = received[part]
    let names = NodeFile.names(of: server, among: received.keys)
    let steps = kind.steps(among: names, in: topology)
    let kept =
      kind.name == NodeFile.best.name
      ? Set(steps.suffix(topology.settings.keptBestModels)) : topology.keptCopies(of: steps, modelStep: modelStep)
    for step in steps where !kept.contains(step) { remove("\(server)/\(kind.name(at: step))") }
  }

  private mutating func remove(_ key: String) {
    unlink(path(of: key))
    received[key] = nil
    buffered[key] = nil
    abandoned.remove(key)
  }

  /// Appends as many `bytes` as the disk has room for. Returns their number; nil if another program has changed the
  /// file, which had `length` bytes.
  private func append(_ bytes: [UInt8], to path: String, length: Int) -> Int? {
    do {
      let options: FileDescriptor.OpenOptions = [.create, .append, .noFollow, .nonBlocking]
      let file = try OwnedDescriptor(path, .writeOnly, options: options, permissions: 0o644)
      guard file.regularFile?.size == Int64(length) else { return nil }
      return try bytes.withUnsafeBytes { try file.borrowed.write($0) }
    } catch {
      return error as? Errno == .tooManySymbolicLinkLevels ? nil : 0
    }
  }
}

extension Topology {
  /// Which checkpoints of one server the launcher keeps: that of the run's model, and of the later ones the newest, and
  /// those that slower hosts may still send. The latter are rounder than all after them, so there are fewer than 64.
  ///
  /// - Parameter steps: in ascending order.
  func keptCopies(of steps: [Int], modelStep: Int) -> Set<Int> {
    let needed = steps.filter { $0 >= modelStep }
    var kept = Set(needed.suffix(Checkpoint.maxCount) + [modelStep])
    var roundest = -1
    for step in needed.reversed() {
      guard let roundness = roundness(of: step), roundness > roundest else { continue }
      kept.insert(step)
      roundest = roundness
    }
    return kept
  }
}
