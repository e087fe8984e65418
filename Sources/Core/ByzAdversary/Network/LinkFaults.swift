import ByzProtocol

/// Withholds the node's vectors and their hashes, but still requests models, so that the node keeps up with the run.
struct Silent: Fault {
  let node: NodeID
  let configuration: ProtocolConfiguration

  func rewrite(_ action: Action) -> [Action] {
    if case .send(.hash, _) = action { return [] }
    guard case .send(.vector(let kind, let step, _), let receivers) = action else { return [action] }
    // A momentum is also the request for the next model.
    guard kind == .momentum else { return [] }
    let senders =
      configuration.isSynchronous
      ? configuration.modelSenders(to: node.index, at: step + 1).filter(receivers.contains) : receivers
    return senders.isEmpty ? [] : [.send(configuration.requestForModel(after: step), to: senders)]
  }
}

/// Sends every message at the end of the time that receivers wait for it: the grace period, or Delta in a synchronous
/// run.
struct Dawdle: Fault {
  let share: Double
  /// How many nodes of a role get their messages late; 0 for all.
  let victims: Int
  let configuration: ProtocolConfiguration
  private(set) var held = HeldMessages()
  private(set) var clock = StepClock()

  mutating func advance(to time: Duration) { clock.now = time }

  mutating func rewrite(_ action: Action) -> [Action] {
    guard let message = action.transmission?.message else { return [action] }
    if case .vector(_, let step, _) = message { clock.reach(step) }
    let delay = Int(share * limit(for: message))
    func isSpared(_ node: NodeID) -> Bool { victims > 0 && configuration.quorums.position(of: node) ?? 0 >= victims }
    let late = action.restricted { !isSpared($0) }
    return action.restricted(to: isSpared) + late.map { held.hold($0, afterMilliseconds: delay) }
  }

  private func limit(for message: Message) -> Double {
    guard configuration.isSynchronous else {
      // Workers wait an eighth of a step for the last models.
      let fraction = if case .vector(.momentum, _, _) = message { configuration.settings.graceShare } else { 0.125 }
      return Double(min(configuration.settings.graceMilliseconds, Int(Double(clock.milliseconds) * fraction)))
    }
    let delta = Double(configuration.settings.deltaMilliseconds)
    let isPulled = if case .vector(.model, let step, _) = message { !configuration.isReference(step) } else { false }
    return isPulled ? delta / Double(2 * (configuration.quorums.servers.byzantine + 1)) : delta
  }

  mutating func intercept(_ event: Event) -> Interception { held.intercept(event) }
}

/// Messages that a fault delays. `hold` returns a timer, and `intercept` releases the message when that timer fires.
struct HeldMessages {
  private var messages: [Int: Action] = [:]
  private var next = 0

  mutating func hold(_ sending: Action, afterMilliseconds milliseconds: Int) -> Action {
    next += 1
    messages[next] = sending
    return .schedule(.fault(next), afterMilliseconds: milliseconds)
  }

  mutating func intercept(_ event: Event) -> Interception {
    guard case .timer(.fault(let number)) = event, let sending = messages.removeValue(forKey: number) else {
      return Interception(events: [event])
    }
    return Interception(actions: [sending])
  }
}
