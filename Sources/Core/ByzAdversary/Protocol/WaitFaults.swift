import ByzProtocol

/// A server that tries to end each agreement before the slowest honest vectors have arrived.
///
/// When servers agree on momentums, it copies the first announcement that it receives, and sends that as its vote. In a
/// gather, it sends its model to only one honest server. While another server is late, only that receiver has a quorum.
/// It finds no support, but votes anyway after a while. Its vote and the attacker's empty one make all others vote.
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

/// A server that answers no ping, so that the others assume the highest latency that the timeout Delta permits.
struct FeignedDistance: Fault {
  func rewrite(_ action: Action) -> [Action] { if case .send(.pong, _) = action { [] } else { [action] } }
}

/// A worker that slows the run down by sending each momentum just before the grace period ends.
///
/// Periodically, it holds a momentum back until the next step is nearly over. It then gets that step's model as late as
/// possible, which makes the servers extend their wait for it.
struct Straggler: Fault {
  let setting: FaultSetting
  private(set) var held = HeldMessages()
  private(set) var now = Duration.zero
  private(set) var computingSince = Duration.zero

  /// The share of the permitted time that it uses.
  private static let safetyFactor = 0.97

  mutating func advance(to time: Duration) { now = time }

  mutating func intercept(_ event: Event) -> Interception { held.intercept(event) }

  mutating func rewrite(_ action: Action) -> [Action] {
    if case .computeGradient = action { computingSince = now }
    guard case .send(.vector(.momentum, let step, _), _) = action else { return [action] }
    let gradient = (now - computingSince) / .milliseconds(1)
    let allowed = gradient * (1 + setting.configuration.settings.graceShare)
    // Accomplices take turns.
    let isTurn = (step + 2 * setting.node.index) % setting.integer("every") == 1
    let delay = Self.safetyFactor * allowed * (isTurn ? 2 : 1) - gradient
    return [held.hold(action, afterMilliseconds: max(0, Int(delay)))]
  }
}

extension FaultCatalogue {
  static let waits: [FaultDescription] = [
    FaultDescription(
      "early-votes", of: [.server], [], traits: [.sendsHonestVectors],
      summary: "votes before the slowest honest vectors arrive",
      details: "It votes as soon as one server has announced its vectors, and shows its model of a gather to only one "
        + "server. Combine it with `shut-out`, which makes honest nodes late."
    ) { EarlyVotes(honestServers: $0.honestServers) },
    FaultDescription(
      "straggle", [.integer("every", 8, in: 2...1000, "the steps between two that a worker begins late")],
      traits: [.sendsHonestVectors], summary: "makes the servers wait as long as they will",
      details: "A worker sends its momentums at the end of the grace period. Now and then it begins a step late, as if "
        + "it had been restarted, so that servers extend its time. A server answers no ping, so that it seems far away."
    ) { setting -> any Fault in setting.node.role == .server ? FeignedDistance() : Straggler(setting: setting) },
  ]
}
