import ByzAggregation
import ByzText

/// The numbers of servers and workers, and their bounds.
///
/// Source: El-Mhamdi et al., "Genuinely Distributed Byzantine Machine Learning" (PODC 2020, arXiv 1905.03853), section
/// 3, for the bounds of its asynchronous protocol; RESAM (ICML 2022, arXiv 2205.12173) for a single trusted server.
package struct Quorums: Hashable, Sendable {
  package let servers: Group
  package let workers: Group

  package init(servers: Group, workers: Group) {
    self.servers = servers
    self.workers = workers
  }

  /// The quorums for given numbers of nodes.
  ///
  /// - Parameters:
  ///   - servers: n_ps and f_ps.
  ///   - workers: n_w and f_w.
  ///   - serverQuorum: q_ps; nil for n_ps - f_ps.
  ///   - workerQuorum: q_w; nil for n_w - f_w. The trusted server of an asynchronous run waits for all n_w by default.
  ///   - kind: the protocol.
  package init(
    servers: (count: Int, byzantine: Int), workers: (count: Int, byzantine: Int),
    serverQuorum: Int? = nil, workerQuorum: Int? = nil, in kind: ProtocolKind = .paper
  ) {
    let trusted = Self.awaitsAllWorkers(servers: servers, in: kind)
    self.init(
      servers: Group(count: servers.count, byzantine: servers.byzantine, quorum: serverQuorum),
      workers: Group(
        count: workers.count, byzantine: workers.byzantine,
        quorum: workerQuorum ?? (trusted ? workers.count : nil)))
  }

  /// Whether these servers wait for all workers by default.
  package static func awaitsAllWorkers(servers: (count: Int, byzantine: Int), in kind: ProtocolKind) -> Bool {
    servers.count == 1 && servers.byzantine == 0 && kind != .synchronous
  }

  /// The same quorums with `quorum.workers: all`.
  package var awaitingAllWorkers: Quorums { Quorums(servers: servers, workers: workers.awaitingAll) }

  /// Whether the run relies on one trusted server, as in the RESAM and momentum papers.
  package var hasTrustedServer: Bool { servers.count == 1 && servers.byzantine == 0 }

  /// Whether Byzantine servers can leave too few honest ones ahead for the others to catch up: q_ps < 3 f_ps + 1.
  private var canStall: Bool { servers.quorum < 3 * servers.byzantine + 1 }

  /// The largest f_ps with which servers can agree. The relays grow as n_ps^f_ps.
  package static let maxByzantineForAgreement = 2

  /// All servers, in order.
  package var serverIDs: [NodeID] { servers.indices.map(NodeID.server) }

  /// All workers, in order.
  package var workerIDs: [NodeID] { workers.indices.map(NodeID.worker) }

  /// All nodes, servers first, in order.
  package var nodeIDs: [NodeID] { serverIDs + workerIDs }

  /// How many servers' models of one step a server needs in order to adopt their median: 2 f_ps + 1, so that
  /// honest models are a majority.
  ///
  /// With n_ps <= 3 f_ps, which a synchronous run permits, there may be fewer. There, a server that has lacked its
  /// quorum for longer than Delta counts as one of the f_ps itself. It needs
  ///
  /// - n_ps - f_ps > f_ps models, so that an honest server is really ahead, and
  /// - 2 f_ps - 1 models, because at most f_ps - 1 of the others are Byzantine.
  package var adoptionQuorum: Int {
    hasServerMajority ? 2 * servers.byzantine + 1 : max(servers.count - servers.byzantine, 2 * servers.byzantine - 1)
  }

  /// Whether a server that fell behind, and so counts as one of the f_ps, can get `adoptionQuorum` models: n_ps >= 3
  /// f_ps - 1.
  package var canCatchUp: Bool { adoptionQuorum <= servers.count - servers.byzantine }

  /// Whether n_ps > 3 f_ps, so that a quorum of servers is reliable whatever the delays.
  package var hasServerMajority: Bool { servers.count > 3 * servers.byzantine }

  /// How many servers must keep their checkpoints if others join: these take the median of 2 f_ps + 1, and f_ps may be
  /// silent.
  package var minRemainingServers: Int { 3 * servers.byzantine + 1 }

  /// The nodes that `node` has links to. Workers have none among themselves.
  package func peers(of node: NodeID) -> [NodeID] {
    serverIDs.filter { $0 != node } + (node.role == .server ? workerIDs : [])
  }

  /// Whether the run has a node `id`.
  package func contains(_ id: NodeID) -> Bool { position(of: id) != nil }

  /// How many nodes of its role come before `id`; nil if the run has no such node.
  package func position(of id: NodeID) -> Int? { group(of: id.role).position(of: id.index) }

  /// The servers or the workers.
  package func group(of role: Role) -> Group { role == .server ? servers : workers }

  /// The same quorums with other ids. See ``Group/numbered(_:)``.
  package func numbered(servers serverIndices: [Int], workers workerIndices: [Int]) -> Quorums {
    Quorums(servers: servers.numbered(serverIndices), workers: workers.numbered(workerIndices))
  }

  /// The nodes of `role` in words, such as `worker-0 to worker-3, worker-6`.
  package func names(of role: Role) -> String {
    let indices = Set(group(of: role).indices)
    let firsts = indices.filter { !indices.contains($0 - 1) }.sorted().map { NodeID(role, $0) }
    let lasts = indices.filter { !indices.contains($0 + 1) }.sorted().map { NodeID(role, $0) }
    return zip(firsts, lasts).map { $0 == $1 ? "\($0)" : "\($0) to \($1)" }.joined(separator: ", ")
  }
}

