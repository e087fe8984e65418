import ByzProtocol
import ByzRecord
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

  private static let pieceSize = 1 << 18

  /// - Parameter lengths: how many bytes of each file the launcher already has.
  init(of nodes: [NodeID], in directory: RunDirectory, _ topology: Topology, lengths: [String: Int] = [:]) {
    self.directory = directory
    self.topology = topology
    self.nodes = nodes
    self.lengths = lengths
  }

  /// Sends new contents in pieces, and each node's exit last. At most one piece belongs to a checkpoint: that takes
  /// minutes over a slow connection, and must not delay other files.
  ///
  /// - Returns: whether everything was sent.
  mutating func sendChanges(_ send: (HostEvent, [UInt8]) throws -> Void) rethrows -> Bool {
    var (isAll, checkpointPieces) = (true, 1)
    for node in nodes {
      // Opened first: a node writes its exit last, so its other files are complete.
      let exitFile = try? directory.open(directory.ending(of: node))
      let names = directory.names(of: node)
      var kept = NodeFile.kept(of: names, in: topology)
      // Models stay on their host, except the last checkpoints and the best models of a server that has ended. Servers
      // that have not completed end at different steps, and an export needs one that enough of them have.
      let isEndedServer = node.role == .server && names.contains(NodeFile.summary.name)
      let outcome = isEndedServer ? directory.readSummary(of: node, in: topology)?.outcome : nil
      let lastCheckpoints = kept.filter { $0.file.name == NodeFile.checkpoint.name }.map(\.name)
        .suffix(outcome ?? .completed == .completed ? 1 : topology.settings.retainedSteps)
      kept.removeAll { name, file in
        let isResult = isEndedServer && (lastCheckpoints.contains(name) || file.name == NodeFile.best.name)
        return file.isLarge && !isResult || file.isPrivate
      }
      for (name, file) in kept {
        let isExitFile = file.name == NodeFile.ending.name
        guard let source = isExitFile ? exitFile : (try? directory.open("\(directory.nodeDirectory(of: node))/\(name)"))
        else {
          continue
        }
        var pieces = file.isLarge ? checkpointPieces : .max
        let isComplete = try sendChanges(of: name, file, node, in: source, atMost: &pieces, send)
        if file.isLarge { checkpointPieces = pieces }
        guard isComplete else {
          isAll = false
          break
        }
      }
    }
    return isAll
  }

  /// - Parameter pieces: how many pieces may be sent; decreased by those that are.
  /// - Returns: whether everything was sent.
  private mutating func sendChanges(
    of name: String, _ file: NodeFile, _ node: NodeID, in source: UntrustedFile, atMost pieces: inout Int,
    _ send: (HostEvent, [UInt8]) throws -> Void
  ) rethrows -> Bool {
    let (key, end) = ("\(node)/\(name)", min(source.size, file.limit(in: topology)))
    var offset = lengths[key] ?? 0
    if !file.grows && versions[key] != source.version {
      // A launcher that got as many bytes from an earlier stream presumably has this version.
      if versions[key] != nil || offset != source.size { offset = 0 }
      versions[key] = source.version
      lengths[key] = offset
    }
    let head = file.isTrimmed ? FileHead(of: source) : nil
    if let head, offset > source.size || !head.matches(key, in: lengths) { (offset, lengths[key]) = (0, 0) }
    // `offset` comes from the launcher, and may have any value.
    guard offset >= 0 else { return true }
    while offset < end {
      guard pieces > 0 else { return false }
      pieces -= 1
      guard let data = try? source.part(from: offset, atMost: min(Self.pieceSize, end - offset)), !data.isEmpty
      else { break }
      try send(.piece(node: "\(node)", file: name, offset: offset), Array(data))
      offset += data.count
      lengths[key] = offset
      lengths[FileHead.key(of: key)] = head?.hash(upTo: offset)
      for outdated in NodeFile.outdated(by: file, of: node, among: lengths.keys, in: topology) {
        (lengths[outdated], versions[outdated]) = (nil, nil)
      }
    }
    return true
  }
}
