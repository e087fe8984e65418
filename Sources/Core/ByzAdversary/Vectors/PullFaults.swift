import ByzNumerics
import ByzProtocol

/// Shifts models back towards the previous step's model, by a share of the distance that the outliers filter tolerates.
/// That distance grows with the norm of a worker's gradient right after the last gather, which the server computes from
/// the momentums that it receives. If workers clip gradients, the attack is weaker. The Lipschitz filter may reject the
/// models. Running statistics stay true, since the filters ignore them.
struct Drift: Fault {
  let share: Double
  let configuration: ProtocolConfiguration
  let ignored: Set<NodeID>
  private(set) var models: [(step: Int, vector: Vector)] = []
  private(set) var momentums: [NodeID: (step: Int, vector: Vector)] = [:]
  /// The first step s after a gather, and eta_s (its learning rate) times the norm of its shortest gradient.
  private(set) var reference: (step: Int, length: Double)?

  mutating func rewrite(_ action: Action) -> [Action] {
    switch action {
    case .report(.updated(let step, let model, _, _, _)), .report(.adopted(let step, let model, _)),
      .report(.resumed(let step, let model)):
      models = models.suffix(1) + [(step, model)]
      return [action]
    case .send(.vector(.model, let step, let model), let receivers):
      return [.send(.vector(.model, step: step, drifted(model, step)), to: receivers)]
    default:
      return [action]
    }
  }

  private func drifted(_ model: Vector, _ step: Int) -> Vector {
    guard let reference, let index = models.firstIndex(where: { $0.step == step }), index > 0 else { return model }
    let own = trained(model)
    let uphill = trained(models[index - 1].vector).adding(-1, times: own)
    let length = uphill.norm
    guard length > 0 else { return model }
    let steps = OutliersFilter(configuration).steps(at: step)
    let served = own.adding(Float(share * steps * reference.length / length), times: uphill)
    return served.joined(withLast: configuration.statistics, of: model)
  }

  private func trained(_ vector: Vector) -> Vector { vector.part(configuration.trained) }

  mutating func intercept(_ event: Event) -> Interception {
    if case .received(.vector(.momentum, let step, let momentum), let worker, _) = event, momentum.isFinite,
      momentum.count == configuration.length(of: .momentum), !ignored.contains(worker)
    {
      learn(trained(momentum), of: step, from: worker)
    }
    return Interception(events: [event])
  }

  private mutating func learn(_ momentum: Vector, of step: Int, from worker: NodeID) {
    let previous = momentums[worker]
    // This momentum is late or a repetition.
    guard previous?.step ?? -1 < step else { return }
    momentums[worker] = (step, momentum)
    guard configuration.isReference(step), step == 0 || previous?.step == step - 1 else { return }
    let length =
      configuration.training.rate(at: step) * gradient(momentum, after: step == 0 ? nil : previous?.vector).norm
    reference = (step, reference.map { $0.step == step ? min($0.length, length) : length } ?? length)
  }

  /// Recovers a worker's gradient from two successive momentums. The result is approximate for Nesterov momentum.
  private func gradient(_ momentum: Vector, after previous: Vector?) -> Vector {
    guard let recursion = configuration.training.momentum, recursion.location == .worker else { return momentum }
    let beta = Float(recursion.coefficient)
    let added = previous.map { momentum.adding(-beta, times: $0) } ?? momentum
    return recursion.form == .dampened ? added.scaled(by: 1 / (1 - beta)) : added
  }
}

/// A server that sends every second worker its model times `factor`.
struct Unfair: Fault {
  let factor: Float
  let quorums: Quorums

  func rewrite(_ action: Action) -> [Action] {
    guard case .send(.vector(.model, let step, let model), let receivers) = action else { return [action] }
    let bad = Message.vector(.model, step: step, model.scaled(by: factor))
    func isDisfavoured(_ node: NodeID) -> Bool { node.role == .worker && (quorums.position(of: node) ?? 0) % 2 == 1 }
    return action.restricted { !isDisfavoured($0) } + Action.send(bad, to: receivers).restricted(to: isDisfavoured)
  }
}
