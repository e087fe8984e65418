import ByzTopology
import ByzProtocol
import ByzRecord

/// Nodes that differ from the others, according to the median of other nodes' observations.
struct Outliers {
  /// The median distance of each server's models from the median of all models, divided by that median's norm; nil if
  /// no model was seen.
  private let servers: [(name: String, distance: Double?)]
  let outlyingWorkers: [UnderusedWorkers.Finding]
  /// Workers from which nothing arrived in time, except `outlyingWorkers`.
  private let silentWorkers: [String]
  private let hasBegun: Bool
  private let topology: Topology
  /// The nodes whose injected faults have forged vectors.
  private let attackers: [NodeID]

  init(_ run: RunHistory) {
    topology = run.topology
    attackers = run.topology.faults.filter { $0.value.forgesVectors(by: run.step) }.map(\.key)
    let findings = UnderusedWorkers(run).findings
    outlyingWorkers = findings
    let shares = run.momentumShares
    hasBegun = shares.contains { $0 != nil }
    silentWorkers = zip(run.topology.quorums.workerIDs, shares).filter { worker, share in
      share?.arrived == 0 && !findings.contains { $0.worker == worker }
    }.map { "\($0.0)" }
    servers = run.topology.quorums.serverIDs.enumerated().map { position, server in
      let joinedAt = run.nodes[server]?.joinedAt ?? 0
      let distances = run.honestWorkers.compactMap { worker in
        let own = worker.history.distances.values.filter { $0.key >= joinedAt }
        // Untrusted numbers may be infinite or NaN.
        return median(of: own.values.map { Double($0[position]) }.filter(\.isFinite))
      }
      return ("\(server)", median(of: distances))
    }
  }

  /// Outliers are further away than this: ten times the median server's distance, and at least a hundredth of the
  /// model's norm.
  private var farthest: Double { max(10 * (median(of: servers.compactMap(\.distance)) ?? 0), 0.01) }

  var outlyingServers: [(name: String, distance: Double?)] { servers.filter { ($0.distance ?? 0) > farthest } }

  var sentences: [String] {
    guard hasBegun else { return [] }
    let usual = servers.compactMap(\.distance).filter { $0 <= farthest }.max() ?? 0
    let others = usual > 0 ? "differ by at most \(multipleText(usual)) it" : "do not differ from it"
    var sentences = outlyingServers.map {
      "\($0.name) sent models far from the others: they differ from the median model by "
        + "\(multipleText($0.distance ?? 0)) its norm. The other servers' models typically \(others)."
    }
    sentences += outlyingWorkers.map { "\($0.sentence)." }
    let silent = servers.filter { $0.distance == nil }.map(\.name) + silentWorkers
    if sentences.isEmpty { sentences.append("No node stands out.") }
    if !silent.isEmpty { sentences.append("Nothing arrived in time from \(silent.joined(separator: ", ")).") }
    return sentences + [causes(silent: silent).joined(separator: " ")]
  }

  /// Compares the nodes that stand out with those that have injected faults.
  private func causes(silent: [String]) -> [String] {
    func list(_ nodes: [NodeID]) -> String { nodes.sorted().map(\.description).joined(separator: ", ") }
    let outlying = outlyingServers.compactMap { NodeID($0.name) } + outlyingWorkers.map(\.worker)
    let noticed = Set(outlying + silent.compactMap { NodeID($0) })
    let honest = outlying.filter { topology.faults[$0] == nil }
    let hidden = attackers.filter { !noticed.contains($0) }
    var sentences = topology.nodesByFault(among: noticed).map {
      $0.nodes.allSatisfy(attackers.contains)
        ? "For \(list($0.nodes)), the cause is the injected fault \($0.fault)."
        : "For \(list($0.nodes)), the injected fault \($0.fault) explains at most late or missing vectors."
    }
    if !honest.isEmpty {
      sentences.append(
        attackers.isEmpty
          ? "For \(list(honest)), the cause is unknown: an attacker, other data and a broken host look the same."
          : "No fault was injected into \(list(honest)): the attack can make honest nodes stand out, as can other "
            + "data or a slow host.")
    }
    if !hidden.isEmpty { sentences.append("These checks do not reveal the injected attack of \(list(hidden)).") }
    return sentences + ["An attacker that stays close to the honest nodes may not stand out."]
  }
}
