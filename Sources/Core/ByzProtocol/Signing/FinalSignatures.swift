import ByzNumerics

/// The servers' signatures of their final model, from which the certificate of an exported file is made.
///
/// A server signs when `SigningGuard` lets its final model pass. So it signs one model in a generation, however often
/// it is restarted. Its signatures leave before that model and before its `done`, for which all peers wait.
///
/// Servers that do not vote, since none may be Byzantine, can end with different models, and keep their signatures to
/// themselves. These still tell a restarted server which model it may send again.
struct FinalSignatures {
  private let id: NodeID
  private let configuration: ProtocolConfiguration
  private let signing: Signing
  /// The first statement of each server in the node's generation.
  private var known: [SignedStatement]

  init(of id: NodeID, _ configuration: ProtocolConfiguration, _ signing: Signing) {
    self.id = id
    self.configuration = configuration
    self.signing = signing
    known = signing.persistedStatements.filter { $0.statement.isOfFinalModel && signing.signer.isGenuine($0) }
  }

  /// Whether the node lacks a certificate of `generation`, in a run that gives them.
  func areIncomplete(in generation: Int) -> Bool {
    guard configuration.agreesOnInputs else { return false }
    let statements = known.map(\.statement).filter { $0.generation == generation }
    let byModel = Dictionary(grouping: statements, by: \.hash)
    return byModel.values.allSatisfy { $0.count < configuration.quorums.certificateSize }
  }

  /// The one of `checkpoints` with the final model that an earlier process has signed in the node's generation.
  func signedCheckpoint(among checkpoints: [Checkpoint]) -> Checkpoint? {
    guard let last = checkpoints.first(where: { $0.step == configuration.training.steps }), let model = last.model
    else { return nil }
    let statement = Statement(by: id, of: .finalModel, in: signing.generation, signing.exportedHash(model))
    return known.contains { $0.statement == statement } ? last : nil
  }

  /// `actions`, with this server's signatures before each final model that it sends.
  mutating func add(to actions: [Action], in generation: Int) -> [Action] {
    let last = configuration.training.steps
    var result = actions
    var added = 0
    for (index, action) in actions.enumerated() {
      guard case .send(.vector(.model, last, let model), let receivers) = action else { continue }
      let preceding = own(in: generation).isEmpty ? sign(model, in: generation) : send(to: receivers, in: generation)
      result.insert(contentsOf: preceding, at: index + added)
      added += preceding.count
    }
    return result
  }

  private mutating func sign(_ model: Vector, in generation: Int) -> [Action] {
    let statement = Statement(by: id, of: .finalModel, in: generation, signing.exportedHash(model))
    return keep(signing.signer.sign(statement)) + send(to: configuration.quorums.peers(of: id), in: generation)
  }

  /// Sends this server's signatures, if it has signed.
  func send(to peers: [NodeID], in generation: Int) -> [Action] {
    let statements = own(in: generation)
    return statements.isEmpty || !configuration.agreesOnInputs
      ? [] : [.send(.statements(.finalModel, statements), to: peers)]
  }

  /// Keeps the signatures of `server` itself.
  mutating func receive(_ statements: [SignedStatement], from server: NodeID, in generation: Int) -> [Action] {
    guard configuration.agreesOnInputs, server.role == .server, statements.count == 1,
      statements.allSatisfy({ $0.statement.isOfFinalModel && $0.statement.author == server })
    else { return [.reject(from: server, .unexpected)] }
    let new = statements.filter { $0.statement.generation == generation && !isKnown($0.statement) }
    guard new.allSatisfy(signing.signer.isGenuine) else { return [.reject(from: server, .falseAccusation)] }
    return new.flatMap { keep($0) }
  }

  private mutating func keep(_ signed: SignedStatement) -> [Action] {
    guard !isKnown(signed.statement) else { return [] }
    known = known.filter { $0.statement.generation == signed.statement.generation } + [signed]
    return [.persistStatement(signed)]
  }

  private func isKnown(_ new: Statement) -> Bool {
    known.map(\.statement).contains {
      ($0.author, $0.subject, $0.generation) == (new.author, new.subject, new.generation)
    }
  }

  private func own(in generation: Int) -> [SignedStatement] {
    known.filter { $0.statement.author == id && $0.statement.generation == generation }
  }
}

extension Quorums {
  /// The fewest servers that are more than (n + f) / 2. Any two such sets have an honest server in common, which signs
  /// only one model in a generation.
  package var certificateSize: Int { (servers.count + servers.byzantine) / 2 + 1 }
}
