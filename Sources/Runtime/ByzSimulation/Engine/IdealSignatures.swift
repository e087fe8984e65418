import ByzProtocol

/// Unforgeable signatures of honest nodes. Faulty nodes can sign for each other.
struct IdealSignatures {
  /// Signs and checks with a secret of the run.
  struct IdealSigner: Signer {
    fileprivate let isHonest: [Bool]
    fileprivate let roster: Roster
    fileprivate let secret: UInt64
    fileprivate let signsGenerations: Bool

    func sign(_ statement: Statement) -> SignedStatement {
      var digest = TraceDigest()
      digest.add(secret)
      digest.add(statement.author)
      if case .vector(let kind, let step) = statement.subject { digest.add(Int(kind.rawValue) << 32 | step) }
      if signsGenerations { digest.add(statement.generation) }
      for index in 0..<4 { digest.add(statement.hash.words[index]) }
      return SignedStatement(statement, signature: withUnsafeBytes(of: digest.value, Array.init))
    }

    func isGenuine(_ signed: SignedStatement) -> Bool { sign(signed.statement).signature == signed.signature }

    func canSign(for author: NodeID) -> Bool { !isHonest[roster.number(author)] }
  }

  let signer: IdealSigner
  /// For how many steps signatures are remembered. Restarted nodes are never that far behind.
  static let retainedSteps = 1000

  /// By author and generation.
  private var signed: [NodeID: [Int: [Statement.Subject: SignedStatement]]] = [:]

  /// - Parameter execution: how often all nodes have restarted.
  init(isHonest: [Bool], roster: Roster, execution: Int = 0, signsGenerations: Bool = true) {
    let secret = UInt64(execution) &* 0x9E37_79B9_7F4A_7C15 &+ 1
    signer = IdealSigner(isHonest: isHonest, roster: roster, secret: secret, signsGenerations: signsGenerations)
  }

  /// Returns whether the author, an honest node, has signed another hash for this subject and generation.
  mutating func contradicts(_ new: SignedStatement) -> Bool {
    let author = new.statement.author
    let generation = new.statement.generation
    let previous = signed[author, default: [:]][generation, default: [:]].updateValue(
      new, forKey: new.statement.subject)
    if case .vector(let kind, let step) = new.statement.subject {
      signed[author]?[generation]?[.vector(kind, step: step - Self.retainedSteps)] = nil
    }
    return previous.map { $0 != new } ?? false
  }
}
