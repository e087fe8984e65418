import ByzAggregation
import ByzProtocol
import ByzSchema

/// Which changes leave a continued run with less protection than it had.
extension Topology {
  /// The fields by which privacy or the defence are weaker than in `previous`, unless `assignments` name them.
  ///
  /// - Parameter assignments: the user's arguments of `--set`. A value in a file may just be older than the run's.
  package func weakenedFields(since previous: Topology, unlessNamedIn assignments: [String]) -> [String] {
    let named = assignments.flatMap { ByzTopology.fieldPaths(namedIn: $0) }
    let isAttackable = previous.quorums.servers.byzantine + previous.quorums.workers.byzantine > 0
    let rows = privacyChanges(since: previous) + (isAttackable ? defenceChanges(since: previous) : [])
    // A default that follows the length of the run is no choice of the user.
    let fitted = continuedFields
    let weaker = rows.filter { $0.isWeaker && !fitted.contains("\($0.field)=null") }.map(\.field)
    return Set(weaker).sorted().filter { field in
      let path = field.split(separator: ".").map(String.init)
      return !named.contains { $0.starts(with: path) || $0.count > 1 && path.starts(with: $0) }
    }
  }

  private func privacyChanges(since previous: Topology) -> [(field: String, isWeaker: Bool)] {
    let added = Set(disclosures).subtracting(previous.disclosures)
    let rows = [
      ("disclose", !added.isDisjoint(with: Disclosure.measurements)),
      ("training.balance", added.contains(.classShares)),
      (equalizesWork ? "disclose" : "training.aggregation", added.contains(.exampleCount)),
      ("security", previous.exposureWarnings.isEmpty && !exposureWarnings.isEmpty),
    ]
    guard let old = previous.training.privacy else { return rows }
    guard let new = training.privacy else { return rows + [("training.privacy", true)] }
    return rows + [
      ("training.privacy.epsilon", new.epsilon ?? .infinity > old.epsilon ?? .infinity),
      ("training.privacy.noise", new.noise ?? 0 < old.noise ?? 0),
      ("training.privacy.delta", new.delta > old.delta),
      // With the same noise, larger samples and more of them spend more.
      ("training.batch", new.noise != nil && training.batch > previous.training.batch),
      ("training.steps", new.noise != nil && training.steps > previous.training.steps),
      ("training.local_steps", new.noise != nil && training.localSteps > previous.training.localSteps),
      ("training.privacy.reserve", new.noise != nil && new.reserve > old.reserve),
    ]
  }

  private func defenceChanges(since previous: Topology) -> [(field: String, isWeaker: Bool)] {
    let old = previous.training
    let servers = quorums.servers
    let workers = quorums.workers
    // Fewer members may permit only a lower bound.
    let maxServers = Quorums.maxByzantine(ofServers: servers.count, in: previous.protocolKind)
    let maxWorkers = Quorums.maxByzantine(ofWorkers: workers.count, under: previous.rule, awaitingAll: false)
    return [
      ("protocol", previous.protocolKind == .agreed && protocolKind != .agreed),
      ("servers.byzantine", servers.byzantine < min(previous.quorums.servers.byzantine, maxServers)),
      ("workers.byzantine", workers.byzantine < min(previous.quorums.workers.byzantine, maxWorkers)),
      ("quorum.servers", extraQuorum(of: .server) < previous.extraQuorum(of: .server)),
      ("quorum.workers", extraQuorum(of: .worker) < previous.extraQuorum(of: .worker)),
      ("quorum.grace_ms", settings.graceMilliseconds < previous.settings.graceMilliseconds),
      ("quorum.grace_share", settings.graceShare < previous.settings.graceShare),
      ("quorum.delta_ms", settings.deltaMilliseconds < previous.settings.deltaMilliseconds),
      // Rules have no order.
      ("training.aggregation", previous.quorums.workers.byzantine > 0 && portableRule != previous.portableRule),
      ("training.momentum", training.workerMomentum < old.workerMomentum),
      ("training.gradient_clip", training.gradientClip ?? .infinity > old.gradientClip ?? .infinity),
      ("training.cooldown_steps", training.cooldownSteps < old.cooldownSteps),
      ("training.gather_every", training.gatherEvery > old.gatherEvery),
    ]
  }

  /// How many nodes of `role` the topology awaits beyond its default.
  private func extraQuorum(of role: Role) -> Int {
    let servers = (quorums.servers.count, quorums.servers.byzantine)
    let choosesAll = quorums.group(of: role).awaitsAll && !Quorums.awaitsAllWorkers(servers: servers, in: protocolKind)
    return choosesAll ? .max : chosenQuorums.first { $0.role == role }.map { $0.quorum - $0.default } ?? 0
  }
}

extension TrainingParameters {
  /// The coefficient of the momentum at workers; 0 without one.
  fileprivate var workerMomentum: Double { momentum.map { $0.location == .worker ? $0.coefficient : 0 } ?? 0 }
}
