import ByzRunStore
import ByzProtocol
import ByzSystem
import ByzText
import ByzTopology
import Foundation

/// Merges the run directories of several hosts into one.
///
/// Hosts are untrusted: it copies only files in `NodeFile.all`, up to their size limits, and follows no links.
///
/// A site's directory supplies only that site's nodes. So a hostile site can lie about its own nodes, as it could
/// during the run, but cannot outvote the honest servers with models in their names.
package final class RunCollection {
  /// A run directory with the files of some nodes.
  package struct Source {
    let path: String
    /// The site that has sent it, according to the user. Nil for the user's own directory, which may have any node.
    let site: String?

    package init(path: String, site: String? = nil) {
      self.path = path
      self.site = site
    }
  }

  /// Whether most nodes in `sources` have run `topology`. A site speaks only for its own nodes.
  package static func haveRun(_ topology: Topology, in sources: [Source]) -> Bool {
    RunDirectory.haveRun(topology) { node in
      sources.filter { (try? topology.nodes(ofSite: $0.site))?.contains(node) == true }
        .map { RunDirectory(path: $0.path) }
    }
  }

  private let topology: Topology
  private let directory: RunDirectory
  private let display: Display
  /// For each node, the run directory that supplies it, and the directory `nodes` there.
  private var origins: [NodeID: (source: Source, nodes: UntrustedDirectory)] = [:]
  private var startedAt: [Double] = []
  private var gaps = CollectionGaps()

  /// Finds the directory of each node.
  ///
  /// - Parameters:
  ///   - topology: the run.
  ///   - sources: the run directories of the hosts.
  ///   - directory: the merged run directory.
  ///   - display: shows what is skipped.
  /// - Throws: `Failure` if one of `sources` is not a run directory, or if two supply the same node.
  package init(_ topology: Topology, from sources: [Source], into directory: RunDirectory, display: Display)
    throws(Failure)
  {
    self.topology = topology
    self.directory = directory
    self.display = display
    for source in sources { try findNodes(in: source) }
  }

  private func findNodes(in source: Source) throws(Failure) {
    let nodes: UntrustedDirectory
    do {
      nodes = try UntrustedDirectory(path: "\(source.path)/nodes")
    } catch {
      let problem = "\(source.path) is not a run directory: its directory nodes cannot be read: \(error)"
      // A partner may have sent an empty archive. A path that does not exist is the user's own mistake.
      guard source.site != nil, isDirectory(source.path) else {
        throw Failure(description: "\(problem); unpack any archive first")
      }
      display.show("\(problem); skipped")
      return
    }
    let permitted = try topology.nodes(ofSite: source.site)
    var foreign: [String] = []
    for name in nodes.names {
      guard let id = NodeID(name), permitted.contains(id) else {
        foreign.append(name)
        continue
      }
      if let other = origins[id]?.source {
        throw Failure(description: "\(id) is in \(other.path) and in \(source.path); pass only the one of this run")
      }
      origins[id] = (source, nodes)
    }
    let owner = source.site.map { "the site \($0.shown())" } ?? "the topology"
    display.show(skipped: foreign, in: nodes.path, ", since \(owner) has no such node")
  }

  /// Copies the files of all nodes, and writes the run's topology and summary.
  package func run() throws -> RunSummary {
    try directory.makeDirectories(for: topology)
    if origins.values.contains(where: { $0.source.site == nil }) {
      display.show("note: a directory without the name of a site may supply any node, so it must be your own")
    }
    for node in topology.quorums.nodeIDs { collect(node) }
    try JSON.write(gaps, to: directory.gapsFile)
    try directory.write(topology)
    return try directory.summarize(topology, launchedAt: startedAt.min())
  }

  private func collect(_ node: NodeID) {
    guard let (source, nodes) = origins[node] else {
      display.show("\(node): not in any of the directories")
      gaps.incompleteNodes.append("\(node)")
      return
    }
    let isWhole = copyFiles(of: node, in: nodes, from: source)
    let summary = checkSummary(of: node)
    if let summary, topology.isHonest(node) { startedAt.append(summary.startedAt) }
    // After other outcomes, the node may have been started again.
    let hasEnded = [.completed, .left, .diverged].contains(summary?.outcome)
    if !isWhole || !hasEnded { gaps.incompleteNodes.append("\(node)") }
  }

  /// Returns whether all files of the run were copied.
  private func copyFiles(of node: NodeID, in nodes: UntrustedDirectory, from source: Source) -> Bool {
    let files: UntrustedDirectory
    do {
      files = try nodes.subdirectory("\(node)")
    } catch {
      display.show("\(nodes.path)/\(node): skipped, \(error)")
      return false
    }
    // Checkpoints do not name their run, so `export` would take those of an earlier one.
    if RunDirectory(path: source.path).hasResultOfOtherTopology(node, than: topology) {
      display.show("\(files.path): skipped, it is of a run of another topology")
      return false
    }
    let audience: NodeFile.Audience = source.site == nil ? .owner : .partners
    let known = NodeFile.kept(of: files.names, in: topology)
    var isWhole = true
    for (name, file) in known where file.audience(at: node.role) >= audience {
      do {
        try files.file(name).copy(atMost: file.limit(in: topology), to: "\(directory.nodeDirectory(of: node))/\(name)")
      } catch {
        display.show("\(files.path)/\(name): skipped, \(error)")
        isWhole = false
      }
    }
    display.show(skipped: files.names.filter { name in !known.contains { $0.name == name } }, in: files.path)
    return isWhole
  }

  /// The copied summary of `node`. An impossible one is deleted.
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
  fileprivate func show(skipped names: [String], in path: String, _ reason: String = "") {
    guard !names.isEmpty else { return }
    let shown = names.prefix(5).map { $0.sanitized }.joined(separator: ", ")
    let more = names.count > 5 ? " and \(names.count - 5) more" : ""
    show("\(path): skipped \(shown)\(more)\(reason)")
  }
}
