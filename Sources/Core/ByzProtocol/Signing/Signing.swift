import ByzNumerics

/// A generation and a step. The positions of a node's signatures never fall, in lexicographic order.
package struct SigningPosition: Hashable, Comparable, Sendable {
  package var generation: Int
  package var step: Int

  package init(generation: Int = 0, step: Int = 0) {
    self.generation = generation
    self.step = step
  }

  package static func < (one: Self, other: Self) -> Bool { (one.generation, one.step) < (other.generation, other.step) }
}

/// What a node needs in order to sign.
package struct Signing: Sendable {
  /// Signs with the node's key, and checks signatures with all public keys.
  package let signer: any Signer
  /// The generation in which the node starts.
  package let generation: Int
  /// The node may have signed vectors below this position; nil if it has no records of this run.
  package let reserved: SigningPosition?
  /// The first statement of each partner (a node of the other role) that the node has received, and the known
  /// signatures of final models.
  package let persistedStatements: [SignedStatement]
  /// The proofs of equivocation that the node has from its earlier processes, with valid signatures.
  package let proofs: [Evidence]
  /// A random number that stays the same after a restart, unless the node has lost its records.
  package let incarnation: Statement.Hash
  /// The target time between two `Action.persistSigningLimit` writes. The node adapts the number of reserved steps
  /// to it.
  package let reservationInterval: Duration
  /// Whether the node may have had other records of this run, which are lost. It knows that without its peers.
  package var mayHaveLostRecords = false
  /// The hash that the certificate of an exported model is about. A simulated run exports nothing.
  package var exportedHash: @Sendable (Vector) -> Statement.Hash = { $0.hash }

  package init(
    by signer: any Signer, in generation: Int = 0, reserved: SigningPosition?, incarnation: Statement.Hash,
    persistedStatements: [SignedStatement] = [], proofs: [Evidence] = [],
    reservingEvery reservationInterval: Duration = .seconds(1)
  ) {
    self.signer = signer
    self.generation = generation
    self.reserved = reserved
    self.incarnation = incarnation
    self.persistedStatements = persistedStatements
    self.proofs = proofs
    self.reservationInterval = reservationInterval
  }
}
