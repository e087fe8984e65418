import ByzProtocol

/// Whether a run signs its vectors. Addresses never decide that, since each site may have its own.
extension Topology {
  private var signsWithKeys: Bool { !training.mode.isSynchronous && quorums.servers.count > 1 }

  /// Whether servers agree on the inputs of each step.
  public var agreesOnInputs: Bool { settings.agreesOnInputs && quorums.obstacleToAgreement(in: training.mode) == nil }

  /// The same run with the defaults of `quorum.signatures`, and of `training.gather_every`, which depends on it. Fields
  /// that the topology states stay as they are.
  ///
  /// - Parameter withKeys: whether to take the defaults of a run with keys. Without keys, nodes sign only where that
  ///   prevents a stall.
  package func resolvingSignatures(withKeys: Bool) -> Topology {
    with { run in
      if !source.statesSignatures {
        // This changes no quorum: only that of a single server depends on signatures.
        let signs = (withKeys && signsWithKeys) || quorums.needsSignatures(in: training.mode)
        run.settings.signatures = signs ? "true" : nil
      }
      if !source.statesGatherInterval {
        let canSplitViews =
          quorums.servers.byzantine > 0 && !training.mode.isSynchronous && !run.settings.areVectorsSigned
          && !agreesOnInputs
        run.training.gatherEvery =
          canSplitViews ? TrainingParameters.protectiveGatherInterval : TrainingParameters().gatherEvery
      }
    }
  }

  /// The run as it will be once its nodes have keys.
  package var expectingKeys: Topology { placing([:], security: .curve).resolvingSignatures(withKeys: true) }

  /// What this topology means for a run that began unsigned; nil unless it signs only because it has keys.
  package var continuingUnsigned: Topology? {
    let unsigned = resolvingSignatures(withKeys: false)
    return settings.areVectorsSigned && !unsigned.settings.areVectorsSigned ? unsigned : nil
  }

  /// A warning if a run does not sign although its keys would make it.
  package var signatureWarnings: [String] {
    guard security == .curve, signsWithKeys, !settings.areVectorsSigned else { return [] }
    return [
      "signatures are turned off: a node can send different vectors to different nodes without being exposed, which "
        + "the strongest attacks rely on; set quorum.signatures to true for all nodes"
    ]
  }

  /// Why signatures are impossible in a real run; nil if they are possible or not needed.
  package var signatureProblem: String? {
    guard settings.areVectorsSigned, security == .none else { return nil }
    let problem =
      "quorum.signatures: nodes need keys to sign: make them with byzsgd keys, or start all nodes on this host with "
      + "byzsgd launch"
    guard quorums.needsSignatures(in: training.mode) else { return problem }
    return problem
      + "; nodes sign by default because q_ps = \(quorums.servers.quorum) is below 3 f_ps + 1: with quorum: "
      + "{signatures: false} they need no keys, but Byzantine servers can stall the run"
  }
}
