import ByzProtocol

/// Loses all messages to and from nodes outside its group for a while. Afterwards, only this node sees its links
/// reconnect. The others notice timeouts, and retry.
struct NetworkPartition: Fault {
  let step: Int
  let milliseconds: Int
  let group: Set<NodeID>
  let outside: [NodeID]
  private(set) var state = State.before

  enum State { case before, cut, over }

  mutating func rewrite(_ action: Action) -> [Action] {
    guard action.transmission != nil else { return [action] }
    var begun: [Action] = []
    if let step = action.stepOfVector, state == .before, step >= self.step {
      state = .cut
      begun = [.schedule(.fault(0), afterMilliseconds: milliseconds)]
    }
    return state == .cut ? begun + action.restricted(to: group.contains) : [action]
  }

  mutating func intercept(_ event: Event) -> Interception {
    guard state == .cut else { return Interception(events: [event]) }
    switch event {
    case .received(_, let sender, _) where !group.contains(sender),
      .reconnected(let sender) where !group.contains(sender):
      return Interception()
    case .timer(.fault):
      state = .over
      return Interception(events: outside.map(Event.reconnected))
    default:
      return Interception(events: [event])
    }
  }
}