extension Quorums {
  /// An inequality between the numbers of nodes that does not hold, so that the run cannot start.
  package struct Violation: Hashable, Sendable {
    /// The number that violates the inequality.
    package enum Subject: Hashable, Sendable {
      case servers, workers, serverQuorum, workerQuorum
      /// The aggregation rule needs more momentums than a quorum has.
      case rule
    }

    package let subject: Subject
    /// The inequality, the given numbers, and what is needed.
    package let sentence: String
  }

  /// The inequalities that do not hold under `rule` in the protocol `kind`.
  package func violations(under rule: some AggregationRule, in kind: ProtocolKind) -> [Violation] {
    let counts = countViolations
    guard counts.isEmpty else { return counts }
    var found = populationViolations(in: kind) + quorumViolations(in: kind)
    if kind.votes(with: servers), !found.contains(where: { $0.subject == .servers }) {
      found = agreementViolations + found
    }
    let isAboutWorkers = found.contains { $0.subject == .workers || $0.subject == .workerQuorum }
    // With too few workers, violations by the rule only repeat that.
    if isAboutWorkers { return found }
    // The rule must accept every number of momentums from the quorum to all workers.
    for count in workers.quorum...workers.count {
      let tolerance = tolerance(of: count)
      guard let condition = rule.violation(inputs: count, tolerating: tolerance) else { continue }
      let name = count == workers.quorum ? "q_w" : count == workers.count ? "n_w" : "between q_w and n_w"
      let bound = tolerance == workers.byzantine ? "f_w" : "f_w less those that are missing"
      let given = "with \(count) momentums (\(name)) of which \(tolerance) may be Byzantine (\(bound)), "
      return found + [Violation(subject: .rule, sentence: given + condition)]
    }
    return found
  }

  /// How many of `count` momentums a server assumes to be Byzantine.
  ///
  /// With at least 2 f_w + 1 momentums, that is f_w. Only a synchronous run continues with fewer. There, each of k
  /// missing workers counts as Byzantine, and f_w - k remain.
  ///
  /// - Parameters:
  ///   - count: the number of momentums.
  ///   - convicted: how many workers convicted of equivocation have no momentum among these.
  package func tolerance(of count: Int, besides convicted: Int = 0) -> Int {
    let missing = count > 2 * workers.byzantine ? 0 : workers.count - count
    return max(0, workers.byzantine - max(missing, convicted))
  }

  private var countViolations: [Violation] {
    [(Violation.Subject.servers, "servers", servers), (.workers, "workers", workers)].flatMap { subject, name, group in
      [("count", group.count, 1), ("byzantine", group.byzantine, 0)].filter { $0.1 < $0.2 }.map {
        Violation(subject: subject, sentence: "\(name).\($0.0) must be at least \($0.2), not \($0.1)")
      }
    }
  }

