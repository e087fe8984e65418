/// The protocol that a run follows: the field `protocol` of a topology.
package enum ProtocolKind: String, CaseIterable, Codable, Sendable {
  /// ByzSGD in which nodes sign their vectors, and servers agree on the inputs of each step (`InputAgreement`).
  case agreed
  /// ByzSGD as in its paper. Messages may take any time, each server uses the vectors that have reached it, and workers
  /// take the median of a quorum of models.
  case paper
  /// The paper's synchronous algorithm. Messages and replies take at most Delta. A worker pulls one server's model, and
  /// checks it with the Lipschitz filter and the outliers filter.
  case synchronous

  /// Whether nodes sign their vectors. A single server is trusted, and workers have no second server to deceive.
  package func signs(with servers: Group) -> Bool { self == .agreed && servers.count > 1 }

  /// Whether `servers` vote on their inputs. If none may be Byzantine, there is nothing to vote on.
  package func votes(with servers: Group) -> Bool { self == .agreed && servers.byzantine > 0 }

  /// The fewest replicated servers with which f = `byzantine` of them may be Byzantine.
  /// `Documentation/concepts/quorums.md` derives these bounds.
  package func minServers(tolerating byzantine: Int) -> Int {
    switch self {
    case .agreed: max(2, 3 * byzantine + 1)
    case .paper: 3 * byzantine + 2
    case .synchronous: 2 * byzantine + 1
    }
  }

  /// Whether a gradient that was requested in an earlier generation may serve for the same step. In a synchronous run
  /// it may be at a model that the filters have not checked.
  package var reusesGradients: Bool { self != .synchronous }
}
