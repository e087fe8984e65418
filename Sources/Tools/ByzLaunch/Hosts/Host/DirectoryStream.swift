import ByzProtocol
import ByzRunStore
import ByzSystem
import ByzTopology
import Foundation

/// Sends new contents of the files of a host's nodes to the launcher.
struct DirectoryStream {
  private let directory: RunDirectory
  private let topology: Topology
  private let nodes: [NodeID]
  /// Bytes sent of each file, by node and name: `server-0/log.txt`. See also `FileHead`.
  private var lengths: [String: Int]
  /// The last sent version of files that are replaced as a whole.
  private var versions: [String: UntrustedFile.Version] = [:]
  private var models: [NodeID: ModelStream] = [:]

  static let pieceSize = 1 << 18
  /// How long one call sends checkpoints of running servers, unless a single piece takes longer.
  private static let sendingMilliseconds = 50

  /// - Parameter lengths: how many bytes of each file the launcher already has.
  init(of nodes: [NodeID], in directory: RunDirectory, _ topology: Topology, lengths: [String: Int] = [:]) {
    self.directory = directory
    self.topology = topology
    self.nodes = nodes
    self.lengths = lengths
    let servers = nodes.filter { $0.role == .server }
    for server in servers {
      models[server] = ModelStream(of: server, in: directory, topology, lengths: lengths, serverCount: servers.count)
    }
  }

  /// Notes that the launcher has the run's model of `step`, and needs no older checkpoints.
  mutating func noteModel(of step: Int) {
    for server in models.keys { models[server]?.modelStep = step }
  }

  /// Sends new contents in pieces, and each node's exit last. Only a few pieces belong to checkpoints: these take
  /// minutes over a slow connection, and must not delay other files.
  ///
  /// - Returns: whether everything was sent, except checkpoints of running servers.
  mutating func sendChanges(clock: () -> MonotonicTime = { .now }, _ send: (HostEvent, [UInt8]) throws -> Void) rethrows
    -> Bool
  {
    var isAll = true
    var hasSentModel = false
    var running: [NodeID] = []
    for node in nodes {
      // Opened first: a node writes its exit last, so its other files are complete.
      let exitFile = try? directory.open(directory.exitFile(of: node))
      let isRunningServer = node.role == .server && directory.lock(of: node).holder != nil
      let names = directory.names(of: node)
      let isRunning = isRunningServer && !names.contains(NodeFile.summary.name)
      let kept = NodeFile.kept(of: names, in: topology).filter { !$0.file.isLarge && $0.file.audience >= .owner }
      for (name, file) in kept where file.grows { try sendChanges(of: name, file, node, send) }
      if models[node]?.plan(among: names, isRunning: isRunning, now: clock()) == true {
        if isRunning { running.append(node) }
        if !isRunning && !hasSentModel {
          try models[node]?.sendPiece(now: clock(), send)
          hasSentModel = true
        }
        if !isRunning && models[node]?.plan(among: names, isRunning: false, now: clock()) == true {
          isAll = false
          continue
        }
      }
      for (name, file) in kept where !file.grows && file.name != NodeFile.exitStatus.name {
        try sendChanges(of: name, file, node, send)
      }
      // The launcher drops an unfinished checkpoint at a final exit. That of a running server is outdated.
      if let exitFile, !(isRunning && Self.isFinal(exitFile)) {
        try sendChanges(of: NodeFile.exitStatus.name, .exitStatus, node, in: exitFile, send)
      }
    }
    if !hasSentModel, let server = running.first {
      let end = clock().milliseconds + Self.sendingMilliseconds
      while try models[server]?.sendPiece(now: clock(), send) == true && clock().milliseconds < end {}
    }
    return isAll
  }

  private static func isFinal(_ exitFile: UntrustedFile) -> Bool {
    let text = (try? exitFile.part(from: 0, atMost: NodeExit.maxBytes)) ?? Data()
    return NodeExit(String(decoding: text, as: UTF8.self))?.isFinal == true
  }

  /// - Parameter opened: the file, if it is open already.
  private mutating func sendChanges(
    of name: String, _ file: NodeFile, _ node: NodeID, in opened: UntrustedFile? = nil,
    _ send: (HostEvent, [UInt8]) throws -> Void
  ) rethrows {
    guard let source = opened ?? (try? directory.open("\(directory.nodeDirectory(of: node))/\(name)")) else { return }
    let key = "\(node)/\(name)"
    let end = min(source.size, file.limit(in: topology))
    var offset = lengths[key] ?? 0
    if !file.grows && versions[key] != source.version {
      // A launcher that got as many bytes from an earlier stream presumably has this version.
      if versions[key] != nil || offset != source.size { offset = 0 }
      versions[key] = source.version
      lengths[key] = offset
    }
    let head = file.isTrimmed ? FileHead(of: source) : nil
    if let head, offset > source.size || !head.matches(key, in: lengths) {
      offset = 0
      lengths[key] = 0
    }
    // `offset` comes from the launcher, and may have any value.
    guard offset >= 0 else { return }
    while offset < end {
      guard let data = try? source.part(from: offset, atMost: min(Self.pieceSize, end - offset)), !data.isEmpty
      else { break }
      try send(.piece(node: "\(node)", file: name, offset: offset), Array(data))
      offset += data.count
      lengths[key] = offset
      lengths[FileHead.key(of: key)] = head?.hash(upTo: offset)
      models[node]?.forgetCopies(outdatedBy: file)
    }
  }
}
