/// Limits the replies to repeated requests, so that no peer can occupy this node's uplink.
///
/// A request has a few bytes, but its reply may have millions. Because replies can be lost, a repeated request is
/// answered again, after ever longer pauses. With `retry_ms` = 250 and a request every 3 ms, replies go out after 0,
/// 125, 375, 875, 1875, 2875, ... ms. The first pause is at least as long as the vector takes at 1 Gbit/s.
///
/// In a quantized run, one model is as large as the vectors of 4 or 8 steps. So each peer also has a *ration*: the
/// bytes of two models in every 8 or 16 steps. Models and repeated replies count against it. All nodes renew the
/// rations at the same steps, since a server that is behind needs models of one step from several of them.
struct ReplyThrottle {
  private struct Request: Hashable {
    /// Nil for a delta.
    let kind: VectorKind?
    let step: Int
    let peer: NodeID
    var author: NodeID?
  }

  private let minPause: Duration
  private let precision: Precision
  /// When each request was last granted, and the pause after that.
  private var granted: [Request: (at: Duration, pause: Duration)] = [:]
  /// How much of its ration each peer has used in `period`, in quantized vectors.
  private var used: [NodeID: Int] = [:]
  private var period = 0
  /// False while the node's step is late or its run is over. A peer that the run needs is then never refused.
  var isRationing = false

  init(_ settings: ProtocolSettings, dimension: Int, precision: Precision = .float32) {
    minPause = max(.milliseconds(settings.retryMilliseconds) / 2, .nanoseconds(32 * dimension))
    self.precision = precision
  }

  private var ration: Int { 2 * precision.vectorsPerModel }

  /// Whether `peer` gets `message` in reply to a request at `time`.
  mutating func grant(_ message: Message, to peer: NodeID, at time: Duration) -> Bool {
    let request: Request
    switch message {
    case .vector(let kind, let step, _): request = Request(kind: kind, step: step, peer: peer)
    case .forwarded(let kind, let step, _, let author): request = Request(kind: kind, step: step, peer: peer, author: author)
    case .delta(let step, _): request = Request(kind: nil, step: step, peer: peer)
    default: return true
    }
    let last = granted[request]
    if let last, time < last.at + last.pause { return false }
    if isRationing, last != nil || request.kind == .model {
      let total = used[peer, default: 0] + (message.vector?.quantization == nil ? precision.vectorsPerModel : 1)
      guard total <= ration else { return false }
      used[peer] = total
    }
    granted[request] = (time, last.map { min($0.pause * 2, minPause * 8) } ?? minPause)
    return true
  }

  mutating func send(_ messages: [Message], to peer: NodeID, at time: Duration) -> [Action] {
    messages.filter { grant($0, to: peer, at: time) }.map { .send($0, to: [peer]) }
  }

  mutating func renewRations() { used = [:] }

  /// - Parameter served: older steps whose checkpoints peers can still request.
  mutating func forget(before step: Int, except served: Set<Int> = []) {
    granted = granted.filter { request, _ in
      // Deltas lead to a kept model from older ones.
      request.step >= step - (request.kind == nil ? precision.vectorsPerModel : 0) || served.contains(request.step)
    }
    if step / ration != period { renewRations() }
    period = step / ration
  }
}
