import ByzLaunch
import ByzProtocol
import ByzReport
import ByzRunStore
import ByzSites
import ByzSystem
import ByzText
import ByzTopology

/// Finds the model of a run directory that `export` and `evaluate` take. Their help explains the properties.
package struct ModelQuery {
  let best: Bool
  let step: Int?
  let node: String?
  let site: String?
  let topologyPath: String?
  let keys: String?

  package init(best: Bool, step: Int?, node: String?, site: String?, topologyPath: String?, keys: String?) {
    self.best = best
    self.step = step
    self.node = node
    self.site = site
    self.topologyPath = topologyPath
    self.keys = keys
  }

  /// Reads the model of the run at `path`, and prints why it may not be the wanted one. Executes no code.
  package func model(inRun path: String) throws -> ChosenModel {
    try checkingUsage {
      let directory = RunDirectory(path: RunDirectory.absolute(path))
      try require(
        site ?? directory.site != nil || topologyPath == nil && keys == nil, "--topology and --keys need --site")
      try require(!best || step == nil, "--best chooses the step itself; leave out one of --best and --step")
      let topology = try topologyPath.map { try readTopology(at: $0, of: directory) } ?? directory.readTopology()
      let site = site.map(topology.site(typed:)) ?? directory.site
      guard let nodes = try trustedNodes(ofSite: site, in: topology) else {
        return try directory.namingOtherModels(in: topology) { try medianModel(in: directory, of: topology) }
      }
      guard topologyPath != nil, let site else { return try ownModel(of: nodes, at: site, in: directory, of: topology) }
      try directory.checkEnded(topology.nodes(ofSite: site), in: topology)
      let model = try ownModel(of: nodes, at: site, in: directory, of: topology)
      try directory.adopt(asOfSite: site, in: topology)
      return model
    }
  }

  package func admission(for model: ChosenModel, _ sandbox: SandboxChoice) throws -> Admission {
    try Admission(
      topologyPath ?? model.directory.topology, choice: sandbox, site: model.site, keys: keys, run: model.directory)
  }

  private func readTopology(at path: String, of directory: RunDirectory) throws -> Topology {
    let topology = try TopologyFile(path: path).read(assuming: RunDirectory.keptFieldsOfNodes(in: [directory])) {
      RunDirectory.haveRun($0) { _ in [directory] }
    }
    try require(
      topology.isDescribed, "\(path): \(topology.programField): \(TopologyReport.howToDescribe(topology, at: path))")
    return topology
  }

  /// The node of `--node`, or else those of `site`; nil if no node is trusted.
  package func trustedNodes(ofSite site: String?, in topology: Topology) throws -> [NodeID]? {
    let own = try topology.nodes(ofSite: site)
    guard let node else { return site == nil ? nil : own }
    let known = own.map(\.description).joined(separator: ", ")
    return [
      try unwrap(own.first { $0.description == node.lowercased() }, "--node \(node.shown()): must be one of \(known)")
    ]
  }

  private func medianModel(in directory: RunDirectory, of topology: Topology) throws -> ChosenModel {
    let found = best ? try directory.bestModel(in: topology) : nil
    let isRunning =
      directory.hasLaunchRecord && !directory.isFetched
      || topology.quorums.serverIDs.count { directory.lock(of: $0).isHeld } > topology.quorums.servers.byzantine
    let asked = try step.map { try directory.model(ofStep: $0, in: topology) }
    let model = try found?.model ?? asked ?? directory.lastModel(in: topology, isRunning: isRunning)
    warn((found?.warnings ?? []) + model.problems)
    warn(directory.collectionWarnings(in: topology, lastModelAt: found?.ranked == nil ? model.step : nil))
    let measured = found?.ranked.map { ", where they measured \($0.valueText.sanitized)" } ?? ""
    let isCopy = model.servers.count == 1 && topology.givesCertificate
    let source =
      isCopy ? "the certified model of \(model.servers[0])" : "the median of \(model.servers.count) servers' models"
    return ChosenModel(
      directory: directory, topology: topology, parameters: model.parameters, step: model.step,
      origin: "\(source) after step \(model.step)\(measured)")
  }

  private func ownModel(
    of nodes: [NodeID], at site: String?, in directory: RunDirectory, of topology: Topology
  ) throws -> ChosenModel {
    let model =
      try best ? directory.bestModel(of: nodes, in: topology) : directory.lastModel(of: nodes, step: step, in: topology)
    warn(model.warnings)
    let isWorker = model.node.role == .worker
    let view = site.map { "the view of site \($0.shown()): " } ?? ""
    let source = isWorker ? "the model that \(model.node) got from a quorum of servers" : "the model of \(model.node)"
    let measured = model.ranked.map { ", where it measured \($0.valueText.sanitized) on its validation data" } ?? ""
    return ChosenModel(
      directory: directory, topology: topology, parameters: model.parameters, step: model.step,
      origin: "\(view)\(source) after step \(model.step)\(measured)", site: site, trustedNodes: nodes)
  }
}

private func warn(_ warnings: [String]) {
  for warning in warnings { note("warning: \(warning.sanitized(atMost: 4_000))") }
}
