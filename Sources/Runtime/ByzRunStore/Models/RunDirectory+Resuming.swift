import ByzProtocol
import ByzSystem
import ByzText
import ByzTopology
import Foundation

/// What is saved, repaired and checked before the nodes of a run start again.
extension RunDirectory {
  /// The directory of the kept results.
  var results: String { "\(path)/results" }

  /// Links the result of `topology` into a run directory of its own, which no node changes.
  ///
  /// - Returns: that directory; nil if there is no final model, or only attackers may have one.
  package func keepResult(of topology: Topology) throws -> String? {
    let holders = presentNodes.filter { hasFinalModel(of: $0, in: topology) }
    guard
      holders.count(where: { $0.role == .server }) > topology.quorums.servers.byzantine
        || holders.count(where: { $0.role == .worker }) > topology.quorums.workers.byzantine
        || !holders.isEmpty && (site != nil || hasCertificate(in: topology))
    else { return nil }
    let files = ["topology.yaml", "summary.json", "site"]
    return try keep(files, and: presentNodes, step: topology.training.steps, digest: topology.digestText)
  }

  /// As `keepResult(of:)`, if `node` has completed a run that a start with `topology` would replace.
  package func keepResult(of node: NodeID, before topology: Topology, isResumed: Bool) throws -> String? {
    guard let summary = uncheckedSummary(of: node, in: topology), summary.outcome == .completed,
      !isResumed || summary.topologyDigest != topology.digestText
    else { return nil }
    return try RunDirectory(path: Self.absolute(path))
      .keep([], and: [node], step: summary.step, digest: summary.topologyDigest)
  }

  private func keep(_ files: [String], and nodes: [NodeID], step: Int, digest: String) throws -> String {
    let kinds: [NodeFile] = [.checkpoint, .finalModel, .topology, .terms, .signatures, .summary]
    let ofNodes = nodes.flatMap { node in
      let state = UntrustedDirectory.names(at: programState(of: node), beneath: root).filter { $0 == "final-\(step)" }
      return (kinds.map { $0.name(at: step) } + state.map { "\(NodeFile.programState.name)/\($0)" })
        .map { "nodes/\(node)/\($0)" }
    }
    let present = (files + ofNodes).filter { (try? open("\(path)/\($0)")) != nil }
    // A run that has repeated its last steps has a second result of the same step and digest.
    let first = "\(results)/\(step)-\(digest.filter(\.isHexDigit).prefix(8))"
    let result =
      (1...).lazy.map { $0 == 1 ? first : "\(first)-\($0)" }.first { result in
        present.allSatisfy { file in
          !file.hasSuffix(".safetensors") || access("\(result)/\(file)", F_OK) != 0
            || FileManager.default.contentsEqual(atPath: "\(path)/\(file)", andPath: "\(result)/\(file)")
        }
      } ?? first
    for file in present {
      let target = "\(result)/\(file)"
      for parent in sequence(first: target, next: parentDirectory).prefix(6) where parent.count > path.count {
        try refuseLink(at: parent)
      }
      try FileManager.default.createDirectory(
        atPath: parentDirectory(of: target), withIntermediateDirectories: true, attributes: [.posixPermissions: 0o700])
      // An earlier attempt has kept the original. Nodes replace these files as a whole, so a link is as good as a copy.
      guard access(target, F_OK) != 0, link("\(path)/\(file)", target) != 0 else { continue }
      try FileManager.default.copyItem(atPath: "\(path)/\(file)", toPath: target)
    }
    return result
  }

  /// Writes the final model again where its file is damaged, and where it is missing if too few servers have it.
  ///
  /// - Returns: what was wrong, and whether it is repaired.
  /// - Throws: if the final model or its certificate is lost, so that only training can restore them.
  package func repairResult(of topology: Topology, isSimulated: Bool) throws -> [String] {
    let last = topology.training.steps
    let own = ownNodes(in: topology)
    let whole = try site == nil ? lastModel(in: topology) : nil
    let parameters = try whole?.parameters ?? lastModel(of: own, step: last, in: topology).parameters
    guard whole?.step ?? last == last else { throw RunDirectoryFailure(description: "no server has the final model") }
    guard isSimulated || !topology.givesCertificate || isCertified(parameters, in: topology) else {
      let damaged = damagedSignatures(in: topology).map { "; \(Self.shown($0)) is damaged" }.prefix(3)
      throw RunDirectoryFailure(description: "the final model has lost its certificate\(damaged.joined())")
    }
    let unusable = unusableFinalModels(of: own, in: topology)
    let holders = own.count { $0.role == .server } - unusable.count { $0.node.role == .server }
    let repaired = unusable.filter { node, _ in
      hasFinalModel(of: node, in: topology) || node.role == .server && site == nil && holders < topology.modelsNeeded
    }
    return repaired.map { node, problem in
      do {
        try makeDirectory(of: node)
        try write(Checkpoint(step: last, model: parameters), of: node, in: topology)
        return "repaired from the other nodes' files: \(problem)"
      } catch {
        return "warning: \(problem); it cannot be repaired: \(error)"
      }
    }
  }

  /// The newest step below `end` from which the servers of `topology` can continue, and what is wrong with later files.
  package func resumableStep(below end: Int, in topology: Topology) -> (step: Int, problems: [String]) {
    let files = modelFiles([.checkpoint], in: topology)
    var problems: [String] = []
    let step = files.keys.filter { (1..<max(1, end)).contains($0) }.sorted(by: >).first {
      medianModel(of: $0, files, in: topology, problems: &problems, acceptsConfirmed: true) != nil
    }
    return (step ?? 0, problems)
  }

  /// The newest step that the run has ever saved, even if its files are gone.
  package func savedStep(in topology: Topology) -> Int {
    let ofServers = topology.quorums.serverIDs.map {
      max(checkpointSteps(of: $0, in: topology).last ?? 0, commonStep(of: $0, in: topology) ?? 0)
    }
    struct Summary: Decodable {
      let outcome: Outcome
      let steps: Int
    }
    let stated = read(summary, atMost: Self.maxBytes).flatMap { try? JSON.value(Summary.self, in: $0) }
    let summary = stated.flatMap { [.completed, .interrupted].contains($0.outcome) ? $0 : nil }
    return max(summary?.steps ?? 0, ofServers.sorted().dropLast(topology.quorums.servers.byzantine).last ?? 0)
  }
}
