import ByzProtocol

/// A faulty node: an honest machine whose events and actions pass through one or more faults.
///
/// Actions pass through the faults in order, events in reverse order. The honest machine does not know of the faults,
/// and so keeps up with the run.
struct ByzantineMachine<Honest: Machine>: Machine {
  private var honest: Honest
  private let initial: Honest
  private var faults: [any Fault]

  /// - Parameter honest: a machine that has not handled any event.
  init(_ honest: Honest, playing faults: [any Fault]) {
    self.honest = honest
    initial = honest
    self.faults = faults
  }

  var id: NodeID { honest.id }

  var checkpoints: [Checkpoint] { honest.checkpoints }

  mutating func handle(_ event: Event, at time: Duration) -> [Action] {
    for index in faults.indices { faults[index].advance(to: time) }
    if case .restored = event { for index in faults.indices { faults[index].enterGeneration() } }
    var events = [event]
    var actions: [Action] = []
    for index in faults.indices.reversed() {
      var passed: [Event] = []
      for event in events {
        guard let event = ownTimer(event, of: index) else {
          passed.append(event)
          continue
        }
        let interception = faults[index].intercept(event)
        if interception.resetsMachine { honest = initial }
        passed += interception.events
        actions += rewritten(tagged(interception.actions, by: index), from: index + 1)
      }
      events = passed
    }
    for event in events {
      // No fault handled this timer, and honest machines have no `fault` timers.
      if case .timer(.fault) = event { continue }
      actions += rewritten(honest.handle(event, at: time), from: 0)
    }
    return actions
  }

  private mutating func rewritten(_ actions: [Action], from first: Int) -> [Action] {
    if actions.isEmpty { return [] }
    var actions = actions
    for index in faults.indices.dropFirst(first) {
      actions = actions.flatMap { action in
        // A fault sees only its own timers.
        if case .schedule(.fault, _) = action { [action] } else { tagged(faults[index].rewrite(action), by: index) }
      }
    }
    return actions
  }

  // Each fault numbers its own timers. Callers see timer n of fault i as n * faults.count + i.

  private func tagged(_ actions: [Action], by index: Int) -> [Action] {
    actions.map { action in
      guard case .schedule(.fault(let number), let milliseconds) = action else { return action }
      return .schedule(.fault(number * faults.count + index), afterMilliseconds: milliseconds)
    }
  }

  /// `event` with the timer number that fault `index` uses; nil for a timer of another fault.
  private func ownTimer(_ event: Event, of index: Int) -> Event? {
    guard case .timer(.fault(let number)) = event else { return event }
    return number % faults.count == index ? .timer(.fault(number / faults.count)) : nil
  }
}
