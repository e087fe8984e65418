/// Limits the replies to repeated requests, so that no peer can occupy this node's uplink.
///
/// A request has a few bytes, but its reply may have millions. Because replies can be lost, a repeated request is
/// answered again, after ever longer pauses. With `retry_ms` = 250 and a request every 3 ms, replies go out after 0,
/// 125, 375, 875, 1875, 2875, ... ms. The first pause is at least as long as the vector takes at 1 Gbit/s.
///
/// In a quantized run, one model is as large as the vectors of 4 steps (`int8`) to 16 steps (`int2`). So each peer also
/// has a *quota*: the bytes of two models per period of 8 to 32 steps. Models and repeated replies count against it. A
/// lagging server needs 2 f_ps + 1 models of one step. So all nodes renew the quotas at the same steps, and forwarded
/// models have a separate quota of one model per author.
///
/// The run may depend on a peer that has used up its quota. So a peer may *burst*, that is, exceed its quota, once a
/// step has taken twice the usual time. Bursts can themselves delay steps, so this threshold doubles after each step
/// with a burst, up to 8 to 32. It halves after each period in which the peer stays within its quota.
struct ReplyThrottle {
  private struct Request: Hashable {
    /// Nil for an increment.
    let kind: VectorKind?
    let step: Int
    let account: Account
  }

  private struct Account: Hashable {
    let peer: NodeID
    /// Nil for this node's own vectors.
    var author: NodeID?
  }

  private let minPause: Duration
  private let precision: Precision
  /// When each request was last granted, and the pause after that.
  private var granted: [Request: (at: Duration, pause: Duration)] = [:]
  /// How much of each quota is used in `period`, in quantized vectors.
  private var used: [Account: Int] = [:]
  private var period = 0
  /// The peers that were allowed to exceed their quota in this step.
  private var burstingPeers: Set<NodeID> = []
  /// The peers that have asked for more than their quota in `period`.
  private var exhausted: Set<NodeID> = []
  /// The minimum `lateness` at which each peer may burst; 2 for peers without an entry.
  private var minLateness: [NodeID: Double] = [:]
  /// The duration of the current step so far, as a multiple of the usual duration; nil while no quotas apply.
  var lateness: Double?

  init(_ settings: ProtocolSettings, dimension: Int, precision: Precision = .float32) {
    minPause = max(.milliseconds(settings.retryMilliseconds) / 2, .nanoseconds(32 * dimension))
    self.precision = precision
  }

  private var quota: Int { 2 * precision.vectorsPerModel }

  /// Whether `peer` gets `message` in reply to a request at `time`.
  mutating func grant(_ message: Message, to peer: NodeID, at time: Duration) -> Bool {
    let request: Request
    switch message {
    case .vector(let kind, let step, _): request = Request(kind: kind, step: step, account: Account(peer: peer))
    case .forwarded(let kind, let step, _, let author):
      request = Request(kind: kind, step: step, account: Account(peer: peer, author: author))
    case .increment(let step, _): request = Request(kind: nil, step: step, account: Account(peer: peer))
    default: return true
    }
    let last = granted[request]
    if let last, time < last.at + last.pause { return false }
    if let lateness, last != nil || request.kind == .model {
      let cost = message.vector?.quantization == nil ? precision.vectorsPerModel : 1
      if used[request.account, default: 0] + cost <= (request.account.author == nil ? quota : quota / 2) {
        used[request.account, default: 0] += cost
      } else {
        exhausted.insert(peer)
        guard lateness >= minLateness[peer, default: 2] else { return false }
        burstingPeers.insert(peer)
      }
    }
    granted[request] = (time, last.map { min($0.pause * 2, minPause * 8) } ?? minPause)
    return true
  }

  mutating func send(_ messages: [Message], to peer: NodeID, at time: Duration) -> [Action] {
    messages.filter { grant($0, to: peer, at: time) }.map { .send($0, to: [peer]) }
  }

  mutating func renewQuotas() { used = [:] }

  /// Called once in each step, with the oldest `step` that the node keeps.
  ///
  /// - Parameter served: older steps whose checkpoints peers can still request.
  mutating func forget(before step: Int, except served: Set<Int> = []) {
    granted = granted.filter { request, _ in
      // Increments lead to a kept model from older ones.
      request.step >= step - (request.kind == nil ? precision.vectorsPerModel : 0) || served.contains(request.step)
    }
    for peer in burstingPeers { minLateness[peer] = min(2 * minLateness[peer, default: 2], Double(quota)) }
    burstingPeers = []
    guard step / quota != period else { return }
    period = step / quota
    for (peer, factor) in minLateness where !exhausted.contains(peer) { minLateness[peer] = max(2, factor / 2) }
    exhausted = []
    renewQuotas()
  }
}
