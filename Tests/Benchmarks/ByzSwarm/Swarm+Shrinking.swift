import ByzHistory
import ByzAdversary
import ByzProtocol
import ByzSimulation
import ByzText
import ByzTopology

extension Swarm {
  /// Reduces a scenario, while the same invariant fails: fewer steps, nodes, faults and disturbances.
  ///
  /// This is a greedy search. A reduced scenario draws other delays, so a few seeds are tried for each.
  ///
  /// - Parameters:
  ///   - limit: the maximum number of runs.
  ///   - shouldContinue: returns whether to continue the search.
  package static func shrink(
    _ finding: Finding, hooks: Simulation.Hooks = .identity, limit: Int = 1500, shouldContinue: () -> Bool = { true }
  ) -> Finding {
    var smallest = finding
    var runs = 0
    var candidates = smallest.topology.reductions[...]
    while runs < limit, let candidate = candidates.popFirst() {
      if let smaller = find(finding, in: candidate, hooks: hooks, runs: &runs) {
        smallest = smaller
        candidates = smaller.topology.reductions[...]
      } else if !shouldContinue() {
        break
      }
    }
    return smallest
  }

  private static let seedsPerCandidate: UInt64 = 6

  private static func find(
    _ finding: Finding, in topology: Topology, hooks: Simulation.Hooks, runs: inout Int
  ) -> Finding? {
    for seed in topology.seed..<topology.seed + seedsPerCandidate {
      runs += 1
      let candidate = topology.with { $0.seed = seed }.trimmed
      let violations = run(candidate, hooks: hooks, endsAtViolation: true).violations
      guard violations.first?.invariant == finding.violations.first?.invariant else { continue }
      let found = Finding(seed: finding.seed, topology: candidate, violations: violations)
      if found.isKnownStall == finding.isKnownStall { return found }
    }
    return nil
  }
}

extension Topology {
  /// Slightly smaller scenarios. Those that save most time come first.
  fileprivate var reductions: [Topology] {
    let calmer = schedule.reductions.map { schedule in with { $0.schedule = schedule } }
    let moreHonest = faults.keys.sorted().map { node in with { $0.faults[node] = nil } }
    return shorter + calmer + moreHonest + withFewerFailures + smaller
  }

  /// One failure fewer at a node that has several faults.
  private var withFewerFailures: [Topology] {
    var found: [Topology] = []
    for node in faults.keys.sorted() {
      guard let parts = faults[node]?.parts, parts.count > 1 else { continue }
      for index in parts.indices where InjectedFailure(parts[index]) != nil {
        var rest = parts
        rest.remove(at: index)
        found.append(with { $0.faults[node] = FaultSpecification(rest) })
      }
    }
    return found
  }

  private var shorter: [Topology] {
    let steps = training.steps
    let fewer = Set([steps / 4, steps / 2, steps * 3 / 4, steps - 1]).filter { $0 > 0 && $0 < steps }
    return fewer.sorted().map { steps in with { $0.training.steps = steps } }
  }

  /// One node fewer, and one Byzantine node fewer if the bounds require it.
  private var smaller: [Topology] {
    let servers = quorums.servers
    let workers = quorums.workers
    let candidates =
      servers.smaller.map { Quorums(servers: $0, workers: workers) }
      + workers.smaller.map { Quorums(servers: servers, workers: workers.awaitsAll ? $0.awaitingAll : $0) }
    return candidates.filter { $0.violations(under: rule, in: protocolKind).isEmpty }
      .map { quorums in with { $0.quorums = quorums } }
  }

  /// Without references to missing nodes, faults beyond the last step, or more faulty nodes than are declared.
  fileprivate var trimmed: Topology {
    var copy = self
    copy.training.evaluateEvery = training.steps
    copy.nodes = nodes.filter { quorums.contains($0.key) }
    copy.schedule = schedule.among(quorums)
    copy.faults = faults.filter { quorums.contains($0.key) }.mapValues { $0.beginning(by: training.steps) }
    for (role, group) in [(Role.server, quorums.servers), (.worker, quorums.workers)] {
      let faulty = copy.faults.keys.filter { $0.role == role && countsAsFaulty($0) }.sorted()
      for node in faulty.dropFirst(group.byzantine) { copy.faults[node] = nil }
    }
    return copy
  }
}

