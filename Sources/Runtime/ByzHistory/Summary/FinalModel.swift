import ByzProtocol
import ByzRunStore
import ByzTopology

/// How far a run has come with its final model. This is the one definition of a completed run, and nothing that happens
/// to nodes later changes it.
package enum FinalModel {
  case missing
  /// The model is saved, and lacks its certificate.
  case uncertified
  /// Enough servers have saved the model for an export, or a site has. If the run gives a certificate, it has one.
  case complete
}

extension RunDirectory {
  /// What this directory has of the final model.
  ///
  /// - Parameters:
  ///   - nodeOutcomes: those of its own nodes.
  ///   - isSimulated: whether the nodes had no real keys.
  package func finalModel(given nodeOutcomes: [NodeID: NodeOutcome], in topology: Topology, isSimulated: Bool = false)
    -> FinalModel
  {
    let holders = nodeOutcomes.filter { $0.value.state == .completed || hasFinalModel(of: $0.key, in: topology) }.keys
    // A synchronous run may continue with fewer servers than can outvote the Byzantine ones.
    let needed = min(topology.modelsNeeded, topology.quorums.servers.quorum)
    let isSaved = site == nil ? holders.count { $0.role == .server } >= needed : !holders.isEmpty
    guard isSaved else { return .missing }
    if isSimulated, topology.agreesOnInputs {
      let hasResult = nodeOutcomes.contains { topology.isHonest($0.key) && $0.value.state == .completed }
      return hasResult ? .complete : .uncertified
    }
    guard topology.givesCertificate else { return .complete }
    if !hasCertificate(in: topology) { return .uncertified }
    return site == nil || isOwnModelCertified(in: topology) ? .complete : .uncertified
  }

  /// Whether the model that a site would export is the one with a certificate.
  private func isOwnModelCertified(in topology: Topology) -> Bool {
    let nodes = ownNodes(in: topology)
    guard nodes.contains(where: { hasFinalModel(of: $0, in: topology) }),
      let model = try? lastModel(of: nodes, in: topology), model.step == topology.training.steps
    else { return false }
    return isCertified(model.parameters, in: topology)
  }
}
