import ArgumentParser
import ByzCommandLine
import ByzNumerics
import ByzProtocol
import ByzRecord
import ByzText
import ByzTopology

/// Which model of a run directory `export` and `evaluate` take.
struct ModelChoice: ParsableArguments {
  struct Model {
    let parameters: Vector
    let step: Int
    /// Where it comes from, as in `the median of 5 servers' models after step 100`.
    let origin: String
  }

  @Flag(help: "Use the best model according to training.best_by, instead of the last.")
  var best = false

  @Option(help: ArgumentHelp("Trust a single node, such as worker-2, and use its model.", valueName: "id"))
  var node: String?

  /// The node of `--node`, or else those of `site`; nil if no node is trusted.
  func trustedNodes(ofSite site: String?, in topology: Topology) throws -> [NodeID]? {
    let own = try checkingUsage { try topology.nodes(ofSite: site) }
    guard let node else { return site == nil ? nil : own }
    let known = own.map(\.description).joined(separator: ", ")
    return [try unwrap(own.first { $0.description == node }, "--node \(node.shown()): must be one of \(known)")]
  }

  /// Reads the model, and prints why it may not be the wanted one.
  func model(in directory: RunDirectory, of topology: Topology) throws -> Model {
    let nodes = try trustedNodes(ofSite: directory.site, in: topology)
    return try checkingUsage {
      try nodes.map { try ownModel(of: $0, in: directory, of: topology) } ?? medianModel(in: directory, of: topology)
    }
  }

  /// Repeats the verdicts that call the run's final model poor.
  func warnIfPoor(in directory: RunDirectory, of topology: Topology) {
    warn(directory.poorVerdicts(of: directory.ownNodes(in: topology), in: topology))
  }

  private func medianModel(in directory: RunDirectory, of topology: Topology) throws -> Model {
    let found = best ? try directory.bestModel(in: topology) : nil
    let model = try found?.model ?? directory.medianModel(in: topology)
    warn(found?.warnings ?? [])
    warn(directory.collectionWarnings(in: topology, lastModelAt: found?.ranked == nil ? model.step : nil))
    let measured = found?.ranked.map { ", where they measured \($0.valueText.sanitized)" } ?? ""
    return Model(
      parameters: model.parameters, step: model.step,
      origin: "the median of \(model.servers.count) servers' models after step \(model.step)\(measured)")
  }

  private func ownModel(of nodes: [NodeID], in directory: RunDirectory, of topology: Topology) throws -> Model {
    let model = try best ? directory.bestModel(of: nodes, in: topology) : directory.lastModel(of: nodes, in: topology)
    return Model(model, ofSite: directory.site, in: topology)
  }
}

extension ModelChoice.Model {
  /// Prints why `model` may not be the wanted one.
  init(_ model: OwnModel, ofSite site: String?, in topology: Topology) {
    warn(model.warnings)
    let isWorker = model.node.role == .worker
    if isWorker, topology.training.precision == .bfloat16 {
      note("note: workers get models in bfloat16; for full precision, name a server of your own with --node")
    }
    let view = site.map { "the view of site \($0.shown()): " } ?? ""
    let source = isWorker ? "the model that \(model.node) got from a quorum of servers" : "the model of \(model.node)"
    let measured = model.ranked.map { ", where it measured \($0.valueText.sanitized) on its validation data" } ?? ""
    self.init(
      parameters: model.parameters, step: model.step, origin: "\(view)\(source) after step \(model.step)\(measured)")
  }
}

private func warn(_ warnings: [String]) {
  for warning in warnings { note("warning: \(warning.sanitized(atMost: 4_000))") }
}
