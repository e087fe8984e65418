import ByzAggregation
import ByzNumerics
import ByzProtocol

extension FaultSetting {
  /// Computes the direction of a step's attack from the honest momentums.
  typealias Direction = @Sendable (StepObservation, Moments, inout AttackState) -> Vector

  /// Adapts the attackers' forgeries to each server. The result is indexed by server and then by attacker, or has a
  /// single row if all servers get the same.
  typealias Split = @Sendable (_ forgeries: [Vector], _ step: Int, Moments) -> [[Vector]]

  var layers: [HiddenLayer] { HiddenLayer.all(in: configuration.tensors) }

  var lastMatrix: LastMatrix? { LastMatrix(in: configuration.tensors) }

  /// The step for the parameter `name`, which is a share of the run's steps; nil if it has no value.
  func step(_ name: String) -> Int? { optional(name).map(step(atShare:)) }

  func step(atShare share: Double) -> Int { Int((share * Double(configuration.training.steps)).rounded(.up)) }

  /// The attack that sends the result of `forge`, which sees only the trained part of each vector.
  ///
  /// - Parameters:
  ///   - usesOwnData: whether `forge` reads `StepObservation.own`.
  ///   - rank: the node's index among the attackers, and their number. `forge` returns groups of `count` vectors, and
  ///     the node sends the vector at `index` of each group.
  func informed(
    usingOwnData usesOwnData: Bool = false, rank: (index: Int, count: Int) = (0, 1),
    _ forge: @escaping InformedAttack.Forge
  ) -> InformedAttack {
    let arriving = max(1, faultPlan.honestWorkers(in: configuration.quorums).count - integer("absent"))
    let count = faultPlan.neededMomentums(in: configuration.quorums).map {
      min(optional("known").map { Int($0) } ?? $0, arriving)
    }
    // In the simulator, attackers know all momentums, and need no gradients of their own, unless they become honest
    // later or filter pulled models.
    let isNeeded = usesOwnData || optional("until") != nil || configuration.isSynchronous
    let skipsGradients = if case .omniscience = faultPlan.channel { count != nil && !isNeeded } else { false }
    let statistics = configuration.statistics
    let shared = faultPlan.forgeries.caching("\(specification)") { observed, state in
      // Aggregation rules do not see the model's running statistics, so they are copied from an honest worker.
      forge(observed.droppingLast(statistics), &state).map {
        $0.joined(withLast: statistics, of: observed.samples[0])
      }
    }
    var attack = InformedAttack(
      need: count.map { .any($0) },
      zeroGradient: skipsGradients && !configuration.isWeighted
        ? faultPlan.forgeries.zeros(configuration.dimension) : nil,
      batches: integer("batches"), node: node, configuration: configuration
    ) { observed, state in
      let forgeries = shared(observed, &state)
      return stride(from: rank.index, to: forgeries.count, by: rank.count).map { forgeries[$0] }
    }
    attack.poison = specification.poison
    return attack
  }

  /// The attack that sends a function of the honest momentums.
  func forging(_ forge: @escaping @Sendable (_ samples: [Vector]) -> Vector) -> InformedAttack {
    informed { observed, _ in [forge(observed.samples)] }
  }

  var search: DirectionSearch {
    DirectionSearch(
      for: specification.name, by: node, absent: integer("absent"), in: configuration, faultPlan: faultPlan)
  }

  /// The attack that sends the strongest vector in a `direction`. A step moves the model against it.
  ///
  /// - Parameters:
  ///   - period: the number of steps from one outlier (`DirectionSearch.farVector`) to the next; 0 to send none.
  ///   - greedyStart: the step from which it maximizes the damage of each single step, without a disguise, and without
  ///     dividing the coordinates among the servers.
  ///   - goal: `Disguise.goal`.
  ///   - split: changes the result of the search for each server. The predicted memory does not include that.
  func searching(
    usingOwnData usesOwnData: Bool = false, outlierEvery period: Int = 0, greedyFrom greedyStart: Int = .max,
    goal: Double? = nil,
    splitting split: Split? = nil, along direction: @escaping Direction
  ) -> InformedAttack {
    let search = search
    let tactics = StandingTactics(self)
    let disguise = Disguise.Kind(rawValue: number("disguise")) ?? .off
    let servers = optional("equivocate") == 1 ? configuration.quorums.servers.count : 1
    let attackers = search.attackers
    let tries = configuration.isQuantized ? Int(optional("rounding") ?? 0) : 0
    let rank = (index: attackers.firstIndex(of: node) ?? 0, count: attackers.count)
    /// For each of `memories`, a vector for each attacker.
    @Sendable func forgeries(along direction: Vector, among others: DirectionSearch.Others, _ memories: [RuleMemory])
      -> [[Vector]]
    {
      let step = others.observed.step
      func copies(_ vector: Vector) -> [Vector] { Array(repeating: vector, count: rank.count) }
      let isFar = period > 0 && step % period == 0
      if step >= greedyStart, !isFar {
        return search.forgeries(along: direction, among: others, memories: memories).map(copies)
      }
      return memories.enumerated().map { server, memory in
        let part = step < greedyStart ? direction.share(of: server, among: servers, run: rank.count) : direction
        if isFar { return copies(DirectionSearch.farVector(along: part, others.moments)) }
        let disguised = search.disguised(along: part, as: disguise, goal: goal, among: others, memory: memory)
        return disguised ?? copies(search.forgeries(along: part, among: others, memories: [memory])[0])
      }
    }
    var attack = informed(usingOwnData: usesOwnData, rank: rank) { observed, state in
      let moments = LittleIsEnough.moments(of: observed.samples)
      let direction = direction(observed, moments, &state)
      let others = search.others(knowing: observed, moments)
      state.memories += Array(repeating: RuleMemory(), count: servers - state.memories.count)
      var all = forgeries(along: direction, among: others, state.memories).map {
        tactics.applied(to: $0, among: others, after: state.tactics)
      }
      for server in 0..<servers where tries > 0 {
        all[server] = search.steeringRounding(
          of: all[server], tries: tries, along: direction, among: others, memory: state.memories[server])
      }
      for server in 0..<servers {
        let sent = tactics.isAbsent(at: observed.step) ? [] : all[server]
        let prediction = search.predict(&state.memories[server], after: sent, among: others)
        if server == 0 { tactics.note(prediction, among: others, in: &state.tactics) }
      }
      state.last = observed.model.map { ($0, all[0][0]) }
      return Array((split?(all[0], observed.step, moments) ?? all).joined())
    }
    attack.omittedServers = { [all = configuration.quorums.serverIDs] in tactics.isAbsent(at: $0) ? all : [] }
    return attack
  }
}
