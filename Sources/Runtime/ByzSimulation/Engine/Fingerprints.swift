import ByzNumerics
import ByzProtocol

/// Cached digests of vectors that nodes send repeatedly.
struct Fingerprints {
  private var newest: (vector: Vector, fingerprint: UInt64)?
  private var latest: [(vector: Vector, fingerprint: UInt64)?]

  init(nodes: Int) { latest = Array(repeating: nil, count: nodes * (VectorKind.allCases.count + 1)) }

  mutating func of(_ action: Action, by node: Int) -> UInt64? {
    guard case .send(.vector(let kind, _, let vector), _) = action else { return nil }
    let slot = node * (VectorKind.allCases.count + 1) + Int(kind.rawValue)
    if let known = latest[slot], known.vector === vector { return known.fingerprint }
    // Honest servers often have equal models, and comparing is faster than a digest.
    let fingerprint = newest.flatMap { $0.vector == vector ? $0.fingerprint : nil } ?? TraceDigest.of(vector)
    newest = (vector, fingerprint)
    latest[slot] = newest
    return fingerprint
  }
}
