import ByzNumerics
import ByzProtocol

/// A fault that replaces vectors, with the same vector for all receivers.
protocol VectorFault: Fault {
  /// The vector to send in place of `vector`.
  mutating func forged(_ vector: Vector, _ kind: VectorKind, step: Int) -> Vector
}

extension VectorFault {
  mutating func rewrite(_ action: Action) -> [Action] {
    guard case .send(.vector(let kind, let step, let vector), let receivers) = action else { return [action] }
    return [.send(.vector(kind, step: step, forged(vector, kind, step: step)), to: receivers)]
  }
}

/// Applies a fixed function to every vector that the node sends.
struct Forging: VectorFault {
  let forge: @Sendable (Vector) -> Vector
  /// Caches the last forgery. A server sends one model many times, and forging a large one for each request is too
  /// slow.
  private var last: (honest: Vector, forged: Vector)?

  init(forge: @escaping @Sendable (Vector) -> Vector) { self.forge = forge }

  mutating func forged(_ vector: Vector, _ kind: VectorKind, step: Int) -> Vector {
    if let last, last.honest === vector { return last.forged }
    last = nil
    let forged = forge(vector)
    last = (vector, forged)
    return forged
  }
}

extension Forging {
  init(scalingBy factor: Float) { self.init { $0.scaled(by: factor) } }
}

/// Draws new random coordinates for each kind of vector and each step, the same for all receivers.
struct RandomCoordinates: VectorFault {
  let purpose: UInt64
  let seed: UInt64
  let node: NodeID
  let draw: @Sendable (_ element: Float, _ generator: inout SeededGenerator) -> Float

  func forged(_ vector: Vector, _ kind: VectorKind, step: Int) -> Vector {
    // The seed needs no role, since the kind of vector implies it.
    var generator = SeededGenerator(
      seed: seed, path: [purpose, UInt64(kind.rawValue), UInt64(node.index), UInt64(step)])
    return Vector(uninitialized: vector.count) { elements in
      for index in elements.indices { elements[index] = draw(vector[index], &generator) }
    }
  }
}

struct DataPoisoning: Fault {
  let poison: Poison?

  func rewrite(_ action: Action) -> [Action] {
    guard case .computeGradient(let step, let draw, _, let work, let parameters) = action else { return [action] }
    return [.computeGradient(step: step, draw: draw, poison: poison, work: work, at: parameters)]
  }
}
