import ByzAggregation
import ByzFields
import ByzProtocol
import ByzText
import ByzTopology

extension Topology {
  /// A clause that names the injected attack as the cause of harm to the model. Nil if no fault has changed vectors
  /// until `step`: a crash does not explain a rising loss.
  func attackAsCause(at step: Int) -> String? {
    let attackers = faults.filter { $0.value.forgesVectors(by: step) }
    if attackers.isEmpty { return nil }
    let attacks = nodesByFault(among: attackers.keys).map { fault, nodes in
      "\(fault.sanitized) by \(shortList(nodes.map(\.description)))"
    }
    return "the likely cause is the injected attack (\(shortList(attacks)))"
  }

  /// Each injected fault of `nodes` once, with the nodes that have it.
  package func nodesByFault(among nodes: some Sequence<NodeID>) -> [(fault: String, nodes: [NodeID])] {
    Dictionary(grouping: nodes.sorted()) { faults[$0]?.description }
      .compactMap { fault, nodes in fault.map { (fault: $0, nodes: nodes) } }
      .sorted { $0.nodes[0] < $1.nodes[0] }
  }

  /// Why a node of `role` has ended as diverged, with the likely cause.
  package func divergence(of role: Role, at step: Int) -> String {
    let attack = attackAsCause(at: step)
    switch role {
    case .server:
      return "its model became non-finite at step \(step): \(attack ?? "a smaller learning rate may help")"
        + (CustomFunction(aggregation.rule) == nil ? "" : "; also check that your rule returns finite numbers")
    case .worker:
      let advice =
        "if the loss rose before, a smaller learning rate may help; if not, its data may hold values that are not "
        + "finite, or are not scaled"
      return "most of its recent gradients were non-finite at step \(step): \(attack ?? advice)"
    }
  }
}
