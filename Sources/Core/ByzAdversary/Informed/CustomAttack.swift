import ByzAggregation
import ByzNumerics
import ByzProtocol

/// An attack that is a user's Python function.
struct CustomAttack: Sendable {
  private let setting: FaultSetting
  private let function: CustomFunction?

  init(_ setting: FaultSetting) {
    self.setting = setting
    function = CustomFunction(setting.specification).map {
      $0.without(FaultCatalogue.custom.ownParameters(in: $0.parameters).keys)
    }
  }

  var fault: any Fault {
    if setting.node.role == .server { return OnServer(attack: self) }
    let search = setting.search
    if setting.specification.searches {
      return setting.searching(usingOwnData: true) { observed, _, state in
        result(knowing: observed, deviations: deviations(in: state, of: search.senders(knowing: observed)))
      }
    }
    let receivers: [NodeID?] = equivocates ? setting.configuration.quorums.serverIDs : [nil]
    return setting.informed(usingOwnData: true) { observed, state in
      let deviations = deviations(in: state, of: search.senders(knowing: observed))
      let forgeries = receivers.map { result(knowing: observed, deviations: deviations, for: $0) }
      // Predicting the memory runs the rule. If that is a user's code, only attackers that search may call it.
      if setting.configuration.hasCustomRule { return forgeries }
      let moments = LittleIsEnough.moments(of: observed.samples)
      search.predict(&state.memories[0], after: [forgeries[0]], among: search.others(knowing: observed, moments))
      return forgeries
    }
  }

  private var equivocates: Bool { setting.integer("equivocate") == 1 }

  private func deviations(in state: AttackState, of senders: [NodeID]) -> [Vector] {
    state.memories[0].lastingDeviations(of: senders.map(\.index)) ?? []
  }

  private func result(knowing observed: StepObservation, deviations: [Vector] = [], for receiver: NodeID? = nil)
    -> Vector
  {
    guard let function, let call = setting.faultPlan.call else { return Forgery.mean(of: observed.samples) }
    let configuration = setting.configuration
    let group = setting.node.role == .server ? configuration.quorums.servers : configuration.quorums.workers
    var facts = CustomFunction.Facts(
      n: group.count, f: group.byzantine, seed: configuration.aggregationContext(at: observed.step).seed,
      step: configuration.facts(of: observed.step, model: observed.model))
    facts.attack = CustomFunction.AttackFacts(
      rule: configuration.rule.specification.description, receiver: receiver?.description, own: observed.own,
      deviations: deviations)
    return call(function, observed.samples, facts)
  }

  /// Replaces the trained part of each model that a server sends.
  private struct OnServer: Fault {
    let attack: CustomAttack

    func rewrite(_ action: Action) -> [Action] {
      guard case .send(.vector(let kind, let step, let vector), let receivers) = action else { return [action] }
      let rest = attack.setting.configuration.length(of: kind) - attack.setting.configuration.trained.count
      let model = vector.dropLast(rest)
      let groups = attack.equivocates ? receivers.map { [$0] } : [receivers]
      return groups.map { group in
        let forged = attack.result(
          knowing: StepObservation(step: step, samples: [model], model: model), for: attack.equivocates ? group[0] : nil
        )
        return .send(.vector(kind, step: step, forged.joined(withLast: rest, of: vector)), to: group)
      }
    }
  }
}
