import ByzNumerics
import ByzProtocol
import ByzSystem
import ByzText
import ByzTopology

/// The model that stands for a run, even if some of its files are damaged or missing.
extension RunDirectory {
  /// The certified model, or else the median of the newest step that f + 1 servers show.
  ///
  /// Servers stop a few steps apart. Among those steps, it takes the newest one that 2 f + 1 of them have.
  ///
  /// - Parameter isRunning: whether more files may arrive. A checkpoint that too few servers have then does not count.
  /// - Throws: if only an earlier model is usable, or none.
  package func lastModel(in topology: Topology, isRunning: Bool = false) throws -> MedianModel {
    let usual = Result { try medianModel(in: topology) }
    let median = try? usual.get()
    if hasCertificate(in: topology), median.map({ isCertified($0.parameters, in: topology) }) != true,
      let certified = certifiedModel(at: topology.quorums.nodeIDs, in: topology)
    {
      return certified
    }
    let files = modelFiles([.checkpoint], in: topology)
    let shown = shownStep(by: files, in: topology)
    guard shown > median?.step ?? 0 else { return try usual.get() }
    let ofHonestServers = files[shown, default: []].count - topology.quorums.servers.byzantine
    let isIncomplete = shown < topology.training.steps && ofHonestServers < topology.modelsNeeded
    if let median, isIncomplete, isRunning || shown - median.step <= topology.settings.retainedSteps { return median }
    do { return try model(ofStep: shown, in: topology) } catch {
      throw try Self.refusal(toFallFrom: shown, to: usual.get().step, because: ["\(error)"])
    }
  }

  /// The median of the servers' checkpoints of `step`.
  ///
  /// - Throws: unless 2 f + 1 are usable, or fewer confirm their median.
  package func model(ofStep step: Int, in topology: Topology) throws -> MedianModel {
    let files = modelFiles([.checkpoint], in: topology)
    var problems: [String] = []
    guard var model = medianModel(of: step, files, in: topology, problems: &problems, acceptsConfirmed: true) else {
      let lacking = topology.quorums.serverIDs.filter { server in files[step]?.contains { $0.server == server } != true
      }
      let name = NodeFile.checkpoint.name(at: step)
      let gap = lacking.isEmpty ? [] : ["\(name) is missing at \(shortList(lacking.map(\.description)))"]
      let lack = "\(Self.shown(path)): too few servers have a usable \(name)"
      throw RunDirectoryFailure(description: ([lack] + problems + gap).joined(separator: "\n"))
    }
    model.problems = problems
    return model
  }

  /// Calls `find`. If that finds no model, its error also says which other ones this directory has.
  package func namingOtherModels<Model>(in topology: Topology, _ find: () throws -> Model) throws -> Model {
    do { return try find() } catch let failure as RunDirectoryFailure {
      var lines = [failure.description]
      if let worker = topology.quorums.workerIDs.first(where: { hasFinalModel(of: $0, in: topology) }) {
        lines.append("\(worker) has a final model; if you trust that node, take it with --node \(worker)")
      }
      let kept = UntrustedDirectory.names(at: results, beneath: root).sorted().map { $0.shown() }
      if !kept.isEmpty {
        lines.append("earlier results are run directories in \(Self.shown(results)): \(shortList(kept))")
      }
      throw RunDirectoryFailure(description: lines.joined(separator: "\n"))
    }
  }

  static func refusal(toFallFrom shown: Int, to step: Int, because problems: [String]) -> RunDirectoryFailure {
    let advice =
      "the run has reached step \(shown), but its newest usable model is that of step \(step). "
      + "\(executableName) resume repeats the steps between them; export and evaluate take that model "
      + "with --step \(step)"
    return RunDirectoryFailure(description: (problems + [advice]).joined(separator: "\n"))
  }

  /// The newest step of which f + 1 servers have a file. For the last step, their records and signatures count, too.
  private func shownStep(by files: ModelFiles, in topology: Topology) -> Int {
    let last = topology.training.steps
    let signers = Set(finalSignatures(of: presentNodes, in: topology).map(\.statement.author))
    let finished = topology.quorums.serverIDs.filter { server in
      signers.contains(server) || files[last]?.contains { $0.server == server } == true
        || lastStep(of: server, in: topology) == last
    }
    let byzantine = topology.quorums.servers.byzantine
    return finished.count > byzantine ? last : files.filter { $0.value.count > byzantine }.keys.max() ?? 0
  }

  /// The first final model of `nodes` that has a certificate, which proves it whoever holds it.
  private func certifiedModel(at nodes: [NodeID], in topology: Topology) -> MedianModel? {
    let last = topology.training.steps
    for node in nodes {
      guard let parameters = try? parameters(in: .result(of: node), of: node, step: last, in: topology),
        isCertified(parameters, in: topology)
      else { continue }
      let problems = unusableFinalModels(of: nodes.filter { $0.role == .server }, in: topology).map(\.problem)
      return MedianModel(parameters: parameters, step: last, servers: [node], problems: problems)
    }
    return nil
  }

  /// Those of `nodes` whose final model is damaged or missing.
  func unusableFinalModels(of nodes: [NodeID], in topology: Topology) -> [(node: NodeID, problem: String)] {
    nodes.compactMap { node in
      do {
        _ = try parameters(in: .result(of: node), of: node, step: topology.training.steps, in: topology)
        return nil
      } catch {
        return (node, "\(error)")
      }
    }
  }
}

extension NodeFile {
  /// The kind of the file with the final model of `node`.
  static func result(of node: NodeID) -> NodeFile { node.role == .server ? .checkpoint : .finalModel }
}
