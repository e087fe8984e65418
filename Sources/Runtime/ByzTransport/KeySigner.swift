import ByzCrypto
import ByzProtocol

/// Signs for one node of a run, and verifies the signatures of the others.
///
/// It signs a line of ASCII text, which any program with Ed25519 can verify:
///
///     byzsgd RUN: chunked momentum 12 in generation 0 of worker-5 is HASH
///
/// RUN is the digest of the topology, and HASH the vector's hash over its chunks, both in hexadecimal.
package struct KeySigner: Signer {
  private let keys: LinkKeys
  private let run: [UInt8]

  /// - Parameters:
  ///   - keys: the node's own key, and the public keys of all nodes.
  ///   - run: the digest of the run's topology.
  package init(_ keys: LinkKeys, run: [UInt8]) {
    self.keys = keys
    self.run = run
  }

  package func sign(_ statement: Statement) -> SignedStatement {
    SignedStatement(statement, signature: keys.secretKey.sign(statement.text(run: run)))
  }

  package func isGenuine(_ signed: SignedStatement) -> Bool { signed.isGenuine(under: keys.publicKeys, run: run) }

  package func canSign(for author: NodeID) -> Bool { keys.publicKeys[author] == keys.secretKey.publicKey }
}
