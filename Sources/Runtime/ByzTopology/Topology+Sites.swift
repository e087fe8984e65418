import ByzModels
import ByzProtocol
import ByzPythonBridge
import ByzSchema
import ByzSystem
import ByzText

extension Topology {
  /// The nodes of `site`, or of only one of its hosts if it has the form `SITE/HOST`; all if it is nil.
  ///
  /// - Throws: if it has none.
  package func nodes(ofSite site: String?) throws(Failure) -> [NodeID] {
    let own = quorums.nodeIDs.filter { site == nil || nodes[$0]?.resolvedSite == site || hostName(of: $0) == site }
    guard own.isEmpty else { return own }
    let known = hostNames(of: quorums.nodeIDs).map { $0.shown() }.joined(separator: ", ")
    throw Failure(description: "no node has the site or host '\(site?.shown() ?? "")'; there are: \(known)")
  }

  /// The only site or host that is called `name` in any letter case; otherwise `name`.
  package func site(typed name: String) -> String {
    let matches = Set(sites.map(\.name) + quorums.nodeIDs.map(hostName)).filter { $0.lowercased() == name.lowercased() }
    return matches.count == 1 ? matches.first ?? name : name
  }

  /// For example `north (worker-2)`, or `worker-2` unless the run has several sites.
  package func label(of node: NodeID) -> String {
    guard let site = nodes[node]?.resolvedSite, nodes.values.contains(where: { $0.resolvedSite ?? site != site }) else {
      return "\(node)"
    }
    return "\(site.shown(atMost: 24)) (\(node))"
  }

  /// The values of `--site` for the hosts of `some` nodes: `SITE`, or `SITE/HOST` if that site names several hosts.
  package func hostNames(of some: [NodeID]) -> [String] {
    sites.flatMap { site in
      let hasSeveral = Set(site.nodes.map { nodes[$0]?.host }).count > 1
      return Set(site.nodes.filter(some.contains).map { hasSeveral ? hostName(of: $0) : site.name }).sorted()
    }
  }

  private func hostName(of node: NodeID) -> String {
    let site = nodes[node]?.resolvedSite ?? ""
    return "\(site)/\(nodes[node]?.resolvedHost ?? site)"
  }

  /// By worker: the server of its site that sends it every model. A site's servers share its workers equally. If one
  /// site has all servers, none is nearer than the others.
  ///
  /// The terms of sites cover these, but the digest does not, since nodes may move to other hosts during a run. If
  /// nodes disagree on them, a worker may have to request a model, as it does if a server withholds one.
  var homeServers: [NodeID: NodeID] {
    guard agreesOnInputs else { return [:] }
    var homes: [NodeID: NodeID] = [:]
    for site in sites {
      let servers = site.nodes.filter { $0.role == .server }
      guard (1..<quorums.servers.count).contains(servers.count) else { continue }
      let workers = site.nodes.filter { $0.role == .worker }
      for (index, worker) in workers.enumerated() { homes[worker] = servers[index % servers.count] }
    }
    return homes
  }

  /// Whether there are several sites, or any node has a site, a host, or an address that other hosts can reach.
  package var namesOtherHosts: Bool {
    sites.count > 1
      || nodes.values.contains { $0.site != nil || $0.host != nil || $0.address.map(AddressSyntax.isLocal) == false }
  }

  /// What to do for the operator of a worker that hears from too few servers. It cannot know whether they have ended.
  package static let adviceAfterMissedEnd =
    "if the other sites have completed the run, stop your nodes, ask any partner for the exported model, "
    + "and check that file with \(executableName) verify"

  /// The data directory of the nodes that have none of their own; nil for a model without data.
  package var commonDataPath: String? { (model as? any DataWorkload)?.dataPath }

  package func hasData(_ node: NodeID) -> Bool { nodes[node]?.hasNoData != true }

  /// The data directories in which the user's program reads for `own` nodes; none for a built-in model.
  package func programData(of own: [NodeID]) -> [String] {
    model.hasProcess ? Set(own.filter(hasData).compactMap { nodes[$0]?.dataPath ?? commonDataPath }).sorted() : []
  }

  /// The fields of `own` nodes that the terms do not cover, and the addresses that differ from those of `proposed`.
  package func ownChoices(of own: [NodeID], since proposed: Topology? = nil) -> String {
    let lines = own.map { id in
      let node = nodes[id] ?? NodePlacement()
      var fields = ["data \((node.hasNoData ? nil : node.dataPath ?? commonDataPath) ?? NodePlacement.noData)"]
      if id.role == .server { fields.append("bind \(node.bind ?? node.address ?? "none")") }
      fields.append("proxy \(node.proxy ?? "none")")
      if let count = programOptions(of: id).processes { fields.append("processes \(count)") }
      if let limit = stepLimitMilliseconds(of: id) { fields.append("step_limit_ms \(limit)") }
      return "  \(id): \(fields.joined(separator: ", "))".sanitized(atMost: .max)
    }
    let tunnels = quorums.serverIDs.filter { nodes[$0]?.address != (proposed ?? self).nodes[$0]?.address }
    let addresses = tunnels.map { "  \($0) is reached at \(nodes[$0]?.address ?? "")" }
    return (["the choices of this host:"] + lines + addresses).joined(separator: "\n")
  }

  /// What sites call this run and its directory.
  package var runName: String { runID ?? name }

  /// The fields that sites agree on, a line each.
  ///
  /// These are all that affect a real run, except those that describe a host: paths, addresses, proxies, processes and
  /// time limits.
  package var termLines: [String] { settingTerms + memberTerms }

  /// The commands of scripts, and a line for each node. Certificates lack these terms, since they have names of sites
  /// and arguments. Their checks take them from the topology instead.
  package var memberTerms: [String] {
    let members = quorums.nodeIDs.map { id in
      let node = nodes[id] ?? NodePlacement()
      return "\(id) site \((node.resolvedSite ?? "").debugDescription) key \(node.publicKey?.description ?? "none") "
        + "work \(node.workShare ?? 1) arguments \(programOptions(of: id).arguments)"
    }
    return spelled(scriptLines + members)
  }

  /// The other terms, which certificates contain. As with `digestInput`, those of a stored run must never change.
  package var settingTerms: [String] {
    // The digest covers seed, protocol, rule and bounds. They are repeated so that a reader can find a difference.
    let bounds = "byzantine \(quorums.servers.byzantine) servers, \(quorums.workers.byzantine) workers"
    let header = [
      "byzsgd terms 2", "run \(runName)", "digest \(digestText)", "seed \(seed)", "protocol \(protocolKind)",
    ]
    let sizes = format == EarlierReleases.firstFormat ? [] : quorumLines
    let quorum = (sizes + ProtocolSettings.fields.yaml(of: settings)).map { "quorum.\($0)" }
    let settings = ["aggregation \(portableRule)", bounds] + trainingLines.map { "training.\($0)" } + quorum
    let code = code().map { "\($0.field) \($0.name.debugDescription)" }
    return spelled(header + settings + [FieldDeclaration.disclose].yaml(of: self) + code)
  }
}
