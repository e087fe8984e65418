import ByzNumerics
import ByzProtocol

/// Adds noise to vectors, different for each receiver, kind of vector and step. The noise has `scale` times the norm of
/// the true vector. It consists of random signs, which are fast to draw, so that all vectors arrive in time.
///
/// With `ahead` it equivocates only at every `ahead`th step, and sends those vectors early. Sending more would not
/// help: receivers keep only the newest early vector of a peer.
struct Equivocation: Fault {
  let scale: Float
  /// The share of the receivers that get wrong vectors.
  let share: Float
  let seed: UInt64
  let node: NodeID
  /// How many steps early the node sends wrong vectors; if 0, it sends them in time, and at every step.
  var ahead = 0
  var steps = Int.max

  func rewrite(_ action: Action) -> [Action] {
    guard case .send(.vector(let kind, let step, let vector), let receivers) = action else { return [action] }
    guard ahead > 0 else { return equivocations(kind, step, vector, to: receivers) }
    guard kind == .model || kind == .momentum, step % ahead == 0 else { return [action] }
    let next = step + ahead
    return (step == 0 ? [action] : []) + (next < steps ? equivocations(kind, next, vector, to: receivers) : [])
  }

  private func equivocations(_ kind: VectorKind, _ step: Int, _ vector: Vector, to receivers: [NodeID]) -> [Action] {
    receivers.map { receiver in
      let link = [
        RandomPurpose.equivocation, UInt64(node.index), receiver.role == .server ? 0 : 1, UInt64(receiver.index),
      ]
      var choice = SeededGenerator(seed: seed, path: link)
      if share < 1, choice.uniform() >= share { return .send(.vector(kind, step: step, vector), to: [receiver]) }
      let path = link + [UInt64(kind.rawValue), UInt64(step)]
      let noise = direction(SeededGenerator(seed: seed, path: path), asLongAs: vector)
      return .send(.vector(kind, step: step, vector.adding(scale, times: noise)), to: [receiver])
    }
  }
}

/// Shifts vectors one way for receivers at even positions, and the opposite way for those at odd positions.
struct Split: Fault {
  let scale: Float
  let seed: UInt64
  let quorums: Quorums

  func rewrite(_ action: Action) -> [Action] {
    guard case .send(.vector(let kind, let step, let vector), let receivers) = action else { return [action] }
    let shift = direction(SeededGenerator(seed: seed, path: [RandomPurpose.equivocation]), asLongAs: vector)
    return [(0, scale), (1, -scale)].compactMap { half, scale in
      let part = receivers.filter { (quorums.position(of: $0) ?? 0) % 2 == half }
      return part.isEmpty ? nil : .send(.vector(kind, step: step, vector.adding(scale, times: shift)), to: part)
    }
  }
}

private func direction(_ generator: SeededGenerator, asLongAs vector: Vector) -> Vector {
  var generator = generator
  let size = Float(vector.norm / Double(max(vector.count, 1)).squareRoot())
  return Vector(uninitialized: vector.count) { elements in
    var signs: UInt64 = 0
    for index in elements.indices {
      if index % 64 == 0 { signs = generator.next() }
      elements[index] = signs & 1 == 0 ? size : -size
      signs >>= 1
    }
  }
}