extension FaultSpecification {
  /// With each part that would begin after `lastStep` moved to that step.
  fileprivate func beginning(by lastStep: Int) -> FaultSpecification {
    let moved = parts.map { part -> Specification in
      var parameters = part.parameters
      for name in ["step", "from"] { parameters[name] = part.parameters[name].map { min($0, Double(lastStep)) } }
      return Specification(name: part.name, parameters: parameters)
    }
    return FaultSpecification(moved)
  }
}

extension Group {
  fileprivate var smaller: [Group] {
    [
      Group(count: count - 1, byzantine: byzantine, quorum: min(quorum, count - 1 - byzantine)),
      Group(count: count - 1, byzantine: byzantine, quorum: quorum - 1),
      Group(count: count - 1, byzantine: byzantine - 1, quorum: quorum),
      Group(count: count - 1, byzantine: byzantine - 1, quorum: quorum - 1),
      Group(count: count, byzantine: byzantine - 1, quorum: quorum),
    ].filter { $0.count > 0 && $0.byzantine >= 0 }.map { $0.numbered(indices.prefix($0.count)) }
  }
}

extension Schedule {
  fileprivate var reductions: [Schedule] {
    var found: [Schedule] = []
    func reduce(_ isThere: Bool, _ change: (inout Schedule) -> Void) {
      guard isThere else { return }
      var reduced = self
      change(&reduced)
      found.append(reduced)
    }
    reduce(late != nil) { $0.late = nil }
    reduce(loss != nil) { $0.loss = nil }
    reduce(bandwidth != nil) { $0.bandwidth = nil }
    for node in slow.keys.sorted() { reduce(true) { $0.slow[node] = nil } }
    reduce(!slowLinks.isEmpty) { $0.slowLinks = [] }
    for index in cuts.indices { reduce(true) { $0.cuts.remove(at: index) } }
    for index in restarts.indices { reduce(true) { $0.restarts.remove(at: index) } }
    for index in outages.indices { reduce(true) { $0.outages.remove(at: index) } }
    reduce(!workerGradients.isEmpty) { $0.workerGradients = [:] }
    reduce(!leaves.isEmpty) { $0.leaves = [:] }
    for server in fullDisks.keys.sorted() { reduce(true) { $0.fullDisks[server] = nil } }
    reduce(adversary != nil) { $0.adversary = nil }
    if let adversary {
      reduce(adversary.silence != nil) { $0.adversary?.silence = nil }
      reduce(adversary.delays != .none) {
        $0.adversary = NetworkAdversary(delays: .none, hold: 0, silence: adversary.silence)
      }
    }
    for (index, cut) in cuts.enumerated() where cut.nodes.count > 1 {
      for node in cut.nodes.sorted() { reduce(true) { $0.cuts[index].nodes.remove(node) } }
    }
    return found
  }

  fileprivate func among(_ quorums: Quorums) -> Schedule {
    var schedule = self
    schedule.slow = slow.filter { quorums.contains($0.key) }
    schedule.slowLinks = slowLinks.map {
      SlowLinks(from: $0.senders.filter(quorums.contains), to: $0.receivers.filter(quorums.contains), delay: $0.delay)
    }.filter { !$0.isEmpty }
    schedule.restarts = restarts.filter { quorums.contains($0.node) }
    schedule.workerGradients = workerGradients.filter { quorums.contains($0.key) }
    for index in outages.indices { schedule.outages[index].joining = outages[index].joining.filter(quorums.contains) }
    schedule.fullDisks = fullDisks.filter { quorums.contains($0.key) }
    schedule.leaves = leaves.filter { quorums.contains($0.key) }
    for index in cuts.indices { schedule.cuts[index].nodes = cuts[index].nodes.filter(quorums.contains) }
    schedule.cuts.removeAll { $0.nodes.isEmpty || $0.nodes.count == quorums.nodeIDs.count }
    return schedule
  }
}