  private func populationViolations(in kind: ProtocolKind) -> [Violation] {
    // A trusted server is a majority of one.
    let isMajorityEnough = kind == .synchronous || hasTrustedServer
    let factor = isMajorityEnough ? 2 : 3
    let condition = kind == .synchronous ? " in a synchronous run" : hasTrustedServer ? " under a trusted server" : ""
    let furtherServers =
      hasTrustedServer ? 1 : kind.minServers(tolerating: servers.byzantine) - factor * servers.byzantine
    return [
      (Violation.Subject.servers, "ps", servers, furtherServers), (.workers, "w", workers, 1),
    ].compactMap { subject, index, group, more in
      let needed = factor * group.byzantine + more
      if group.count >= needed { return nil }
      let sentence =
        "n_\(index) >= \(factor) f_\(index) + \(more) does not hold: \(group.count) \(subject) of which "
        + "\(group.byzantine) may be Byzantine need at least \(needed) \(subject)"
      return Violation(subject: subject, sentence: sentence + condition)
    }
  }

  private func quorumViolations(in kind: ProtocolKind) -> [Violation] {
    if kind == .synchronous { return synchronousQuorumViolations }
    func violation(
      _ subject: Violation.Subject, _ inequality: String, _ quorum: Int, of name: String, from low: Int, to high: Int
    ) -> [Violation] {
      // With too few nodes, no quorum fits, and `populationViolations` says so.
      guard low <= high, !(low...high).contains(quorum) else { return [] }
      let sentence =
        "\(inequality) does not hold: a quorum of \(quorum) \(name) must be between \(low) and \(high)"
      let mayMeanAll = subject == .workerQuorum && quorum == workers.count
      return [Violation(subject: subject, sentence: sentence + (mayMeanAll ? "; to wait for all, write all" : ""))]
    }
    let mayNeedAll = hasTrustedServer || workers.awaitsAll
    let ofWorkers = violation(
      .workerQuorum, "2 f_w + 1 <= q_w <= \(mayNeedAll ? "n_w" : "n_w - f_w")", workers.quorum, of: "workers",
      from: 2 * workers.byzantine + 1, to: workers.count - (mayNeedAll ? 0 : workers.byzantine))
    // Servers that vote have no choice of their quorum, as `agreementViolations` says.
    if kind.votes(with: servers) { return ofWorkers }
    return violation(
      .serverQuorum, "2 f_ps + 2 <= q_ps <= n_ps - f_ps", servers.quorum, of: "servers",
      from: hasTrustedServer ? 1 : 2 * servers.byzantine + 2, to: servers.count - servers.byzantine) + ofWorkers
  }

  private var agreementViolations: [Violation] {
    let alternative = "or set protocol: paper, in which a Byzantine server can do far more harm"
    if servers.byzantine > Self.maxByzantineForAgreement {
      let sentence =
        "the agreed protocol tolerates at most \(Self.maxByzantineForAgreement) Byzantine servers, not "
        + "\(servers.byzantine), since its votes would take too many messages; lower servers.byzantine, \(alternative)"
      return [Violation(subject: .servers, sentence: sentence)]
    }
    let needed = servers.count - servers.byzantine
    if servers.quorum == needed { return [] }
    let sentence = "the agreed protocol needs q_ps = n_ps - f_ps = \(needed); remove this field, \(alternative)"
    return [Violation(subject: .serverQuorum, sentence: sentence)]
  }

  /// A synchronous run waits for all nodes, and continues with n - f after Delta.
  private var synchronousQuorumViolations: [Violation] {
    [
      (Violation.Subject.serverQuorum, "q_ps = n_ps - f_ps", servers),
      (.workerQuorum, "q_w = n_w - f_w", workers),
    ].compactMap { subject, equation, group in
      guard group.quorum != group.count - group.byzantine, group.count > 2 * group.byzantine else { return nil }
      return Violation(
        subject: subject,
        sentence:
          "\(equation) = \(group.count - group.byzantine) does not hold: a synchronous run has no other quorum; "
          + "remove this field")
    }
  }

