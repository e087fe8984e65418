/// Measures the round-trip times from one server to the others, by pings.
///
/// A distant server learns a decision late, and its model then travels back to the workers. Usually they do not need
/// that model. But a Byzantine server can withhold its own from some workers, which then begin a round trip later than
/// the rest. So the grace period for momentums includes the longest round trip.
///
/// An honest server answers a ping at once, so no attacker can shorten its time. A Byzantine one can only lengthen its
/// own, and that counts up to Delta.
struct RoundTrips {
  private let delta: Duration
  private var lastPing: (step: Int, sentAt: Duration)?
  /// By the server's position; Delta until it has answered.
  private var times: [Duration]

  init(from position: Int, servers: Int, deltaMilliseconds: Int) {
    delta = .milliseconds(deltaMilliseconds)
    times = Array(repeating: delta, count: servers)
    times[position] = .zero
  }

  /// The ping for the beginning of `step`; nil if the last one was sent less than Delta ago.
  mutating func ping(in step: Int, at time: Duration) -> Message? {
    if let lastPing, time - lastPing.sentAt < delta { return nil }
    lastPing = (step, time)
    return .ping(step: step)
  }

  mutating func receivePong(of step: Int, from server: Int, at time: Duration) {
    guard let lastPing else { return }
    times[server] = step == lastPing.step ? min(delta, time - lastPing.sentAt) : delta
  }

  /// The longest round trip to a server that is not `skipped`.
  func maximum(skipping skipped: Set<Int>) -> Duration {
    times.indices.lazy.filter { !skipped.contains($0) }.map { times[$0] }.max() ?? .zero
  }
}
