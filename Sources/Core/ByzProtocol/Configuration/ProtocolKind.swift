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
  /// `Documentation/protocol.md` derives these bounds.
  ///
  /// This is why the paper's 3f + 2 suffice. Let n = 3f + 2 and q = 2f + 2, and choose units in which the honest values
  /// range from 0 to 1. Then there is an order in which the honest models can arrive that brings the servers closer,
  /// whatever the attackers send:
  ///
  /// 1. There are 2f + 2 honest servers, so one half of the range contains at least f + 1 of them. By symmetry, let it
  ///    be the lower half, and call f + 1 of these servers *low*.
  /// 2. Let every honest server hear from the low servers before any other honest one. Its quorum has room for them
  ///    beside its own value and f forged ones, since (f + 1) + 1 + f = 2f + 2. A quorum of 2f + 1 lacks this room.
  /// 3. Now f + 1 values of each quorum are at most 1/2, so the lower of the two middle values is at most 1/2.
  /// 4. At most f values are outside of the honest range, so both middle values are between 0 and 1.
  /// 5. Every median is therefore between 0 and 3/4, and the range has shrunk by at least a quarter.
  ///
  /// Point 4 holds for any order of arrival, so no gather widens the range. The paper assumes that models arrive in
  /// random order. A good order then occurs again and again, and so gathers shrink the range of each parameter on
  /// average. That suffices if the learning rate keeps the drift between two gathers small.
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
