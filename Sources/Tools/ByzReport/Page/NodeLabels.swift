import ByzProtocol
import ByzText
import ByzTopology

/// The name and the colour of each node, which are the same in all parts of a report. A site's nodes share a colour.
struct NodeLabels {
  private let quorums: Quorums
  /// Empty unless the run has several sites.
  private var sites: [NodeID: (name: String, position: Int)] = [:]

  /// More nodes of one role could not be told apart by their colours, so they are shown together.
  static let maxCount = Tint.allCases.count

  init(_ topology: Topology) {
    quorums = topology.quorums
    let all = topology.sites
    for (position, site) in all.enumerated() where all.count > 1 {
      for node in site.nodes { sites[node] = (site.name.shown(atMost: 24), position) }
    }
  }

  /// For example `north (worker-2)`.
  func name(of node: NodeID) -> String { sites[node].map { "\($0.name) (\(node))" } ?? "\(node)" }

  /// For example `north (server-2, worker-2), south (worker-3)`. Of too many sites, only the nodes are named.
  func names(of nodes: [NodeID]) -> String {
    let groups = nodes.sorted().grouped { sites[$0]?.position }
    if groups.count > 3 { return nodeRanges(nodes) }
    return groups.map { group in sites[group[0]].map { "\($0.name) (\(nodeRanges(group)))" } ?? nodeRanges(group) }
      .joined(separator: ", ")
  }

  func tint(of node: NodeID) -> Tint { .ofLine(sites[node]?.position ?? quorums.position(of: node) ?? 0) }

  /// Its pattern keeps the line visible where others coincide with it.
  func line(of node: NodeID, _ points: [(x: Double, y: Double)]) -> Chart.Line {
    Chart.Line(
      owner: "\(node)", name: name(of: node), tint: tint(of: node), points: points,
      pattern: .ofLine(quorums.position(of: node) ?? 0))
  }

  /// The room that a column of these nodes' names needs in a drawing.
  func width(of nodes: [NodeID]) -> Double {
    12 + Chart.letterWidth * Double(nodes.map { name(of: $0).count }.max() ?? 0)
  }
}
