import ByzProtocol
import ByzSystem
import ByzText
import ByzTopology
import Foundation

/// Merges the run directories of several hosts into one.
///
/// Hosts are untrusted: it copies only files in `NodeFile.all`, up to their size limits, and follows no links. If
/// the nodes have keys, it copies only what they have signed.
public final class RunCollection {
  private let topology: Topology
  private let directory: RunDirectory
  private let display: Display
  /// For each node, the run directories that contain it, and the directory `nodes` there.
  private var sources: [NodeID: [(host: String, nodes: UntrustedDirectory)]] = [:]
  private var startedAt: [Double] = []
  private var gaps = CollectionGaps()

  private var hasKeys: Bool { !topology.publicKeys.isEmpty }

  /// Finds the directory of each node.
  ///
  /// - Parameters:
  ///   - topology: the run.
  ///   - hosts: the run directories of the hosts.
  ///   - directory: the merged run directory.
  ///   - display: shows what is skipped.
  /// - Throws: `Failure` if one of `hosts` is missing. Without keys, also if it is not a run directory, or if two
  ///   contain the same node.
  public init(_ topology: Topology, from hosts: [String], into directory: RunDirectory, display: Display)
    throws(Failure)
  {
    self.topology = topology
    self.directory = directory
    self.display = display
    for host in hosts {
      let nodes: UntrustedDirectory
      do {
        nodes = try UntrustedDirectory(path: "\(host)/nodes")
      } catch {
        let problem = "\(host) is not a run directory: its directory nodes cannot be read: \(error)"
        // A partner may have sent an empty archive. A path that does not exist is the user's own mistake.
        guard hasKeys, isDirectory(host) else { throw Failure(description: "\(problem); unpack any archive first") }
        display.show("\(problem); skipped")
        continue
      }
      var foreign: [String] = []
      for name in nodes.names {
        guard let id = NodeID(name), topology.quorums.contains(id) else {
          foreign.append(name)
          continue
        }
        if let other = sources[id]?.first?.host, !hasKeys {
          throw Failure(description: "\(id) is in \(other) and in \(host); pass only the one of this run")
        }
        sources[id, default: []].append((host, nodes))
      }
      display.show(skipped: foreign, in: "\(host)/nodes")
    }
  }

  /// Copies the files of all nodes, and writes the run's topology and summary.
  public func run() throws -> RunSummary {
    try directory.makeDirectories(for: topology)
    if !hasKeys { display.show("note: the nodes of this topology have no keys, so nothing shows who wrote a file") }
    for node in topology.quorums.nodeIDs { try collect(node) }
    try JSON.write(gaps, to: directory.gapsFile)
    try directory.write(topology)
    return try directory.summarize(topology, launchedAt: startedAt.min())
  }

  private func collect(_ node: NodeID) throws {
    let found = directories(of: node)
    guard let first = found.first else {
      display.show("\(node): not in any of the directories")
      gaps.incompleteNodes.append("\(node)")
      return
    }
    let isWhole = try hasKeys ? copySigned(of: node, from: found) : copyAll(of: node, from: first)
    let summary = checkSummary(of: node)
    if let summary, topology.faults[node] == nil { startedAt.append(summary.startedAt) }
    // After other outcomes, the node may have been started again.
    let hasEnded = [.completed, .left, .diverged].contains(summary?.outcome)
    if !isWhole || !hasEnded { gaps.incompleteNodes.append("\(node)") }
  }

  private func directories(of node: NodeID) -> [UntrustedDirectory] {
    sources[node, default: []].compactMap { source in
      do {
        return try source.nodes.subdirectory("\(node)")
      } catch {
        display.show("\(source.nodes.path)/\(node): skipped, \(error)")
        return nil
      }
    }
  }

  /// Returns whether all files that `node` has signed were copied.
  private func copySigned(of node: NodeID, from sources: [UntrustedDirectory]) throws -> Bool {
    let files = SignedFiles(node: node, topology: topology, sources: sources, directory: directory, display: display)
    guard let (list, isWhole) = try files.copy() else { return false }
    if node.role == .server { gaps.generations.insert(list.generation) }
    return isWhole
  }

  /// Returns whether all files of the run in `source` were copied.
  private func copyAll(of node: NodeID, from source: UntrustedDirectory) -> Bool {
    let kept = NodeFile.kept(of: source.names, in: topology).filter { $0.file.audience >= .owner }
    var isWhole = true
    for (name, file) in kept {
      do {
        try source.file(name).copy(atMost: file.limit(in: topology), to: "\(directory.nodeDirectory(of: node))/\(name)")
      } catch {
        display.show("\(source.path)/\(name): skipped, \(error)")
        isWhole = false
      }
    }
    display.show(skipped: source.names.filter { name in !kept.contains { $0.name == name } }, in: source.path)
    return isWhole
  }

  /// The copied summary of `node`. An impossible one is deleted: a signature does not make it true.
  private func checkSummary(of node: NodeID) -> NodeSummary? {
    if let data = directory.read(directory.summary(of: node), atMost: NodeFile.summary.limit(in: topology)) {
      do {
        return try NodeSummary(data, of: node, in: topology)
      } catch {
        display.show("\(node)/\(NodeFile.summary.name): skipped, \(error)")
        unlink(directory.summary(of: node))
      }
    }
    let lines = directory.lastLines(ofLogOf: node)
    display.show("\(node): no summary of its own" + (lines.isEmpty ? "" : "; the last lines of its log:\(lines)"))
    return nil
  }
}

extension Display {
  /// Shows the first few of the untrusted `names`, followed by `reason`.
  func show(skipped names: [String], in path: String, _ reason: String = "") {
    guard !names.isEmpty else { return }
    let shown = names.prefix(5).map { $0.sanitized }.joined(separator: ", ")
    let more = names.count > 5 ? " and \(names.count - 5) more" : ""
    show("\(path): skipped \(shown)\(more)\(reason)")
  }
}
