import ByzProtocol
import ByzText

extension SignedStatement {
  /// Whether the signature is valid in the run whose topology has the digest `run`.
  package func isGenuine(under publicKeys: [NodeID: PublicKey], run: [UInt8]) -> Bool {
    publicKeys[statement.author]?.isValidSignature(signature, for: statement.text(run: run)) ?? false
  }
}

extension Statement {
  /// The line that the author signs.
  ///
  /// That of a vector must change with the way in which vectors are hashed. Otherwise the signatures of one vector from
  /// before and after an upgrade would prove an equivocation.
  package func text(run: [UInt8]) -> [UInt8] {
    let what =
      switch subject {
      case .vector(let kind, let step): "chunked \(kind.signedName) \(step) in generation \(generation)"
      case .incarnation: "beginning"
      case .finalModel: "final float32 model in generation \(generation)"
      }
    return Array("byzsgd \(run.hexadecimal): \(what) of \(author) is \(hash.bytes.hexadecimal)".utf8)
  }
}

extension VectorKind {
  /// The name of this kind in the text that a node signs. Models before and after a Gather round have different names.
  package var signedName: String {
    switch self {
    case .model: "model"
    case .momentum: "momentum"
    case .gatherModel: "gather"
    case .checkpoint: "checkpoint"
    case .finalModel: "final model"
    }
  }
}
