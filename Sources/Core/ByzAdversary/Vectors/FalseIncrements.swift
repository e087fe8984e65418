import ByzNumerics
import ByzProtocol

/// A server that sends false increments, the quantized changes from which workers rebuild its model (see
/// `IncrementChains`). It signs only one hash in each step, so nobody can prove that it equivocates.
struct FalseIncrements: Fault {
  let configuration: ProtocolConfiguration
  /// The server's true models of recent steps, and what it sends in their place.
  private var sent: [Int: (model: Vector, messages: [Message])] = [:]

  mutating func enterGeneration() { sent = [:] }

  mutating func rewrite(_ action: Action) -> [Action] {
    guard configuration.isQuantized, case .send(.vector(.model, let step, let model), let receivers) = action,
      model.count == configuration.dimension
    else { return [action] }
    let messages = sent[step]?.messages ?? lies(about: model, of: step)
    sent = sent.filter { $0.key >= step - configuration.retainedIncrements }
    sent[step] = (model, messages)
    return messages.flatMap { Action.send($0, to: receivers).restricted { $0.role == .worker } }
  }

  private func lies(about model: Vector, of step: Int) -> [Message] {
    guard let previous = sent[step - 1]?.model else { return [.vector(.model, step: step, model)] }
    let increment = previous.scaled(by: 100, adding: -100, times: model).quantized(
      as: configuration.quantization(at: step - 1))
    let chain = (max(0, step - configuration.maxIncrementsInReply)..<step).map {
      Message.increment(step: $0, increment)
    }
    return switch step % 4 {
    case 0: chain + [.hash(.model, step: step, configuration.applying(increment, to: previous).hash)]
    case 1: chain + [.hash(.model, step: step, model.hash)]
    case 2: chain + [.hash(.model, step: step, model.hash.complement)]
    default: [.hash(.model, step: step, model.hash)]
    }
  }

  static let description = FaultDescription(
    "false-increments", of: [.server],
    summary: "lies in the increments of a quantized run",
    details:
      "It sends the longest chain of increments, each of which is 100 times the true one, reversed. Step by step, it "
      + "adds the hash of the false result, the true hash, or a hash of no model, and then sends the true hash alone. "
      + "With float32, it changes nothing."
  ) { FalseIncrements(configuration: $0.configuration) }
}
