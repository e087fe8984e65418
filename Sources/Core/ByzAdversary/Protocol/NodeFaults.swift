import ByzProtocol

struct Flood: Fault {
  let copies: Int

  func rewrite(_ action: Action) -> [Action] {
    action.transmission == nil ? [action] : Array(repeating: action, count: copies + 1)
  }
}

/// Puts load on other nodes: with each vector that it sends, it repeatedly requests their vectors of recent steps.
struct Greedy: Fault {
  let times: Int
  let node: NodeID
  let configuration: ProtocolConfiguration

  func rewrite(_ action: Action) -> [Action] {
    guard case .send(.vector(_, let step, _), _) = action else { return [action] }
    return [action] + Array(repeating: requests(at: step), count: times).flatMap(\.self)
  }

  private func requests(at step: Int) -> [Action] {
    let servers = configuration.quorums.serverIDs.filter { $0 != node }
    let kept = max(0, step - configuration.settings.retainedSteps + 1)...step
    guard node.role == .server else {
      let base = max(0, step - configuration.maxIncrementsInReply)
      let chain = base < step ? [Message.incrementRequest(step: step, base: base)] : []
      return (kept.map { .request(.model, step: $0) } + chain).map { .send($0, to: servers) }
    }
    // A server that requests a step from another server receives all later steps, too.
    return [.send(.request(.model, step: kept.lowerBound), to: servers)]
      + kept.map { .send(.request(.momentum, step: $0), to: configuration.quorums.workerIDs) }
  }
}

/// Limits another fault, which only rewrites actions, to some of them.
struct Selective: Fault {
  private(set) var fault: any Fault
  let applies: @Sendable (Action) -> Bool

  mutating func enterGeneration() { fault.enterGeneration() }

  mutating func rewrite(_ action: Action) -> [Action] { applies(action) ? fault.rewrite(action) : [action] }
}

/// Limits another fault to some steps. At all other steps the node is honest.
struct Scheduled: Fault {
  private(set) var fault: any Fault
  let steps: Range<Int>
  private(set) var now = 0

  mutating func advance(to time: Duration) { fault.advance(to: time) }

  mutating func enterGeneration() {
    now = 0
    fault.enterGeneration()
  }

  mutating func rewrite(_ action: Action) -> [Action] {
    now = max(now, action.step ?? 0)
    return steps.contains(action.step ?? now) ? fault.rewrite(action) : [action]
  }

  mutating func intercept(_ event: Event) -> Interception {
    switch event {
    // An action that the fault has delayed still happens after `steps`.
    case .timer(.fault): return fault.intercept(event)
    case .gradient(let step, _, _, _, _), .overheard(.vector(_, let step, _), _):
      return steps.contains(step) ? fault.intercept(event) : Interception(events: [event])
    case .start, .restored, .saved, .listed, .cannotSign, .vouched, .received, .convicted, .reconnected, .left, .timer,
      .overheard, .classShares, .examples, .measured:
      return steps.contains(now) ? fault.intercept(event) : Interception(events: [event])
    }
  }
}
