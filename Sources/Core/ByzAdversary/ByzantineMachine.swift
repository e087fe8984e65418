import ByzNumerics
import ByzProtocol

/// A faulty node: an honest machine whose events and actions pass through one or more faults.
///
/// Actions pass through the faults in order, events in reverse order. The honest machine does not know of the faults,
/// and so keeps up with the run.
struct ByzantineMachine: Machine {
  private var honest: any Machine
  private let initial: any Machine
  private var faults: [any Fault]
  private let configuration: ProtocolConfiguration
  /// The weights in the node's last honest momentum, and in the last overheard one. A forgery can precede the first.
  private var ownWeight: Float?
  private var overheardWeight: Float = 1

  /// - Parameter honest: a machine that has not handled any event.
  init(_ honest: any Machine, playing faults: [any Fault], in configuration: ProtocolConfiguration) {
    self.configuration = configuration
    self.honest = honest
    initial = honest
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
        if interception.resetsMachine { honest = initial }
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

  /// Faults do not see weights. One that reversed the weight with the momentum would only silence its own node.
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

  /// Faults compute with d floats, which receivers would drop where they expect another format.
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
