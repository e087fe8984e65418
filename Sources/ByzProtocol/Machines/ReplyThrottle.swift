/// Limits the replies to repeated requests, so that no peer can occupy this node's uplink.
///
/// A request has a few bytes, but its reply may have millions. Because replies can be lost, a repeated request is
/// answered again, after ever longer pauses. With `retry_ms` = 250 and a request every 3 ms, replies go out after 0,
/// 125, 375, 875, 1875, 2875, ... ms. The first pause is at least as long as the vector takes at 1 Gbit/s.
struct ReplyThrottle {
  private struct Request: Hashable {
    let kind: VectorKind
    let step: Int
    let peer: NodeID
    let author: NodeID?
  }

  private let minPause: Duration
  /// When each request was last granted, and the pause after that.
  private var granted: [Request: (at: Duration, pause: Duration)] = [:]

  init(_ settings: ProtocolSettings, dimension: Int) {
    minPause = max(.milliseconds(settings.retryMilliseconds) / 2, .nanoseconds(32 * dimension))
  }

  /// Whether `peer` gets a vector that it requests at `time`.
  ///
  /// - Parameter author: the node that made the vector; nil for this node.
  mutating func grant(
    _ kind: VectorKind, step: Int, of author: NodeID? = nil, to peer: NodeID, at time: Duration
  ) -> Bool {
    let request = Request(kind: kind, step: step, peer: peer, author: author)
    guard let last = granted[request] else {
      granted[request] = (time, minPause)
      return true
    }
    guard time >= last.at + last.pause else { return false }
    granted[request] = (time, min(last.pause * 2, minPause * 8))
    return true
  }

  mutating func send(_ messages: [Message], to peer: NodeID, at time: Duration) -> [Action] {
    messages.filter { message in
      switch message {
      case .vector(let kind, let step, _): grant(kind, step: step, to: peer, at: time)
      case .forwarded(let kind, let step, _, let author): grant(kind, step: step, of: author, to: peer, at: time)
      default: true
      }
    }.map { .send($0, to: [peer]) }
  }

  /// - Parameter served: older steps whose checkpoints peers can still request.
  mutating func forget(before step: Int, except served: Set<Int> = []) {
    granted = granted.filter { $0.key.step >= step || served.contains($0.key.step) }
  }
}
