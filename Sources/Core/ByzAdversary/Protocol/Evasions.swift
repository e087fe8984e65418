import ByzNumerics
import ByzProtocol

/// Reports received vectors to servers with forged signatures, before the genuine ones arrive. This protects
/// accomplices: a server that kept only the first signature of a vector could not prove equivocation.
struct ForgedSignatures: Fault {
  let servers: [NodeID]

  mutating func intercept(_ event: Event) -> Interception {
    guard case .received(_, _, let signed?) = event else { return Interception(events: [event]) }
    return Interception(events: [event], actions: [.send(.statements(.news, [signed.withOtherSignature]), to: servers)])
  }
}

/// Equivocates at `step`, and immediately sends zeros for the next `count` steps, so that receivers might evict the
/// evidence before they report it.
struct BuriedEquivocation: Fault {
  var equivocation: Equivocation
  let step: Int
  let count: Int
  let steps: Int

  mutating func rewrite(_ action: Action) -> [Action] {
    guard case .send(.vector(let kind, let step, let vector), let receivers) = action, step >= self.step,
      kind == .model || kind == .momentum
    else { return [action] }
    let zeros = Vector(repeating: 0, count: vector.count)
    guard step == self.step else { return [.send(.vector(kind, step: step, zeros), to: receivers)] }
    let others = (step + 1..<max(step + 1, min(step + 1 + count, steps)))
    return equivocation.rewrite(action) + others.map { .send(.vector(kind, step: $0, zeros), to: receivers) }
  }
}

/// Sends servers another model than workers, signed as a checkpoint. This does not prove equivocation, since an honest
/// server may sign two checkpoints of one step.
struct FalseCheckpoint: Fault {
  let factor: Float
  let node: NodeID

  mutating func rewrite(_ action: Action) -> [Action] {
    guard case .send(.vector(.model, let step, let model), let receivers) = action else { return [action] }
    let forged = Action.send(.forwarded(.checkpoint, step: step, model.scaled(by: factor), of: node), to: receivers)
    return action.restricted { $0.role == .worker } + forged.restricted { $0.role == .server }
  }
}
