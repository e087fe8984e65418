import ByzProtocol
import ByzRecord
import ByzSystem
import ByzText
import ByzTopology
import Foundation

/// Writes the files that a host sends to the local run directory. The host is not trusted: it can write only files of
/// its own nodes, and only up to a limit.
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

  private static let maxBuffered = 64 << 20

  /// Whether all received bytes were written. If not, the next `byzsgd follow` fetches the rest.
  var areComplete: Bool { buffered.isEmpty && abandoned.isEmpty }

  /// What a host needs to continue the files: the bytes received of each, and the hashes of `FileHead`.
  var lengths: [String: Int] {
    var lengths = received
    for node in nodes {
      for name in NodeFile.all.filter(\.isTrimmed).map(\.name) {
        guard let length = received["\(node)/\(name)"],
          let file = try? directory.open("\(directory.nodeDirectory(of: node))/\(name)")
        else { continue }
        lengths[FileHead.key(of: "\(node)/\(name)")] = FileHead(of: file).hash(upTo: length)
      }
    }
    return lengths
  }

  /// - Parameter nodes: the nodes of the host. Their files in `directory` are continued.
  init(of nodes: [NodeID], in directory: RunDirectory, _ topology: Topology) {
    self.directory = directory
    self.topology = topology
    self.nodes = nodes
    for node in nodes {
      let nodeDirectory = directory.nodeDirectory(of: node)
      for file in directory.names(of: node) where NodeFile.called(file, in: topology) != nil {
        var status = stat()
        if lstat("\(nodeDirectory)/\(file)", &status) == 0 { received["\(node)/\(file)"] = Int(status.st_size) }
      }
      if let text = directory.read(directory.ending(of: node), atMost: NodeExit.maxBytes) {
        exits[node] = NodeExit(String(decoding: text, as: UTF8.self))
      }
    }
  }

  /// Appends `bytes` to the file `file` of the node `name`, or replaces it.
  mutating func write(_ bytes: [UInt8], node name: String, file: String, offset: Int) throws(Failure) {
    guard let node = NodeID(name), nodes.contains(node) else {
      throw Failure(description: "it sent a file of node '\(name.harmless)', which does not run there")
    }
    guard let kind = NodeFile.called(file, in: topology)?.file else {
      throw Failure(description: "it sent a file '\(file.harmless)' of \(node), which nodes do not write")
    }
    // Programs load private files if the run is resumed here, so these must not come from an untrusted host.
    guard !kind.isPrivate else {
      throw Failure(description: "it sent \(file) of \(node), which must stay on its host")
    }
    let (key, limit) = ("\(node)/\(file)", kind.limit(in: topology))
    // Files that do not grow, or are trimmed, may be replaced, starting at offset 0.
    guard offset == received[key] ?? 0 || offset == 0 && (!kind.grows || kind.isTrimmed) else {
      throw Failure(description: "it sent \(key) from offset \(offset) instead of \(received[key] ?? 0)")
    }
    guard bytes.count <= limit - offset else {
      throw Failure(description: "it sent more than the \(limit) bytes allowed for \(key)")
    }
    if kind.name == NodeFile.ending.name {
      guard let nodeExit = NodeExit(String(decoding: bytes, as: UTF8.self)) else {
        throw Failure(description: "it sent an invalid ending of \(node)")
      }
      exits[node] = nodeExit
    }
    let path = "\(directory.nodeDirectory(of: node))/\(file)"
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
    for outdated in NodeFile.outdated(by: kind, of: node, among: received.keys, in: topology) { remove(outdated) }
    if kind.isLarge {
      checkpointPieceAt = .now
      removeOldFiles(of: node)
    }
  }

  private mutating func removeOldFiles(of node: NodeID) {
    let names = received.keys.filter { $0.hasPrefix("\(node)/") }.map { String($0.dropFirst("\(node)/".count)) }
    let kept = Set(NodeFile.kept(of: names, in: topology).map(\.name))
    for name in names where !kept.contains(name) { remove("\(node)/\(name)") }
  }

  private mutating func remove(_ key: String) {
    unlink("\(directory.path)/nodes/\(key)")
    (received[key], buffered[key]) = (nil, nil)
    abandoned.remove(key)
  }

  /// Appends as many `bytes` as the disk has room for. Returns their number; nil if another program has changed the
  /// file, which had `length` bytes.
  private func append(_ bytes: [UInt8], to path: String, length: Int) -> Int? {
    let descriptor = open(path, O_WRONLY | O_CREAT | O_APPEND | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC, 0o644)
    // ELOOP: the path is a link, which is not followed.
    guard descriptor >= 0 else { return errno == ELOOP ? nil : 0 }
    defer { close(descriptor) }
    var status = stat()
    guard fstat(descriptor, &status) == 0, status.st_mode & S_IFMT == S_IFREG, Int(status.st_size) == length else {
      return nil
    }
    return bytes.withUnsafeBytes { writePrefix(of: $0, to: descriptor) }
  }
}

extension NodeFile {
  /// The copies that both ends of a connection drop after a piece of `file`.
  ///
  /// Best models are sent after a server has ended. New metrics show that it has run again, and may have replaced them.
  ///
  /// - Parameter keys: files by node and name, such as `server-0/log.txt`.
  static func outdated(by file: NodeFile, of node: NodeID, among keys: some Sequence<String>, in topology: Topology)
    -> [String]
  {
    guard file.name == metrics.name else { return [] }
    let prefix = "\(node)/"
    return keys.filter {
      $0.hasPrefix(prefix) && called(String($0.dropFirst(prefix.count)), in: topology)?.file.name == best.name
    }
  }
}
