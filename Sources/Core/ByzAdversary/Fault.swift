import ByzProtocol

/// A deviation from the protocol. It rewrites the actions and filters the events of an honest machine.
protocol Fault: Sendable {
  /// The node's actions in place of `action` of the honest machine, or of the previous fault.
  mutating func rewrite(_ action: Action) -> [Action]

  /// The events that the honest machine receives in place of `event`.
  mutating func intercept(_ event: Event) -> Interception

  /// Sets the node's clock, before each event.
  mutating func advance(to time: Duration)

  /// Called when the node enters a new generation. Steps may then repeat, so the fault drops its per-step state.
  mutating func enterGeneration()
}

extension Fault {
  mutating func rewrite(_ action: Action) -> [Action] { [action] }
  mutating func intercept(_ event: Event) -> Interception { Interception(events: [event]) }
  mutating func advance(to time: Duration) {}
  mutating func enterGeneration() {}
}

/// Measures how long steps take. Other nodes' grace periods are proportional to that.
struct StepClock {
  var now = Duration.zero
  private(set) var newest = -1
  private(set) var began = Duration.zero
  /// The duration of the last completed step, or the mean if steps were skipped; 0 until one is complete.
  private(set) var milliseconds = 0

  mutating func reach(_ step: Int) {
    guard step > newest else { return }
    if newest >= 0 { milliseconds = Int((now - began) / .milliseconds(1)) / (step - newest) }
    newest = step
    began = now
  }
}

/// A fault's response to an event: the events that it passes on, and actions of its own.
struct Interception: Sendable {
  /// The events for the honest machine, or for the previous fault, in order.
  var events: [Event] = []
  var actions: [Action] = []
}

extension Action {
  var step: Int? {
    switch self {
    case .send(let message, _), .forward(let message, _, _), .garble(let message, _, _), .leak(let message, _):
      message.step
    case .computeGradient(let step, _, _, _, _), .diverge(let step): step
    case .report(.updated(let step, _, _, _, _)), .report(.adopted(let step, _, _)),
      .report(.resumed(let step, _)), .report(.estimated(let step, _, _, _, _)),
      .report(.rejected(let step, _, _)), .report(.forged(let step, _, _)), .report(.nonFinite(let step)),
      .report(.counted(let step, _)):
      step
    case .report(.inputs(let step, _)): step
    case .save(let checkpoint): checkpoint.step
    case .schedule, .notify, .warn, .persistGenerations, .enter, .keepCheckpoint, .keepSharedCheckpoints,
      .persistSigningLimit, .persistStatement, .persistResult, .convict, .reject, .finish, .adjustLabels,
      .report(.compared):
      nil
    }
  }

  /// The message that this action sends, damaged or not; nil if it sends none.
  var transmission: (message: Message, receivers: [NodeID])? {
    switch self {
    case .send(let message, let receivers), .forward(let message, _, let receivers),
      .garble(let message, let receivers, _):
      (message, receivers)
    default: nil
    }
  }

  var stepOfVector: Int? {
    if case .vector(_, let step, _)? = transmission?.message { step } else { nil }
  }

  /// The same action with another message. A forwarded vector keeps its author's signature.
  func replacingMessage(with message: Message, to receivers: [NodeID]) -> Action {
    if case .forward(_, let signed, _) = self, case .forwarded = message {
      return .forward(message, signed, to: receivers)
    }
    return .send(message, to: receivers)
  }

  func addressed(to receivers: [NodeID]) -> Action {
    switch self {
    case .send(let message, _): .send(message, to: receivers)
    case .forward(let message, let signed, _): .forward(message, signed, to: receivers)
    case .garble(let message, _, let damages): .garble(message, to: receivers, damages)
    default: self
    }
  }

  /// The same transmission to those of its receivers that are included; none if no receiver is left.
  func restricted(to isIncluded: (NodeID) -> Bool) -> [Action] {
    let receivers = transmission?.receivers.filter(isIncluded) ?? []
    return receivers.isEmpty ? [] : [addressed(to: receivers)]
  }
}
