import ByzProtocol

/// Whether a run signs its vectors. Addresses never decide that, since each site may have its own.
extension Topology {
  /// Whether the run signs by default if its nodes have keys.
  var signsWithKeys: Bool { protocolKind == .agreed || protocolKind == .paper }

  /// A warning if a run does not sign although its keys would make it.
  package var signatureWarnings: [String] {
    guard security == .curve, signsWithKeys, !settings.areVectorsSigned else { return [] }
    return [
      "signatures are turned off: a node can send different vectors to different nodes without being exposed, and "
        + "the model gets no certificate; set quorum.signatures to true for all nodes"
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
