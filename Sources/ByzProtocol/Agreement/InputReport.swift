import ByzNumerics

/// What a node reports where servers agree on inputs.
public enum InputReport: Hashable, Sendable {
  /// The votes alone did not decide, or the server had to request this many vectors.
  case disputed(fetched: Int)
  /// The server continued with its own vectors.
  case gaveUp
  case missedDeadline(NodeID)
  /// A vote that has missed its deadline arrived this long after n - f others.
  case lateVote(NodeID, milliseconds: Int)
  case clearedMemory
  /// The node has requested this many models, because it had none with the hash that a server had sent.
  case requested(Int)
  /// The server's own input to a gather, of which it has sent only the hash.
  case sentHash(of: Vector)
}
