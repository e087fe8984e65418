import ByzProtocol

/// Detects honest nodes that send a vector while it is in flight on the same link.
///
/// Simulated messages can overtake each other. A receiver then considers the earlier ones lost, so they may be sent
/// again.
struct DuplicateDetector {
  private struct Link {
    /// The last vector in each `Message.slot`.
    var inFlight: [Message.Slot: (step: Int, number: UInt32)] = [:]
    var arrived: UInt32 = 0
  }

  private let nodes: Int
  private let retainedSteps: Int
  private var links: [Int: Link] = [:]

  init(nodes: Int, retaining retainedSteps: Int) {
    self.nodes = nodes
    self.retainedSteps = retainedSteps
  }

  /// Records a message, and returns whether its vector is still in flight.
  mutating func isDuplicate(_ envelope: Envelope, from sender: Int, to receiver: Int) -> Bool {
    guard case .vector(_, let step)? = envelope.message.subject, envelope.message.vector != nil else { return false }
    let slot = envelope.message.slot(retaining: retainedSteps)
    let link = links[sender * nodes + receiver] ?? Link()
    links[sender * nodes + receiver, default: link].inFlight[slot] = (step, envelope.number)
    return link.inFlight[slot].map { $0.step == step && $0.number > link.arrived } ?? false
  }

  mutating func arrive(_ envelope: Envelope, from sender: Int, to receiver: Int) {
    guard envelope.message.vector != nil else { return }
    let last = links[sender * nodes + receiver]?.arrived ?? 0
    links[sender * nodes + receiver]?.arrived = max(last, envelope.number)
  }
}
