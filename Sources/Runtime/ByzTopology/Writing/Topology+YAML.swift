import ByzAdversary
import ByzAggregation
import ByzProtocol
import ByzSchema

extension Topology {
  /// The topology with all fields, in the documented order, and absolute paths. Reading it gives an equal topology.
  ///
  /// Default quorums are omitted, so that they follow if a resumed run has other numbers of nodes.
  package var yaml: String {
    let quorum = quorumLines + stated(ProtocolSettings.fields, of: settings)
    let faults = faults.sorted { $0.key < $1.key }.map { "\($0.key): \($0.value.yaml)" }
    var lines = ["format: \(format)", "name: \(name.yamlScalar)", "run_id: \(runID?.yamlScalar ?? "null")"]
    lines += ["seed: \(seed)"] + model.yaml
    if let initialModel { lines.append("initial_model: \(initialModel.yamlScalar)") }
    lines += section("training", trainingLines + ["aggregation: \(aggregation.yaml)"])
    lines.append("protocol: \(protocolKind)")
    lines.append("security: \(security.rawValue)")
    lines += population(.server, quorums.servers) + population(.worker, quorums.workers)
    lines += section("quorum", quorum) + section("checkpoint", stated(ProtocolSettings.checkpointFields, of: settings))
    lines += faults.isEmpty ? ["faults: {}"] : section("faults", faults)
    if launch != LaunchSettings() { lines += section("launch", LaunchSettings.fields.yaml(of: launch)) }
    lines += section("simulation", schedule.yaml)
    return lines.map { "\($0)\n" }.joined()
  }

  /// The fields of `training` that have their values, a line each.
  var trainingLines: [String] {
    let lines = stated(TrainingParameters.fields, of: training)
    guard leftToProgram.contains(.momentumCoefficient) else { return lines }
    // The coefficient follows from the number of steps, which is not known yet.
    return lines.map { $0.hasPrefix("momentum:") ? "momentum: {at: worker}" : $0 }
  }

  private func stated<Owner>(_ fields: [FieldDeclaration<Owner>], of owner: Owner) -> [String] {
    fields.filter { field in !leftToProgram.contains { $0.rawValue.hasSuffix(".\(field.key)") } }.yaml(of: owner)
  }

  /// The quorums that the topology states, a line each.
  var quorumLines: [String] {
    chosenQuorums.map { "\($0.role.rawValue)s: \($0.quorum)" } + (quorums.workers.awaitsAll ? ["workers: all"] : [])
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

  private func section(_ name: String, _ lines: [String]) -> [String] { ["\(name):"] + lines.map { "  \($0)" } }

  /// A list of nodes if any of them has a placement or their ids have gaps, else a count.
  private func population(_ role: Role, _ group: Group) -> [String] {
    let placements = group.indices.map {
      (id: NodeID(role, $0), placement: nodes[NodeID(role, $0)] ?? NodePlacement())
    }
    guard group.hasGaps || placements.contains(where: { $0.placement != NodePlacement() }) else {
      return ["\(role.rawValue)s: {count: \(group.count), byzantine: \(group.byzantine)}"]
    }
    let lines = placements.map { id, placement in
      let fields = [
        ("id", id.description), ("host", placement.host), ("address", placement.address), ("bind", placement.bind),
        ("proxy", placement.proxy),
        ("public_key", placement.publicKey?.description),
        ("data", placement.hasNoData ? NodePlacement.noData : placement.dataPath), ("bus", placement.bus),
        ("site", placement.site),
      ]
      let given =
        fields.compactMap { key, value in value.map { "\(key): \($0.yamlScalar)" } }
        + (placement.workShare.map { ["work: \($0)"] } ?? []) + placement.program.yaml
      return "  - {\(given.joined(separator: ", "))}"
    }
    return section("\(role.rawValue)s", ["byzantine: \(group.byzantine)", "nodes:"] + lines)
  }
}

extension FaultSpecification {
  /// A list if a function's path contains ` + `, which would separate faults.
  fileprivate var yaml: String {
    let texts = parts.map(\.description)
    guard texts.contains(where: { $0.contains(" + ") }) else { return description.yamlScalar }
    return "[\(texts.map(\.yamlScalar).joined(separator: ", "))]"
  }
}

extension AggregationSpecification {
  var yaml: String {
    if preAggregations.isEmpty { return rule.description.yamlScalar }
    let steps = preAggregations.map(\.description.yamlScalar).joined(separator: ", ")
    return "{rule: \(rule.description.yamlScalar), before: [\(steps)]}"
  }
}
