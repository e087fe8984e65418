import ByzNumerics
import ByzProtocol

/// Sends an old vector of the same kind in place of the current one; at the first steps, the oldest that there is.
struct Stale: VectorFault {
  let lag: Int
  let retainedSteps: Int
  private(set) var vectors: [VectorKind: [Int: Vector]] = [:]

  mutating func forged(_ vector: Vector, _ kind: VectorKind, step: Int) -> Vector {
    var known = vectors[kind] ?? [:]
    known[step] = known[step] ?? vector
    // Vectors for gathers do not exist at every step.
    let old = known.keys.filter { $0 <= step - lag }.max() ?? known.keys.min() ?? step
    let forgery = known[old] ?? vector
    vectors[kind] = known.filter { $0.key >= old - retainedSteps }
    return forgery
  }
}

struct Frozen: VectorFault {
  private var first: [VectorKind: Vector] = [:]

  mutating func forged(_ vector: Vector, _ kind: VectorKind, step: Int) -> Vector {
    if let known = first[kind] { return known }
    first[kind] = vector
    return vector
  }
}

struct LateGather: Fault {
  private var last: (step: Int, vector: Vector)?

  mutating func enterGeneration() { last = nil }

  mutating func rewrite(_ action: Action) -> [Action] {
    guard case .send(.vector(.gatherModel, let step, let vector), let receivers) = action else { return [action] }
    // Another server has requested the model of an earlier gather again.
    guard step > last?.step ?? -1 else { return [action] }
    defer { last = (step, vector) }
    return last.map { [.send(.vector(.gatherModel, step: $0.step, $0.vector), to: receivers)] } ?? []
  }
}
