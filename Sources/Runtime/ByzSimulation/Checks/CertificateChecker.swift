import ByzProtocol

/// Checks the results of honest nodes in a run with certificates.
struct CertificateChecker {
  private let lastStep: Int
  private let signaturesNeeded: Int
  private var honestServers: Set<NodeID>
  /// What honest servers have signed of final models.
  private var signed: Set<Statement> = []
  /// The hash of the final model that each node has last saved.
  private var saved: [NodeID: Statement.Hash] = [:]
  private var results: [NodeID: Statement.Hash] = [:]

  /// Nil unless the run has certificates.
  init?(_ configuration: ProtocolConfiguration, isHonest: (NodeID) -> Bool) {
    guard configuration.agreesOnInputs else { return nil }
    lastStep = configuration.training.steps
    signaturesNeeded = configuration.quorums.certificateSize
    honestServers = Set(configuration.quorums.serverIDs.filter(isHonest))
  }

  /// Follows an action of an honest node, and returns the promise that it breaks.
  mutating func performed(_ action: Action, by node: NodeID) -> String? {
    switch action {
    case .save(let checkpoint) where checkpoint.step == lastStep:
      if let model = checkpoint.model { saved[node] = model.hash }
    case .persistStatement(let own) where own.statement.isOfFinalModel:
      signed.insert(own.statement)
      if own.statement.hash != saved[node] { return "signed a final model that it has not saved" }
    case .persistResult(let certificate):
      return check(certificate.map(\.statement), of: node)
    case .send(.done(let certificate), _) where !certificate.isEmpty && results[node] == nil:
      return "said that it is done before it had saved its result"
    default: break
    }
    return nil
  }

  private mutating func check(_ certificate: [Statement], of node: NodeID) -> String? {
    let valid = certificate.filter {
      $0.hash == saved[node] && $0.generation == certificate[0].generation
        && (signed.contains($0) || !honestServers.contains($0.author))
    }
    guard Set(valid.map(\.author)).count >= signaturesNeeded else {
      return "took a final model with \(valid.count) valid signatures as its result; needs \(signaturesNeeded)"
    }
    defer { results[node] = saved[node] }
    return results[node] ?? saved[node] == saved[node] ? nil : "replaced its result with another model"
  }

  /// Records that `node` has lost its disk.
  mutating func forget(_ node: NodeID) { results[node] = nil }

  /// Records that `node` has crashed for good.
  mutating func lose(_ node: NodeID) { honestServers.remove(node) }

  /// Whether all honest servers have signed in one generation, and too few of them the same model.
  var haveServersDisagreed: Bool {
    Dictionary(grouping: signed.filter { honestServers.contains($0.author) }, by: \.generation).values.contains {
      statements in
      let largest = Dictionary(grouping: statements, by: \.hash).values.map(\.count).max() ?? 0
      return statements.count == honestServers.count && largest < signaturesNeeded
    }
  }
}
