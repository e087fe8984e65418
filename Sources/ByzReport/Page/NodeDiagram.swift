import ByzProtocol
import ByzRecord

/// A diagram of all nodes, in which lines show how often each worker's momentums arrived in time.
enum NodeDiagram {
  private static let columns = 8
  private static let rowHeight = 62.0
  /// With more nodes, their lines would be one grey area.
  private static let maxNodes = 40

  /// Nil for a large run, and for a site without servers, since only servers record which momentums have arrived.
  static func figure(of run: RunHistory) -> Figure? {
    guard run.hasServers, run.topology.quorums.nodeIDs.count <= maxNodes else { return nil }
    let quorums = run.topology.quorums
    let servers = nodes(quorums.serverIDs, of: run, top: 42, text: -26)
    let top = (servers.last?.y ?? 0) + 100
    let workers = nodes(quorums.workerIDs, of: run, top: top, text: 21)
    let links = zip(workers, run.momentumShares).flatMap { worker, share -> [Markup] in
      let arrived = share?.arrived ?? 0
      let strength = 0.06 + 0.5 * arrived / Double(max(workers.count, 6)) * 6
      return servers.map { server -> Markup in
        """
        <path class="link" stroke-opacity="\(Markup(stringLiteral: "\((strength * 100).rounded() / 100)"))" \
        d="M\(server.x) \(server.y + 9)L\(worker.x) \(worker.y - 9)"/>
        """
      }
    }
    let caption =
      "The stronger a line, the more often the worker's update (its momentum) reached the servers in time."
      + (run.topology.faults.isEmpty ? "" : " Squares are nodes with an injected fault.")
    let picture = SVGDrawing(
      height: (workers.last?.y ?? top) + 44, content: "\(links)\((servers + workers).map(\.drawing))")
    return Figure(id: "nodes", title: "Nodes", caption: caption, drawing: picture)
  }

  /// The position and the drawing of each node.
  ///
  /// - Parameter text: the offset of the name below the node's centre, on the side without lines.
  private static func nodes(
    _ ids: [NodeID], of run: RunHistory, top: Double, text: Double
  ) -> [(x: Double, y: Double, drawing: Markup)] {
    let summaries = run.summary.map { $0.servers + $0.workers } ?? []
    let rows = (ids.count + columns - 1) / columns
    let perRow = (ids.count + rows - 1) / max(rows, 1)
    return ids.enumerated().map { index, id -> (x: Double, y: Double, drawing: Markup) in
      let row = index / perRow
      let name = "\(id)"
      let x = SVGDrawing.width * (Double(index % perRow) + 0.5) / Double(min(perRow, ids.count - row * perRow))
      let y = top + rowHeight * Double(row)
      let fault = run.topology.faults[id]?.description
      let restarts = summaries.first { $0.id == name }?.restarts ?? run.nodes[id]?.processes.restarts ?? 0
      let isLost = run.summary?.lost.contains(name) ?? false
      let faultLabel = run.topology.faults[id].map { $0.forgesVectors(by: run.step) ? "Byzantine" : "faulty" }
      let state = isLost ? "lost" : faultLabel ?? (restarts > 0 ? "restarted" : "")
      let cross: Markup = isLost ? "<path class=\"axis\" d=\"M\(x - 9) \(y - 9)l18 18m0 -18l-18 18\"/>" : ""
      // Squares mark attackers, since some users cannot see the colour.
      let shape: Markup =
        fault == nil
        ? "<circle class=\"node \(Tint.blue.name)\" cx=\"\(x)\" cy=\"\(y)\" r=\"9\"/>"
        : "<path class=\"node \(Tint.red.name)\" d=\"M\(x - 8) \(y - 8)h16v16h-16z\"/>"
      let drawing: Markup = """
        <g><title>\(name)\(fault.map { ": \($0)" } ?? "")</title>\(shape)\(cross)\
        <text class="small" x="\(x)" y="\(y + text)" text-anchor="middle">\(name)</text>\
        <text class="small" x="\(x)" y="\(y + text + 11)" text-anchor="middle">\(state)</text></g>
        """
      return (x, y, drawing)
    }
  }
}
