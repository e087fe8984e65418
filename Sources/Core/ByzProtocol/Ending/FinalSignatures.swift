import ByzNumerics

/// The servers' signatures of final models that a node knows.
///
/// Signatures *match* if they are of one model and one generation. f_ps + 1 matching signatures *vouch* for the model,
/// since one of them is honest. `Quorums.certificateSize` matching signatures are its *certificate*.
struct FinalSignatures {
  private let id: NodeID
  private let signing: Signing
  private let quorums: Quorums
  /// The newest signature that each server has sent, and those on this node's disk.
  private var known: [SignedStatement] = []

  init(of id: NodeID, _ signing: Signing, in quorums: Quorums) {
    self.id = id
    self.signing = signing
    self.quorums = quorums
    for signed in signing.persistedStatements where signed.statement.isOfFinalModel && !known.contains(signed) {
      if signing.signer.isGenuine(signed) { known.append(signed) }
    }
  }

  /// What servers sign for `model`.
  func hash(of model: Vector) -> Statement.Hash { signing.exportedHash(model) }

  /// Whether any server has signed this hash.
  func contains(_ hash: Statement.Hash) -> Bool { known.contains { $0.statement.hash == hash } }

  func newest(of server: NodeID) -> SignedStatement? {
    known.filter { $0.statement.author == server }.max { $0.statement.generation < $1.statement.generation }
  }

  /// The sets of matching signatures that vouch for a model.
  var vouching: [[SignedStatement]] {
    known.map { one in known.filter(one.matches) }.filter { $0.count > quorums.servers.byzantine }
  }

  var certificates: [[SignedStatement]] { vouching.filter { $0.count >= quorums.certificateSize } }

  mutating func sign(_ hash: Statement.Hash, in generation: Int) -> SignedStatement {
    let signed = signing.signer.sign(Statement(by: id, of: .finalModel, in: generation, hash))
    known.append(signed)
    return signed
  }

  /// Keeps the signature that `server` has sent as its own, if it is of a newer generation than its last.
  mutating func take(_ statements: [SignedStatement], from server: NodeID) -> Rejection? {
    guard statements.count == 1, let signed = statements.first, signed.statement.isOfFinalModel,
      signed.statement.author == server
    else { return .unexpected }
    guard signed.statement.generation > newest(of: server)?.statement.generation ?? -1 else { return nil }
    guard signing.signer.isGenuine(signed) else { return .falseAccusation }
    known = known.filter { $0.statement.author != server } + [signed]
    return nil
  }

  /// Whether the `statements` that a peer has sent are a certificate.
  func isCertificate(_ statements: [SignedStatement]) -> Bool {
    let authors = Set(statements.map(\.statement.author))
    return authors.count == statements.count && authors.count >= quorums.certificateSize
      && statements.allSatisfy { $0.statement.isOfFinalModel && $0.matches(statements[0]) }
      && statements.allSatisfy(signing.signer.isGenuine)
  }
}

extension SignedStatement {
  fileprivate func matches(_ other: SignedStatement) -> Bool {
    statement.hash == other.statement.hash && statement.generation == other.statement.generation
  }
}

extension Quorums {
  /// The fewest servers that are more than (n + f) / 2. Any two such sets have an honest server in common, which signs
  /// only one model in a generation.
  package var certificateSize: Int { Self.certificateSize(servers: servers.count, byzantine: servers.byzantine) }

  package static func certificateSize(servers: Int, byzantine: Int) -> Int { (servers + byzantine) / 2 + 1 }
}
