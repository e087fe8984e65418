import ByzNumerics

extension FaultSetting {
  /// Computes the direction of a step's attack from the honest momentums.
  typealias Direction = @Sendable (Knowledge, Moments, inout AttackState) -> Vector

  /// The attack that sends the result of `forge`, which sees only the trained part of each vector.
  ///
  /// - Parameter usesOwnData: whether `forge` reads `Knowledge.own`.
  func informed(usingOwnData usesOwnData: Bool = false, _ forge: @escaping InformedAttack.Forge) -> InformedAttack {
    let arriving = max(1, faultPlan.honestWorkers(in: configuration.quorums).count - integer("absent"))
    let count = faultPlan.neededMomentums(in: configuration.quorums).map {
      min(optional("known").map { Int($0) } ?? $0, arriving)
    }
    // In the simulator, attackers know all momentums, and need no gradients of their own, unless they become honest
    // later or filter pulled models.
    let isNeeded = usesOwnData || optional("until") != nil || configuration.training.mode.pull != nil
    let isSure = if case .omniscience = faultPlan.channel { count != nil && !isNeeded } else { false }
    let statistics = configuration.statistics
    var attack = InformedAttack(
      need: count.map { .any($0) }, zeroGradient: isSure ? faultPlan.forgeries.zeros(configuration.dimension) : nil,
      batches: integer("batches"), node: node, configuration: configuration,
      forge: faultPlan.forgeries.caching("\(specification)") { knowledge, state in
        // Aggregation rules do not see the model's running statistics, so they are copied from an honest worker.
        forge(knowledge.droppingLast(statistics), &state).map {
          $0.joined(withLast: statistics, of: knowledge.samples[0])
        }
      })
    attack.poison = specification.poison
    return attack
  }

  /// The attack that sends a function of the honest momentums.
  func forging(_ forge: @escaping @Sendable (_ samples: [Vector]) -> Vector) -> InformedAttack {
    informed { knowledge, _ in [forge(knowledge.samples)] }
  }

  var search: DirectionSearch {
    DirectionSearch(
      for: specification.name, by: node, absent: integer("absent"), in: configuration, faultPlan: faultPlan)
  }

  /// The attack that sends the strongest vector in a `direction`. A step moves the model against it.
  ///
  /// - Parameters:
  ///   - period: every so many steps, it sends the far vector without a search; 0 for never. The search sees only one
  ///     step, but the far vector also moves the rule's memory, which pays in later ones.
  ///   - censors: whether it sends the vector of `Censoring` instead of the far one.
  ///   - lead: that of `DirectionSearch.censoring`.
  func searching(
    usingOwnData usesOwnData: Bool = false, farEvery period: Int = 0, censors: Bool = false, lead: Float? = nil,
    along direction: @escaping Direction
  ) -> InformedAttack {
    let search = search
    return informed(usingOwnData: usesOwnData) { knowledge, state in
      let moments = LittleIsEnough.moments(of: knowledge.samples)
      let direction = direction(knowledge, moments, &state)
      let forgery =
        if period == 0 || knowledge.step % period != 0 {
          search.forgery(along: direction, knowing: knowledge, moments, memory: state.memory)
        } else if censors {
          search.censoring(along: direction, lead: lead, knowing: knowledge, moments, memory: state.memory)
        } else {
          DirectionSearch.farVector(along: direction, moments)
        }
      search.predict(&state.memory, after: forgery, knowing: knowledge, moments)
      state.last = knowledge.model.map { ($0, forgery) }
      return [forgery]
    }
  }
}