  private func unprovenRemark(_ rule: some AggregationRule) -> String? {
    guard rule.violation(inputs: workers.quorum, tolerating: workers.byzantine) == nil else { return nil }
    let proven = rule.guarantee(inputs: workers.quorum, tolerating: workers.byzantine, dimension: 1)
    return proven.lambda == nil ? proven.remark : nil
  }

  /// Warnings about what remains unprotected in a run that can start, one sentence each.
  package func warnings(under rule: some AggregationRule, _ settings: ProtocolSettings) -> [String] {
    let kind = settings.kind
    var found: [String] = []
    if hasTrustedServer {
      found.append(
        "one server with f_ps = 0 is a trusted server: if it fails or is Byzantine, the run is lost"
          + (workers.quorum > workers.count - workers.byzantine
            ? "; it waits for \(workers.quorum) of \(workers.count) workers, so silent ones can stall it" : ""))
    } else if canStall, kind != .agreed {
      found.append(
        "q_ps = \(servers.quorum) is below 3 f_ps + 1 = \(3 * servers.byzantine + 1): if honest servers fall "
          + "behind\(kind == .synchronous ? " by more than Delta" : "") and Byzantine ones then stop sending, the run "
          + "can stall for good\(servers.count > 3 * servers.byzantine ? " (the model stays safe)" : "")"
          + (kind == .synchronous && hasServerMajority
            ? "; attackers can cause that even on a timely network, but not with \(4 * servers.byzantine + 1) servers"
            : "")
          + (kind == .paper ? "; the default quorum of \(4 * servers.byzantine + 1) servers prevents that" : ""))
    }
    if 2 * workers.quorum <= workers.count {
      found.append(
        "quorum.workers: \(workers.quorum) is not client sampling: all \(workers.count) workers compute in each step, "
          + "and servers use all that arrive in time, at least the fastest \(workers.quorum)")
    }
    if kind == .synchronous { found += synchronyWarnings(settings) }
    if rule is Average {
      found.append("aggregation average tolerates no Byzantine worker: a single one decides the outcome")
    } else if rule.isWeighted {
      found.append(
        "aggregation fedavg tolerates no Byzantine worker: any site with a worker controls the model; without "
          + "training.privacy, all servers see each worker's weight, usually its number of examples")
    } else if isPlainAverage(rule) {
      found.append(
        "aggregation \(rule.specification) is a plain average, since workers.byzantine is 0: a single worker can "
          + "decide the outcome; set it to the number of workers that may attack")
    } else if let remark = unprovenRemark(rule) {
      found.append("no guarantee is proven for aggregation \(rule.specification): \(remark)")
    }
    return found
  }

  /// Whether `rule` averages several workers. A kappa of 0 permits no distance from the mean of the inputs.
  private func isPlainAverage(_ rule: some AggregationRule) -> Bool {
    workers.byzantine == 0 && workers.count > 1 && rule.violation(inputs: workers.count, tolerating: 0) == nil
      && rule.guarantee(inputs: workers.count, tolerating: 0, dimension: 1).kappa == 0
  }

  private func synchronyWarnings(_ settings: ProtocolSettings) -> [String] {
    let bound = "Delta = \(settings.deltaMilliseconds) ms (quorum.delta_ms)"
    let lost = canCatchUp ? "" : "; a server that resumes alone cannot catch up while f_ps are silent"
    let restarts = "; if more nodes restart than may fail, the run needs \(executableName) resume"
    let collusion = "; a server that colludes with workers can ruin the model even without delays"
    return [
      ("w", "worker", workers, "the aggregate"),
      ("ps", "server", servers, "the result of a gather" + collusion + lost + restarts),
    ].compactMap { index, role, group, result in
      let needed = 3 * group.byzantine + 1
      if group.count >= needed { return nil }
      return
        "n_\(index) = \(group.count) is below 3 f_\(index) + 1 = \(needed): safety depends on \(bound): if an honest "
        + "\(role) is later, it counts as Byzantine, and Byzantine ones can then determine \(result)"
    }
  }
}
