import ByzProtocol

/// A server that tries to end each agreement before the slowest honest vectors have arrived.
///
/// In a step, it repeats the first announcement that it hears as its own vote. In a gather, only one honest server gets
/// its model. That one alone has a quorum while another is late, finds no support, and votes anyway after a while.
/// Together with this server's empty vote, that makes all others vote.
struct EarlyVotes: Fault {
  let honestServers: [NodeID]
  private(set) var newest = InstanceID(.momentum, step: -1)

  mutating func enterGeneration() { newest = InstanceID(.momentum, step: -1) }

  mutating func intercept(_ event: Event) -> Interception {
    guard case .received(.agreement(let heard), _, _) = event, heard.instance > newest, let hashes = heard.announced
    else { return Interception(events: [event]) }
    newest = heard.instance
    var message = AgreementMessage(newest)
    message.rounds = [[newest.kind == .momentum ? hashes : hashes.map { _ in .empty }]]
    return Interception(events: [event], actions: [.send(.agreement(message), to: honestServers)])
  }

  func rewrite(_ action: Action) -> [Action] {
    switch action {
    case .send(.agreement, _): []
    case .send(.vector(.gatherModel, _, _), _): action.restricted { $0 == honestServers.last }
    default: [action]
    }
  }
}

extension FaultCatalogue {
  static let waits: [FaultDescription] = [
    FaultDescription(
      "early-votes", of: [.server], [], traits: [.sendsHonestVectors],
      summary: "tries to end each agreement before the slowest honest vectors arrive",
      details: "It votes as soon as one server has announced its vectors, and shows its model of a gather to only one "
        + "server. Combine it with `shut-out`, which makes honest nodes late."
    ) { EarlyVotes(honestServers: $0.honestServers) }
  ]
}
