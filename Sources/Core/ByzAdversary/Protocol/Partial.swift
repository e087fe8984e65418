import ByzNumerics
import ByzProtocol

/// From `step` on, sends messages only to a favoured `share` of the nodes. All nodes with this fault favour the same
/// ones, which get ahead. The others then need every honest node for a quorum, even those that are behind.
struct Partial: Fault {
  let share: Float
  let step: Int
  let seed: UInt64
  private(set) var hasBegun = false

  mutating func rewrite(_ action: Action) -> [Action] {
    if let step = action.stepOfVector, step >= self.step { hasBegun = true }
    return hasBegun && action.transmission != nil ? action.restricted(to: isFavoured) : [action]
  }

  private func isFavoured(_ node: NodeID) -> Bool {
    var generator = SeededGenerator(
      seed: seed, path: [RandomPurpose.favour, node.role == .server ? 0 : 1, UInt64(node.index)])
    return generator.uniform() < share
  }
}
