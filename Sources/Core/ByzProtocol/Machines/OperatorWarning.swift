/// What a node's operator should know.
package enum OperatorWarning: Hashable, Sendable, CustomStringConvertible {
  /// The servers have voted for a while, and not agreed on a step. `servers` have one of `step`, the newest that an
  /// honest server has, and `needed` are needed.
  case waits(step: Int, servers: [NodeID], needed: Int)
  /// The run starts from step 0, although an honest server has a checkpoint of `step`.
  case startsOver(step: Int)
  /// The run continues from `step`, and this server has a checkpoint of the later step `newest`.
  case repeatsSteps(from: Int, newest: Int)
  /// This peer has a valid certificate of another final model than this node's.
  case otherCertificate(at: NodeID)

  package var description: String {
    switch self {
    case .waits(let step, let servers, let needed):
      "cannot resume yet: \(servers.count) other servers (\(servers.map(\.description).joined(separator: ", "))) offer "
        + "a checkpoint of step \(step), and a server without one must receive \(needed). If this lasts, start the "
        + "missing servers with their run directories"
    case .startsOver(let step):
      "starts over from step 0, since too few servers have the checkpoint of step \(step). If others that have it "
        + "return before the run reaches that step, it continues from there"
    case .repeatsSteps(let step, let newest):
      "continues from step \(step), since too few servers have its newest checkpoint, of step \(newest). That file "
        + "stays until the run has passed it"
    case .otherCertificate(let peer):
      "has another certified model than \(peer): the last steps were repeated, and both results were signed. Agree "
        + "with the other sites on one of them, by its model hash"
    }
  }
}
