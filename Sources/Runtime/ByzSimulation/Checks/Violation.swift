import ByzProtocol

/// A violated invariant.
package struct Violation: Hashable, Sendable, CustomStringConvertible {
  package let invariant: Invariant
  package let time: VirtualTime
  /// The node that violated it; nil if it concerns the whole run.
  package let node: NodeID?
  package let message: String

  package init(invariant: Invariant, time: VirtualTime, node: NodeID?, message: String) {
    self.invariant = invariant
    self.time = time
    self.node = node
    self.message = message
  }

  /// The invariants.
  package enum Invariant: String, CaseIterable, Sendable {
    /// Every step uses vectors of a quorum of distinct senders. Each sent its vector for that step over its own link.
    case quorum
    /// The results of gathers, adopted models and workers' medians lie between honest servers' values in every
    /// coordinate.
    case range
    /// In the agreed protocol with n_ps <= 4 f_ps, each gather but the last brings the honest servers closer in every
    /// coordinate, whatever the delays. A restart or a conviction of a server, or a generation, ends this check.
    case contraction
    /// Where workers can leave, no step is decided without honest updates: each has 2 f_w + 1 momentums, so that the
    /// rule has its full f, and every honest worker among them has computed that step.
    case updates
    /// While Delta holds, no synchronous step misses an honest node.
    case synchrony
    /// Where servers agree on inputs and votes are in time, honest nodes hold the same model, and every prompt honest
    /// worker is in each step. After restarts and outages, the models become equal again.
    case agreement
    /// In a run with certificates, an honest node's result is a saved model with a valid certificate, and is final. No
    /// honest node gives up on it unless there is a `StallExcuse`.
    case certificate
    /// A node's step never decreases within a generation.
    case monotonicity
    /// An honest node never sends two different vectors of one kind and step.
    case consistency
    /// No link carries the same vector of an honest node twice at the same time.
    case uniqueness
    /// With signed vectors, nodes that equivocate are convicted, and honest nodes never.
    case accountability
    /// No generation begins unless n_ps - 2 f_ps honest servers have complained about the previous one.
    case generations
    /// No run continues for good below the newest step that all honest servers have saved, and none goes back to step 0
    /// while 3 f_ps + 1 servers claim a later one. Full disks never cost a quorum all the checkpoints that it shares.
    case rollback
    /// A node continues once it has a quorum for its step and its grace period is over.
    case progress
    /// An honest node does not diverge, or stop without a reason.
    case survival
    /// Every honest node gets a result, unless there is a `StallExcuse`.
    case liveness
    /// An honest node ends only with a result, or after it has given up, left or stopped. A worker's program gets the
    /// final model.
    case result
    /// A machine's own invariants hold after every event.
    case state
    /// The same seed gives the same run.
    case determinism
  }

  package var description: String {
    let who = node.map { " \($0)" } ?? ""
    return "\(invariant.rawValue), at \(time.seconds) s:\(who) \(message)"
  }
}
