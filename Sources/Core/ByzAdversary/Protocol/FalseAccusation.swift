import ByzProtocol

/// Sends `times` false accusations of equivocation with every vector. They present a received signature as one for
/// another vector or step, or contain an invalid one.
///
/// It also forwards each server's own model back to that server.
struct FalseAccusation: Fault {
  let times: Int
  private(set) var seen: [SignedStatement] = []
  private(set) var made = 0

  private static let maxSeen = 16

  mutating func intercept(_ event: Event) -> Interception {
    guard case .received(let message, let sender, let signed?) = event else { return Interception(events: [event]) }
    seen = (seen + [signed]).suffix(Self.maxSeen)
    guard case .vector(.model, let step, let model) = message else { return Interception(events: [event]) }
    let echo = Message.forwarded(.model, step: step, model, of: sender)
    return Interception(events: [event], actions: [.forward(echo, signed, to: [sender])])
  }

  mutating func rewrite(_ action: Action) -> [Action] {
    guard case .send(.vector, let receivers) = action, !seen.isEmpty else { return [action] }
    let accusations = (0..<times).map { _ in Action.send(.statements(.proof, accusation()), to: receivers) }
    return [action] + accusations
  }

  private mutating func accusation() -> [SignedStatement] {
    let signed = seen[made % seen.count]
    defer { made += 1 }
    guard case .vector(let kind, let step) = signed.statement.subject else { return [signed] }
    switch made % 3 {
    case 0: return [signed, signed.withOtherHash]
    case 1:
      let next = Statement(
        by: signed.statement.author, of: .vector(kind, step: step + 1), in: signed.statement.generation,
        signed.statement.hash)
      let moved = SignedStatement(next, signature: signed.signature)
      return [moved, moved.withOtherHash]
    default: return [signed, signed.withOtherHash.withOtherSignature]
    }
  }
}

extension SignedStatement {
  /// The same signature under another vector.
  var withOtherHash: SignedStatement {
    let other = Statement(
      by: statement.author, of: statement.subject, in: statement.generation, Statement.Hash(statement.hash.words &+ 1))
    return SignedStatement(other, signature: signature)
  }

  /// The same statement with an invalid signature.
  var withOtherSignature: SignedStatement { SignedStatement(statement, signature: signature.map { ~$0 }) }
}
