import ByzAggregation
import ByzProtocol
import ByzSchema
import ByzText

extension FieldDeclaration<Topology> {
  /// The sections `servers` and `workers`. Reading them gives the topology its `nodes`.
  static func population(_ role: Role) -> Self {
    let name = role.rawValue
    let form = Population.form(of: role)
    let meaning =
      role == .server
      ? "Each server keeps a copy of the model. To tolerate f servers, you need at least 3f + 1 by default."
      : "Workers hold the training data. To tolerate f workers, you need at least 3f + 1 by default."
    return Self(
      "\(name)s", meaning, schema: form.schema, hasFixedDefault: false,
      yaml: { form.yaml(Population(of: role, in: $0)) },
      read: { field, topology in
        let nodes = form.read(field)?.members(of: role) ?? []
        topology.nodes = topology.nodes.filter { $0.key.role != role }.merging(nodes.map { ($0.id, $0.placement) }) {
          $1
        }
      }
    ).inDigest { topology, _ in
      let group = topology.quorums.group(of: role)
      let ids = group.hasGaps ? " ids \(group.indices.map(String.init).joined(separator: " "))" : ""
      return ["\(name)s \(group.count) \(group.byzantine) \(group.awaitsAll ? "all" : "\(group.quorum)")\(ids)"]
    }
  }

  static var quorum: Self {
    section(
      "quorum",
      "A node cannot wait for all others, since some may never answer. It needs only a *quorum* of them, and "
        + "then waits a *grace period* for the rest. You will rarely set these fields. "
        + "Below, n is the number of nodes of a role, and f of them may be Byzantine.",
      quorums + ProtocolSettings.fields.within(\.settings), lines: { $1.stated($0) }
    ).inDigest { $1 + ($0.agreesOnInputs ? ["delta ms \($0.settings.deltaMilliseconds)"] : []) }
  }

  /// These only check their values, since `Topology.setQuorums` needs all other fields, too. Defaults are omitted, so
  /// that they follow if a resumed run has other numbers of nodes. The lines of the two roles cover them in the digest.
  static let quorums: [Self] = [
    Self(
      "servers", scope: .shared,
      "The number of servers whose models a node needs before it continues (q_ps). Default: n - f.",
      schema: .integer(in: Population.counts), yaml: { $0.chosenQuorum(of: .server) }, digest: { _ in nil },
      read: { field, _ in _ = field.integer(in: Population.counts) }),
    Self(
      "workers", scope: .shared,
      "The number of workers whose momentums a server needs for a step (q_w). Default: n - f. A single trusted "
        + "server waits for all workers. With `all`, [no step leaves out a worker]"
        + "(../protocol.md#waiting-for-all-workers), and one that is silent stops the run.",
      schema: .either(.integer(in: Population.counts), .choice(of: ["all"])), hasFixedDefault: false,
      yaml: { $0.quorums.workers.awaitsAll ? "all" : $0.chosenQuorum(of: .worker) }, digest: { _ in nil },
      read: { field, _ in
        guard let word = field.value?.text, Field.integer(word) == nil else {
          return _ = field.integer(in: Population.counts)
        }
        if word.lowercased() != "all" { field.report("must be a number or all, not '\(word.shown())'") }
      }),
  ]
}

extension Topology {
  /// The quorums that the topology states, a line each.
  var quorumLines: [String] { FieldDeclaration.quorums.yaml(of: self) }

  fileprivate func chosenQuorum(of role: Role) -> String? {
    chosenQuorums.first { $0.role == role }?.quorum.description
  }

  /// The quorums that are given as numbers, and differ from their default.
  package var chosenQuorums: [(role: Role, quorum: Int, default: Int)] {
    let servers = quorums.servers
    let workers = quorums.workers
    let derived = Quorums(
      servers: (servers.count, servers.byzantine), workers: (workers.count, workers.byzantine), in: protocolKind)
    return [Role.server, .worker].filter { !quorums.group(of: $0).awaitsAll }
      .map { (role: $0, quorum: quorums.group(of: $0).quorum, default: derived.group(of: $0).quorum) }
      .filter { $0.quorum != $0.default }
  }

  /// Sets `quorums` from `nodes`, and from the valid fields of `root`. The rule decides an omitted `workers.byzantine`.
  mutating func setQuorums(from root: Field) {
    func number(_ section: String, _ key: String) -> Int? { root[section][key].value?.text.flatMap(Field.integer) }
    let servers = nodes.keys.filter { $0.role == .server }.map(\.index).sorted()
    let workers = nodes.keys.filter { $0.role == .worker }.map(\.index).sorted()
    let isAll = root["quorum"]["workers"].value != nil && number("quorum", "workers") == nil
    let byzantine = number("servers", "byzantine") ?? Quorums.maxByzantine(ofServers: servers.count, in: protocolKind)
    let awaitsAll = isAll || Quorums.awaitsAllWorkers(servers: (servers.count, byzantine), in: protocolKind)
    let byzantineWorkers =
      number("workers", "byzantine")
      ?? Quorums.maxByzantine(ofWorkers: workers.count, under: rule, awaitingAll: awaitsAll)
    quorums = Quorums(
      servers: (servers.count, byzantine), workers: (workers.count, byzantineWorkers),
      serverQuorum: number("quorum", "servers"), workerQuorum: number("quorum", "workers"), in: protocolKind
    ).numbered(servers: servers, workers: workers)
    if isAll { quorums = quorums.awaitingAllWorkers }
  }

  /// Reports violated inequalities, each at the field that it is about.
  func checkQuorums(citing root: Field) {
    for violation in quorums.violations(under: rule, in: protocolKind) {
      let role: Role = [.servers, .serverQuorum].contains(violation.subject) ? .server : .worker
      let section = root["\(role.rawValue)s"]
      let bound = section["byzantine"]
      let cited =
        switch violation.subject {
        case .servers, .workers:
          bound.origin.isOption && bound.value != nil
            ? bound : section[section["nodes"].value == nil ? "count" : "nodes"]
        case .serverQuorum, .workerQuorum: root["quorum"][section.path]
        case .rule: root["training"]["aggregation"]
        }
      // A stated quorum may not fit the default.
      let byzantine = quorums.group(of: role).byzantine
      let isDefault = byzantine > 0 && bound.value == nil
      let cause = isDefault ? " (\(bound.path) is \(byzantine) unless you state another number)" : ""
      cited.reportViolation(violation.sentence + cause)
    }
  }
}
