// ByzAdversary has the faults that a run can inject into its nodes: attacks, which make a node Byzantine, and failures,
// which happen to honest nodes, too. `FaultCatalogue` describes all faults, and a `FaultSpecification` names those of
// one node. For an attack, a `ByzantineMachine` wraps the node's honest state machine, and passes its events and
// actions through `Fault`s; a `FaultPlan` has the attacks of a whole run. `NodeFailures` tells a node's driver when to
// end or pause it, and which messages to delay. `Schedule` describes the delays and outages of a simulated network.
//
// A momentum is the update that a worker sends, a forgery is a vector that replaces a true one, and accomplices are
// the other attackers. An `InformedAttack` forges from the honest momentums of a step, often with a `DirectionSearch`
// against the servers' aggregation rule ("the rule"). Servers subtract the aggregate, so the model moves against an
// attack's direction: -1 raises a weight. An attack's onset is the step that begins its last phase.
// Documentation/glossary.md defines the terms of the protocol.
//
// Built-in faults perform no I/O. They get the time with each event, and all randomness from the run's seed, so a
// simulation can be replayed. A specification must pass `FaultCatalogue.violation(of:on:)` before its fault is built.

import ByzNumerics
import ByzProtocol

/// An attacker: an honest machine whose events and actions pass through one or more faults.
///
/// Actions pass through the faults in order, events in reverse order. The honest machine does not know of the faults,
/// and so keeps up with the run.
struct ByzantineMachine: Machine {
  private var honest: any Machine
  private var faults: [any Fault]
  private let configuration: ProtocolConfiguration
  /// In a weighted run, the last element of a momentum is its weight in the aggregation. A forgery gets the weight of
  /// the node's last honest momentum or, if there is none yet, that of the last overheard one.
  private var ownWeight: Float?
  private var overheardWeight: Float = 1

  /// - Parameter honest: a machine that has not handled any event.
  init(_ honest: any Machine, playing faults: [any Fault], in configuration: ProtocolConfiguration) {
    self.configuration = configuration
    self.honest = honest
    self.faults = faults
  }

  var id: NodeID { honest.id }
  var checkpoints: [Checkpoint] { honest.checkpoints }
  var keptVectors: [Message] { honest.keptVectors }
  func checkInvariants() -> String? { honest.checkInvariants() }
  func holds(_ kind: VectorKind, of step: Int, by author: NodeID) -> Bool {
    honest.holds(kind, of: step, by: author)
  }

  mutating func handle(_ event: Event, at time: Duration) -> [Action] {
    for index in faults.indices { faults[index].advance(to: time) }
    if case .restored = event { for index in faults.indices { faults[index].enterGeneration() } }
    var events = [withoutWeight(event)]
    var actions: [Action] = []
    for index in faults.indices.reversed() {
      var passed: [Event] = []
      for event in events {
        guard let event = Self.ownTimer(event, of: index, among: faults.count) else {
          passed.append(event)
          continue
        }
        let interception = faults[index].intercept(event)
        passed += interception.events
        actions += rewritten(Self.tagged(interception.actions, by: index, among: faults.count), from: index + 1)
      }
      events = passed
    }
    for event in events {
      // No fault handled this timer, and honest machines have no `fault` timers.
      if case .timer(.fault) = event { continue }
      let own = honest.handle(event, at: time)
      actions += rewritten(configuration.isWeighted ? own.map { withoutWeight($0) } : own, from: 0)
    }
    return configuration.isQuantized || configuration.isWeighted ? actions.map(encoded) : actions
  }

  /// Removes the weight from an outgoing momentum, and stores it for `encoded`. Otherwise a fault that negates the
  /// momentum would negate the weight too, which would only silence its own node.
  private mutating func withoutWeight(_ action: Action) -> Action {
    guard case .send(.vector(.momentum, let step, let momentum), let receivers) = action else { return action }
    ownWeight = configuration.weight(in: momentum)
    return .send(.vector(.momentum, step: step, momentum.dropLast(1)), to: receivers)
  }

  private mutating func withoutWeight(_ event: Event) -> Event {
    guard configuration.isWeighted, case .overheard(.vector(.momentum, let step, let momentum), let sender) = event,
      momentum.count == configuration.length(of: .momentum)
    else { return event }
    overheardWeight = configuration.weight(in: momentum)
    return .overheard(.vector(.momentum, step: step, momentum.dropLast(1)), of: sender)
  }

  /// Converts a fault's plain floats to the run's format, which may be quantized or have a weight. Receivers drop
  /// vectors in any other format.
  private func encoded(_ action: Action) -> Action {
    guard case .send(let message, let receivers) = action else { return action }
    switch message {
    case .vector(.momentum, let step, let vector) where vector.count == configuration.dimension:
      let sent = configuration.encoding(vector, weight: ownWeight ?? overheardWeight, at: step)
      return .send(.vector(.momentum, step: step, sent), to: receivers)
    case .increment(let step, let vector) where vector.count == configuration.dimension:
      return .send(.increment(step: step, vector.quantized(as: configuration.quantization(at: step))), to: receivers)
    case .input(let instance, let vector, let author) where vector.count == configuration.length(of: instance.kind):
      let format = configuration.quantization(of: instance.kind, at: instance.step)
      return .send(.input(instance, vector.quantized(as: format), of: author), to: receivers)
    default: return action
    }
  }

  /// Passes `actions` through the faults from index `first` on.
  private mutating func rewritten(_ actions: [Action], from first: Int) -> [Action] {
    if actions.isEmpty { return [] }
    var actions = actions
    for index in faults.indices.dropFirst(first) {
      var passed: [Action] = []
      passed.reserveCapacity(actions.count)
      for action in actions {
        // A fault sees only its own timers.
        if case .schedule(.fault, _) = action {
          passed.append(action)
        } else {
          passed += Self.tagged(faults[index].rewrite(action), by: index, among: faults.count)
        }
      }
      actions = passed
    }
    return actions
  }

  // Each fault numbers its own timers. Callers see timer n of fault i as n * faults.count + i.

  private static func tagged(_ actions: [Action], by index: Int, among count: Int) -> [Action] {
    var actions = actions
    for position in actions.indices {
      guard case .schedule(.fault(let number), let milliseconds) = actions[position] else { continue }
      actions[position] = .schedule(.fault(number * count + index), afterMilliseconds: milliseconds)
    }
    return actions
  }

  /// `event` with the timer number that fault `index` uses; nil for a timer of another fault.
  private static func ownTimer(_ event: Event, of index: Int, among count: Int) -> Event? {
    guard case .timer(.fault(let number)) = event else { return event }
    return number % count == index ? .timer(.fault(number / count)) : nil
  }
}
