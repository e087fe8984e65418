/// Tracks the vectors in flight, so that no link carries the same vector twice at the same time.
///
/// A waiting node repeats its request, on a slow link long before the reply can arrive. If each request caused another
/// reply, the copies would fill the link. A link delivers everything in order until it breaks. Therefore:
///
/// 1. A node numbers the vectors that it sends.
/// 2. A request contains the number of the last vector that arrived from its receiver.
/// 3. A requested vector with a higher number is still in flight, and is not resent. One with a lower number has
///    arrived, and is sent again.
///
/// A Byzantine peer cannot stall a node this way, because the node requests what it lacks from all peers.
package struct InFlight: Sendable {
  private typealias Sent = (step: Int, number: UInt32)

  private let retainedSteps: Int
  private let isHonest: Bool
  /// The number of the last vector that this node sent.
  private var last: UInt32 = 0
  /// The last vector sent to each peer, by its `Message.slot` in the send queue.
  private var sent: [NodeID: [Message.Slot: Sent]] = [:]
  /// The number of the last vector from each peer.
  private var received: [NodeID: UInt32] = [:]
  /// The number of the last vector that each peer has received.
  private var acknowledged: [NodeID: UInt32] = [:]

  /// - Parameters:
  ///   - retainedSteps: R, the number of recent steps whose vectors a node keeps.
  ///   - isHonest: whether the node does not resend vectors in flight.
  package init(retaining retainedSteps: Int, isHonest: Bool) {
    self.retainedSteps = retainedSteps
    self.isHonest = isHonest
  }

  /// Returns the receivers that get `message` now, with its number: a vector's own, or in a request that of the last
  /// vector from the receiver.
  package mutating func send(_ message: Message, to receivers: [NodeID]) -> [(receiver: NodeID, number: UInt32)] {
    switch message {
    case .request, .incrementRequest:
      return receivers.map { ($0, received[$0] ?? 0) }
    case .vector(_, let step, _), .forwarded(_, let step, _, _), .increment(let step, _):
      let slot = message.slot(retaining: retainedSteps)
      let free = receivers.filter { peer in
        guard isHonest, let previous = sent[peer]?[slot], previous.step == step else { return true }
        return !Self.isLater(previous.number, than: acknowledged[peer] ?? 0)
      }
      if !free.isEmpty { last = last == .max ? 1 : last + 1 }
      for peer in free { sent[peer, default: [:]][slot] = (step, last) }
      return free.map { ($0, last) }
    default:
      return receivers.map { ($0, 0) }
    }
  }

  /// Records a message that arrived from `peer`.
  package mutating func receive(_ message: Message, number: UInt32, from peer: NodeID) {
    switch message {
    case .vector, .forwarded, .increment: endOfVector(number: number, from: peer)
    case .request, .incrementRequest: acknowledged[peer] = number
    default: break
    }
  }

  /// Records that a vector from `peer` is no longer in flight, whether it was usable or not.
  mutating func endOfVector(number: UInt32, from peer: NodeID) {
    if Self.isLater(number, than: received[peer] ?? 0) { received[peer] = number }
  }

  /// Forgets the old link to `peer`: messages in flight may be lost, and the peer may have restarted.
  package mutating func reconnect(_ peer: NodeID) {
    sent[peer] = nil
    received[peer] = nil
    acknowledged[peer] = nil
  }

  /// Forgets the vectors in flight: a new generation has other vectors of the same steps.
  mutating func enterGeneration() { sent = [:] }

  /// Vector numbers wrap from the highest to 1. 0 means no vector.
  private static func isLater(_ number: UInt32, than other: UInt32) -> Bool {
    other == 0 || Int32(bitPattern: number &- other) > 0
  }
}
