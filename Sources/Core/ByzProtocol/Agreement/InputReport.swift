import ByzNumerics

/// What a node reports about its inputs. Apart from `few` and `waited`, these occur only where servers agree on them.
package enum InputReport: Hashable, Sendable {
  /// The rule had fewer than 3 f_w + 1 momentums, so attackers may have sent a third of them or more. Each convicted
  /// worker lowers f_w by one.
  case few
  /// The votes alone did not decide, or the server had to request this many vectors.
  case disputed(fetched: Int)
  /// The server continued with its own vectors.
  case gaveUp
  /// The agreement of a gather has failed, and the server waits for some of these to become its witnesses.
  case lacksWitnesses([NodeID])
  /// A step that needs all workers is late, because of these workers or servers.
  case lacksSupport([NodeID])
  case missedDeadline(NodeID)
  /// A vote that has missed its deadline arrived this long after n - f others.
  case lateVote(NodeID, milliseconds: Int)
  case clearedMemory
  /// Since its last such report, the server has waited this long for a peer after most others had answered.
  case waited(for: NodeID, milliseconds: Int)
  /// The node has requested this many models, because it had none with the hash that a server had sent.
  case requested(Int)
  /// The server's own input to a gather, of which it has sent only the hash.
  case sentHash(of: Vector)
}
