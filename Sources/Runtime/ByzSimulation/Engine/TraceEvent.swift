import ByzAdversary
import ByzProtocol

/// An event of a simulated run.
package struct TraceEvent: Sendable {
  package let time: VirtualTime
  package let node: NodeID
  package let what: What

  package enum What: Sendable {
    /// The node received this event. `start` also follows a restart.
    case event(Event)
    /// The node crashed, and will restart.
    case stopped
    /// A failure of the topology's `faults`, or of its schedule, begins.
    case injected(InjectedFailure)
    /// A pause is over.
    case continued
    case sent(Message, to: [NodeID])
    /// A message of the node was lost: in a lossy cut, in a crash, or because newer messages replaced it on a full
    /// link.
    case lost(Message, to: NodeID)
    case reported(Report)
    case notified(Notice)
    case warned(OperatorWarning)
    case entered(generation: Int, claimants: [NodeID])
    case rejected(from: NodeID, Rejection)
    /// The node can prove that another one equivocated.
    case convicted(Evidence)
    /// The node's gradient could not be computed, for this reason. It crashes.
    case failed(String)
    case ended(End)
  }

  /// How a node ended.
  package enum End: String, CaseIterable, Sendable {
    case finished, diverged, crashed
    /// The adversary silenced it.
    case silenced
  }
}
