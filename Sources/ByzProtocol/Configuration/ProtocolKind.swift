/// The protocol that a run follows.
public enum ProtocolKind: Sendable {
  /// The default: ByzSGD in which servers agree on the inputs of each step and gather (`InputAgreement`).
  case agreed
  /// ByzSGD as in its paper: each server uses the vectors that have reached it.
  case paper
  /// The paper's synchronous algorithm, in which a worker pulls one server's model.
  case synchronous
  /// One trusted server, which neither agrees nor gathers.
  case singleServer

  public init(_ quorums: Quorums, in mode: TrainingMode, _ settings: ProtocolSettings) {
    switch mode {
    case .synchronous: self = .synchronous
    case .asynchronous where quorums.servers.count == 1: self = .singleServer
    case .asynchronous:
      self = settings.wantsAgreement && quorums.obstacleToAgreement(in: mode) == nil ? .agreed : .paper
    }
  }
}

extension Quorums {
  /// The largest f_ps with which servers can agree. The relays grow as n_ps^f_ps.
  public static let maxByzantineForAgreement = 2

  /// Why the servers of a run in `mode` cannot agree on their inputs; nil if they can.
  public func obstacleToAgreement(in mode: TrainingMode) -> String? {
    if servers.byzantine == 0 { return "no server may be Byzantine" }
    if mode.isSynchronous { return "the run is synchronous" }
    if servers.byzantine > Self.maxByzantineForAgreement {
      return "with more than two Byzantine servers, it would take too many messages"
    }
    if servers.quorum != servers.count - servers.byzantine { return "quorum.servers is below n_ps - f_ps" }
    return nil
  }
}
