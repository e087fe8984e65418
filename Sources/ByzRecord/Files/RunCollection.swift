import ByzProtocol
import ByzSystem
import ByzText
import ByzTopology
import Foundation

/// Merges the run directories of several hosts into one.
///
/// Hosts are untrusted: it copies only files in `NodeFile.all`, up to their size limits, and follows no links.
public final class RunCollection {
  private let topology: Topology
  private let directory: RunDirectory
  private let display: Display
  /// For each node, the run directory that contains it, and the directory `nodes` there.
  private var sources: [NodeID: (host: String, nodes: UntrustedDirectory)] = [:]
  private var startedAt: [Double] = []

  /// Finds the directory of each node.
  ///
  /// - Parameters:
  ///   - topology: the run.
  ///   - hosts: the run directories of the hosts.
  ///   - directory: the merged run directory.
  ///   - display: shows what is skipped.
  /// - Throws: `Failure` if one of `hosts` is no run directory, or two of them contain the same node.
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
        throw Failure(description: "\(host) is no run directory: its directory nodes cannot be read: \(error)")
      }
      var foreign: [String] = []
      for name in nodes.names {
        guard let id = NodeID(name), topology.quorums.contains(id) else {
          foreign.append(name)
          continue
        }
        if let other = sources.updateValue((host, nodes), forKey: id)?.host {
          throw Failure(description: "\(id) is in \(other) and in \(host); pass only the one of this run")
        }
      }
      showSkipped(foreign, in: "\(host)/nodes")
    }
  }

  /// Copies the files of all nodes, and writes the run's topology and summary.
  public func run() throws -> RunSummary {
    try directory.makeDirectories(for: topology)
    for node in topology.quorums.nodeIDs { try collect(node) }
    try directory.write(topology)
    return try directory.summarize(topology, launchedAt: startedAt.min())
  }

  private func collect(_ node: NodeID) throws {
    guard let source = sources[node]?.nodes else {
      display.show("\(node): not in any of the directories")
      return
    }
    let nodeDirectory: UntrustedDirectory
    do {
      nodeDirectory = try source.subdirectory("\(node)")
    } catch {
      display.show("\(source.path)/\(node): skipped, \(error)")
      return
    }
    let kept = NodeFile.kept(of: nodeDirectory.names, in: topology).filter { !$0.file.isPrivate }
    for (name, file) in kept {
      do {
        let source = try nodeDirectory.file(name)
        let limit = file.limit(in: topology)
        let target = "\(directory.nodeDirectory(of: node))/\(name)"
        if file.name == NodeFile.summary.name {
          let data = try source.read(atMost: limit)
          let summary = try NodeSummary(data, of: node, in: topology)
          if topology.faults[node] == nil { startedAt.append(summary.startedAt) }
          try data.write(to: URL(filePath: target))
        } else {
          try source.copy(atMost: limit, to: target)
        }
      } catch let error where error is ReadFailure || error is Failure {
        display.show("\(nodeDirectory.path)/\(name): skipped, \(error)")
      }
    }
    showSkipped(nodeDirectory.names.filter { name in !kept.contains { $0.name == name } }, in: nodeDirectory.path)
    if directory.readSummary(of: node, in: topology) == nil {
      let lines = directory.lastLines(ofLogOf: node)
      display.show("\(node): no summary of its own" + (lines.isEmpty ? "" : "; the last lines of its log:\(lines)"))
    }
  }

  private func showSkipped(_ names: [String], in path: String) {
    guard !names.isEmpty else { return }
    let shown = names.prefix(5).map { $0.harmless }.joined(separator: ", ")
    let more = names.count > 5 ? " and \(names.count - 5) more" : ""
    display.show("\(path): skipped \(shown)\(more)")
  }
}
