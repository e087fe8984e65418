import ByzNumerics

/// How a node's part in a run ends.
package enum Notice: Sendable, CustomStringConvertible {
  /// A worker has the model after the last step, which `contributors` have signed, or of whose models it is the median.
  case finalModel(Vector, contributors: [NodeID])
  /// The node has waited in vain for a certificate of its final model. `Action.finish` follows.
  case uncertified
  /// This worker takes no part in `step` and later ones. It lingers, and `Action.finish` follows.
  case left(step: Int)
  /// This server lacks a quorum after these workers left at these steps. It keeps serving, and may continue. Its
  /// checkpoints must be saved.
  case stalled(left: [NodeID: Int])
  /// This node takes no further step, because these peers left at these steps. It lingers, and `Action.finish` follows.
  case stopped(left: [NodeID: Int])

  /// For example `stalled: workers left: worker-0 at step 20`.
  package var description: String {
    switch self {
    case .finalModel(_, let servers):
      "has the final model" + (servers.isEmpty ? "" : " of \(servers.map(\.description).joined(separator: ", "))")
    case .uncertified: "gave up waiting for a certificate, since too few servers have signed one final model"
    case .left(let step): "left at step \(step), because its training loop has ended"
    case .stalled(let left): "stalled: \(Self.text(of: left))"
    case .stopped(let left): Self.text(of: left)
    }
  }

  private static func text(of left: [NodeID: Int]) -> String {
    let nodes = left.sorted { $0.key < $1.key }.map { "\($0.key) at step \($0.value)" }.joined(separator: ", ")
    return (left.keys.contains { $0.role == .worker } ? "workers left: " : "servers stopped: ") + nodes
  }
}
